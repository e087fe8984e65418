import ByzFields
import ByzProtocol
import ByzRecord
import ByzSystem
import ByzTopology
import Foundation

/// Copies the directories of a run's nodes out of their claims, with the user's `kubectl`.
///
/// Only one pod can mount a claim. That is the node's pod while it runs, and else a new one for the time of the copy.
package struct ClusterFiles {
  private let names: KubernetesNames
  private let kubectl: [String]
  /// The image of each node that has a claim.
  private var images: [NodeID: String] = [:]

  package var nodes: [NodeID] { images.keys.sorted() }

  /// - Parameter namespace: nil for that of kubectl's context.
  /// - Throws: if kubectl fails, or finds no claim of the run.
  package init(of topology: Topology, namespace: String?) throws {
    names = KubernetesNames(run: topology.name)
    kubectl = ["kubectl"] + (namespace.map { ["--namespace=\($0)"] } ?? [])
    let fields = #"{range .items[*]}{.metadata.labels.byzsgd/node} {.metadata.annotations.byzsgd/image}{"\n"}{end}"#
    let claims = try output(of: ["get", "pvc", "--selector=byzsgd/run=\(names.run)", "--output=jsonpath=\(fields)"])
    for words in claims.split(separator: "\n").map({ $0.split(separator: " ") }) where words.count == 2 {
      if let node = NodeID(words[0]), topology.quorums.contains(node) { images[node] = String(words[1]) }
    }
    guard !images.isEmpty else {
      throw Failure(
        description: "no claim has the label byzsgd/run=\(names.run); check kubectl's context, and --namespace")
    }
  }

  /// Copies the directory of `node`, without its private files.
  package func copy(_ node: NodeID, to directory: RunDirectory) throws {
    let selection = ["--selector=byzsgd/run=\(names.run),byzsgd/node=\(node)", "--field-selector=status.phase=Running"]
    if let pod = try output(of: ["get", "pods", "--output=name"] + selection).split(separator: "\n").first {
      // The pod may end meanwhile.
      if (try? copy(node, from: String(pod), to: directory)) != nil { return }
    }
    let pod = try output(of: ["create", "--filename=-", "--output=name"], input: reader(of: node))
      .trimmingCharacters(in: .whitespacesAndNewlines)
    defer { _ = try? output(of: ["delete", pod]) }
    _ = try output(of: ["wait", "--for=condition=Ready", "--timeout=5m", pod])
    try copy(node, from: pod, to: directory)
  }

  private func copy(_ node: NodeID, from pod: String, to directory: RunDirectory) throws {
    let member = "nodes/\(node)"
    let excluded = (NodeFile.all.filter(\.isPrivate).map(\.name) + ["lock*", "*.new"]).map { "--exclude=\($0)" }
    let archive = try Self.temporaryFile(in: directory.path)
    // Status 1 says that a running node has changed a file.
    let script = #"tar "$@"; [ $? -le 1 ]"#
    let packing = ["--create", "--ignore-failed-read", "--warning=none", "--directory=\(Pod.runDirectory)"] + excluded
    try Self.run(kubectl + ["exec", pod, "--", "sh", "-c", script, "tar"] + packing + [member], output: archive)
    try archive.seek(toOffset: 0)
    // A pod can send any archive. Only its own directory is taken, and no command follows links in that.
    try Self.run(
      ["tar", "--extract", "--no-same-owner", "--no-same-permissions", "--directory=\(directory.path)", member],
      input: archive)
  }

  /// A pod that only mounts the claim. It ends by itself if this process cannot delete it.
  private func reader(of node: NodeID) -> String {
    """
    apiVersion: v1
    kind: Pod
    metadata: {generateName: \(names.name(of: node))-fetch-}
    spec:
      \(Pod.indented(Pod.fields, by: 2))
      activeDeadlineSeconds: 3600
      terminationGracePeriodSeconds: 1
      containers:
        - name: reader
          image: \((images[node] ?? "").yamlScalar)
          command: [sleep, "3600"]
          resources: {requests: {cpu: 10m, memory: 32Mi}, limits: {cpu: 1, memory: 256Mi}}
          \(Pod.containerSecurity)
          volumeMounts: [{name: state, mountPath: \(Pod.state), readOnly: true}]
      volumes: [{name: state, persistentVolumeClaim: {claimName: \(names.name(of: node))}}]

    """
  }

  private func output(of arguments: [String], input text: String = "") throws -> String {
    let (input, output) = (try Self.temporaryFile(), try Self.temporaryFile())
    try input.write(contentsOf: Data(text.utf8))
    try input.seek(toOffset: 0)
    try Self.run(kubectl + arguments, input: input, output: output)
    try output.seek(toOffset: 0)
    return String(decoding: try output.readToEnd() ?? Data(), as: UTF8.self)
  }

  private static func run(_ command: [String], input: FileHandle? = nil, output: FileHandle? = nil) throws {
    let process = try ChildProcess(
      command[0], command, input: input?.fileDescriptor, output: output?.fileDescriptor, errorOutput: STDERR_FILENO)
    while process.isRunning { process.wait(atMostMilliseconds: 60_000) }
    guard process.exitReason == .exited(0) else {
      throw Failure(description: "\(command.prefix(3).joined(separator: " ")) \(process)")
    }
  }

  private static func temporaryFile(in directory: String = NSTemporaryDirectory()) throws -> FileHandle {
    var path = Array("\(directory)/byzsgd-XXXXXX".utf8CString)
    let descriptor = mkstemp(&path)
    guard descriptor >= 0 else { throw WriteFailure(path: directory, reason: String(cString: strerror(errno))) }
    unlink(path)
    return FileHandle(fileDescriptor: descriptor, closeOnDealloc: true)
  }
}
