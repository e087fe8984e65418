import ByzPrograms
import ByzProtocol
import ByzPythonBridge
import ByzSchema
import ByzSystem
import ByzText
import ByzTopology
import Foundation

/// The files of a ConfigMap: the topology as pods see it, and the `ProgramFiles`.
struct PodFiles {
  /// By their paths in a pod's directory of the topology.
  private(set) var contents: [String: Data] = [:]
  /// Sentences on what the pods get without the user's having named it.
  private(set) var notes: [String] = []
  /// The data directory in the pod of each node.
  let dataPaths: [NodeID: String]

  /// - Throws: if the files do not fit a ConfigMap.
  init(of nodes: [NodeID], in topology: Topology, _ settings: PodSettings) throws(Failure) {
    // A pod runs only code that is beside its topology, or one level below.
    var prefixes: [String: String] = [:]
    for (index, program) in settings.programs.filter(\.isWholeDirectory).enumerated() {
      prefixes[program.directory] = index == 0 ? "program/" : "program-\(index + 1)/"
    }
    if let sealed = settings.terms?.program { prefixes[sealed.directory] = prefixes[sealed.copy] }
    let inPods = try topology.inPods(of: nodes, settings) {
      absolutePath(prefixes[$0.directory, default: ""] + $0.name, in: Pod.configuration)
    }
    dataPaths = inPods.nodes.compactMapValues(\.dataPath)
    contents["topology.yaml"] = Data(inPods.yaml.utf8)
    let examples = nodes.filter { inPods.nodes[$0]?.dataPath?.hasPrefix(Pod.examples) == true }
    if !examples.isEmpty {
      let names = examples.map(\.description).joined(separator: ", ")
      notes.append("the image's example data are read by \(names); for your own, pass --data-claim")
    }
    for program in settings.programs {
      for file in program.files { try add(file.contents, as: prefixes[program.directory, default: ""] + file.name) }
    }
    notes.append("the ConfigMap has \(contents.keys.sorted().joined(separator: ", "))")
    if !settings.programs.allSatisfy(\.isWholeDirectory) { notes.append(ProgramFiles.noteOnSingleFiles) }
    // The annotation is JSON.
    let size = contents.values.joined().reduce(0) {
      $0 + ("<>&".utf8.contains($1) ? 6 : "\"\\\n".utf8.contains($1) ? 2 : 1)
    }
    guard size <= Manifests.maxFileBytes else {
      throw Failure(
        description:
          "\(contents.keys.sorted().joined(separator: ", ")) have \(size) bytes, and a ConfigMap that kubectl "
          + "applies at most \(Manifests.maxFileBytes); put large modules into the image, and data on a claim")
    }
  }

  /// The key of a file in the ConfigMap, which has no directories.
  private static func key(of name: String) -> String { name.replacing("/", with: "..") }

  /// The fields of a pod's volume that put the files into their directories; nil if no file has a directory.
  var volumeItems: JSONValue? {
    guard contents.keys.contains(where: { $0.contains("/") }) else { return nil }
    return .list(contents.keys.sorted().map { ["key": .text(Self.key(of: $0)), "path": .text($0)] })
  }

  private mutating func add(_ data: Data, as name: String) throws(Failure) {
    let isValid = name.wholeMatch(of: #/[\w-][\w./-]*/#.asciiOnlyWordCharacters()) != nil
    guard isValid, contents[name] == nil, !name.contains(".."), !name.contains("./") else {
      throw Failure(
        description: "\(name.sanitized): a ConfigMap needs different names of letters, digits, '.', '_' and '-'")
    }
    contents[name] = data
  }

  /// Changes with any file.
  var digest: String {
    let all = contents.sorted { $0.key < $1.key }.flatMap { Array($0.key.utf8) + sha256(of: Array($0.value)) }
    return sha256(of: all).hexadecimal
  }

  /// The fields `data` and `binaryData`. Plain text stays readable, but Yams quotes a file that has trailing spaces.
  var configMapData: KeyValuePairs<String, JSONValue?> {
    var texts: [String: JSONValue] = [:]
    var others: [String: JSONValue] = [:]
    for (path, data) in contents {
      if data.allSatisfy({ $0 == 10 || 32..<127 ~= $0 }) {
        texts[Self.key(of: path)] = .text(String(decoding: data, as: UTF8.self))
      } else {
        others[Self.key(of: path)] = .text(data.base64EncodedString())
      }
    }
    return ["data": JSONValue(texts), "binaryData": others.isEmpty ? nil : JSONValue(others)]
  }
}

extension Topology {
  /// The same run with the paths and listening addresses of pods. Its digest is the same.
  fileprivate func inPods(of own: [NodeID], _ settings: PodSettings, codePath: (ProgramSource) -> String)
    throws(Failure) -> Topology
  {
    var topology = movingCode(codePath)
    for node in own {
      var placement = nodes[node] ?? NodePlacement()
      // A pod shares its limits with no other node.
      placement.site = placement.resolvedSite
      placement.host = KubernetesNames(run: name).name(of: node)
      placement.bind = placement.port.map { "tcp://*:\($0)" }
      placement.dataPath = try dataPath(inPodOf: node, settings, program: topology.model.code?.path)
      topology.nodes[node] = placement
    }
    let readers = own.filter { $0.role == .server || model.hasPlaceholders }
    if let initialModel, let reader = readers.first {
      let paths = Set(readers.map { topology.nodes[$0]?.dataPath })
      guard paths.count == 1, let data = topology.nodes[reader]?.dataPath, !data.hasPrefix(Pod.examples) else {
        let owners = model.hasPlaceholders ? "servers' and the workers'" : "servers'"
        throw Failure(
          description:
            "initial_model: put this file with the \(owners) data, and pass --data-claim or --data for all of them")
      }
      topology.initialModel = "\(data)/\(CodeFile.name(of: initialModel))"
    }
    return topology
  }

  private func dataPath(inPodOf node: NodeID, _ settings: PodSettings, program: String?) throws(Failure) -> String? {
    guard let common = commonDataPath else { return nil }
    if settings.dataClaim(of: node) != nil { return Pod.data }
    if let path = settings.dataPath { return path }
    let path = nodes[node]?.dataPath ?? common
    // Many apps download their data.
    if model.hasOwnRounds, settings.terms == nil, model.code?.path == path { return program }
    if nodes[node]?.dataPath == nil, let example = ["/Datasets/mnist", "/Datasets/text"].first(where: path.hasSuffix) {
      return Pod.examples + example
    }
    throw Failure(
      description: "\(node) reads its data from \(path), which a pod does not have; pass --data-claim with the name of "
        + "a claim that has them, or --data with their directory in the image")
  }
}

extension NodePlacement {
  /// The port of a TCP address.
  var port: Int? {
    address.flatMap { $0.hasPrefix("tcp://") ? $0.split(separator: ":").last : nil }.flatMap { Int($0) }
  }
}

extension Manifests {
  /// `kubectl apply` keeps a copy of an object in an annotation, and annotations have at most 256 KiB.
  package static let maxFileBytes = 180_000
}
