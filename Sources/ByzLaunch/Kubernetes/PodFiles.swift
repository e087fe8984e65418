import ByzFields
import ByzProtocol
import ByzPython
import ByzRecord
import ByzSystem
import ByzText
import ByzTopology
import Foundation

/// The files of a ConfigMap: the topology as pods see it, the user's Python files, and `launch.files`.
struct PodFiles {
  /// By their paths in a pod's directory of the topology.
  private(set) var contents: [String: Data] = [:]
  /// Sentences on what the pods get without the user's having named it.
  private(set) var notes: [String] = []
  /// The data directory in the pod of each node.
  let dataPaths: [NodeID: String]

  /// `kubectl apply` keeps a copy of an object in an annotation, and annotations have at most 256 KiB.
  private static let maxBytes = 180_000
  private static let largeAdvice = "put large modules into the image, and data on a claim"

  /// - Throws: if a file cannot be read, or the files do not fit a ConfigMap.
  init(of nodes: [NodeID], in topology: Topology, _ settings: PodSettings) throws(Failure) {
    let inPods = try topology.inPods(of: nodes, settings)
    dataPaths = inPods.nodes.compactMapValues(\.dataPath)
    contents["topology.yaml"] = Data(inPods.yaml.utf8)
    let examples = nodes.filter { inPods.nodes[$0]?.dataPath?.hasPrefix(Pod.examples) == true }
    if !examples.isEmpty {
      let names = examples.map(\.description).joined(separator: ", ")
      notes.append("the image's example data are read by \(names); for your own, pass --data-claim")
    }
    if let program = settings.terms?.program {
      for name in program.names { try add("\(program.copy)/\(name)", as: "\(Pod.sealedProgram)/\(name)") }
    } else {
      try addImportedFiles(of: nodes, in: topology, settings)
    }
    notes.append("the ConfigMap has \(contents.keys.sorted().joined(separator: ", "))")
    // The annotation is JSON.
    let size = contents.values.joined().reduce(0) {
      $0 + ("<>&".utf8.contains($1) ? 6 : "\"\\\n".utf8.contains($1) ? 2 : 1)
    }
    guard size <= Self.maxBytes else {
      throw Failure(
        description:
          "\(contents.keys.sorted().joined(separator: ", ")) have \(size) bytes, and a ConfigMap that kubectl "
          + "applies at most \(Self.maxBytes); \(Self.largeAdvice)")
    }
  }

  /// Adds the Python files of a person who runs all nodes, with what they import and `launch.files`.
  private mutating func addImportedFiles(of nodes: [NodeID], in topology: Topology, _ settings: PodSettings)
    throws(Failure)
  {
    let sources = topology.code(of: nodes).map(\.source)
    let all = Set(sources + settings.files.map { .file(RunDirectory.absolute($0)) }).sorted { $0.path < $1.path }
    let programs = all.filter { $0.path.hasSuffix(".py") || sources.contains($0) }
    var named: Set<String> = []
    for (path, name) in all.flatMap({ zip($0.mainFiles, $0.mainNames) }) where named.insert(path).inserted {
      try add(path, as: name)
    }
    var others: Set<String> = []
    for program in programs { others.formUnion(try Self.modules(importedBy: program)) }
    others.formUnion(try Self.listedFiles(of: topology, beside: sources))
    let directories = programs.map(\.directory.pathNames)
    for path in others.subtracting(named).sorted() {
      let names = path.pathNames
      let depth = directories.filter(names.starts(with:)).map(\.count).min() ?? names.count - 1
      try add(path, as: names.dropFirst(depth).joined(separator: "/"))
    }
  }

  /// The key of a file in the ConfigMap, which has no directories.
  private static func key(of name: String) -> String { name.replacing("/", with: "..") }

  /// The fields of a pod's volume that put the files into their directories; nil if no file has a directory.
  var volumeItems: JSONValue? {
    guard contents.keys.contains(where: { $0.contains("/") }) else { return nil }
    return .list(contents.keys.sorted().map { ["key": .text(Self.key(of: $0)), "path": .text($0)] })
  }

  private mutating func add(_ path: String, as name: String) throws(Failure) {
    let isValid = name.wholeMatch(of: #/[\w-][\w./-]*/#.asciiOnlyWordCharacters()) != nil
    guard isValid, contents[name] == nil, !name.contains(".."), !name.contains("./") else {
      throw Failure(description: "\(path): a ConfigMap needs different names of letters, digits, '.', '_' and '-'")
    }
    guard !name.hasSuffix(".secret") else { throw Failure(description: "\(path): keys belong in the Secret") }
    do {
      contents[name] = try readNamedFile(path, atMost: Self.maxBytes)
    } catch {
      throw Failure(description: "\(path) cannot go into the ConfigMap: \(error); \(Self.largeAdvice)")
    }
  }

  /// The files in the directory of `source` that it imports, directly or not.
  private static func modules(importedBy source: ProgramSource) throws(Failure) -> [String] {
    let path = source.path
    let modules: [String]
    do { modules = try PythonNeeds.modules(of: source).filter { $0 != path && $0.hasSuffix(".py") } } catch {
      throw Failure(description: "cannot find the modules that \(path) imports: \(error)")
    }
    let directory = source.directory
    if let outside = modules.first(where: { !$0.isBeneath(directory) }) {
      throw Failure(description: "\(path) imports \(outside), which is not in its directory; move that file there")
    }
    // The directory may be a partner's, and a link may lead to a secret.
    let paths = modules.flatMap { sequence(first: $0, next: parentDirectory).prefix { $0.isBeneath(directory) } }
    if let link = paths.first(where: isLink) {
      throw Failure(description: "\(path) imports \(link), which is a link; if you want that file, copy it there")
    }
    return modules
  }

  /// The files that `launch --over ssh` would send; none unless the topology lists some.
  private static func listedFiles(of topology: Topology, beside sources: [ProgramSource]) throws(Failure) -> [String] {
    let patterns = topology.listedFiles
    if patterns.isEmpty || sources.isEmpty { return [] }
    let needs: PythonNeeds
    do { needs = try PythonNeeds(of: sources, patterns: patterns) } catch {
      throw Failure(description: "cannot find the files of launch.files: \(error)")
    }
    try Upload.checkSending(needs, of: topology)
    return needs.files.map(\.path)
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
  fileprivate func inPods(of own: [NodeID], _ settings: PodSettings) throws(Failure) -> Topology {
    let directory = settings.terms == nil ? Pod.configuration : "\(Pod.configuration)/\(Pod.sealedProgram)"
    var topology = movingCode { absolutePath($0.name, in: directory) }
    for node in own {
      var placement = nodes[node] ?? NodePlacement()
      // A pod shares its limits with no other node.
      placement.site = placement.resolvedSite
      placement.host = KubernetesNames(run: name).name(of: node)
      placement.bind = placement.port.map { "tcp://*:\($0)" }
      placement.dataPath = try dataPath(inPodOf: node, settings)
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

  private func dataPath(inPodOf node: NodeID, _ settings: PodSettings) throws(Failure) -> String? {
    guard let common = commonDataPath else { return nil }
    if settings.dataClaim(of: node) != nil { return Pod.data }
    if let path = settings.dataPath { return path }
    let path = nodes[node]?.dataPath ?? common
    // Many apps download their data.
    if isFlowerApp, settings.terms == nil, model.sources == [path] { return Pod.configuration }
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
