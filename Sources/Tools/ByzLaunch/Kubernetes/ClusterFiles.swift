import ByzProtocol
import ByzRunStore
import ByzSchema
import ByzSystem
import ByzTopology
import Foundation
import Yams

/// Copies the directories of a run's nodes out of their claims, with the user's `kubectl`.
///
/// Only one pod can mount a claim. That is the node's pod while it runs, and else a new one for the time of the copy.
/// The user's program runs in these pods, so they may send anything.
package final class ClusterFiles {
  private let topology: Topology
  private let names: KubernetesNames
  /// The names of the kinds of files that stay in the cluster.
  private let withheld: [String]
  private let kubectl: [String]
  private let interruption = Interruption()
  /// Those that have a claim.
  package private(set) var nodes: [NodeID] = []

  package var isInterrupted: Bool { interruption.isRaised }

  /// - Parameter namespace: nil for that of kubectl's context.
  /// - Throws: if kubectl fails, or finds no claim of the run.
  package init(of topology: Topology, namespace: String?) throws {
    // A worker's models are private, but the copy stays at its site.
    let ownFiles = [NodeFile.finalModel, .ownBest]
    withheld = NodeFile.all.filter { $0.audience == .host }.map(\.name).filter { !ownFiles.map(\.name).contains($0) }
    self.topology = topology
    names = KubernetesNames(run: topology.name)
    kubectl = ["kubectl"] + (namespace.map { ["--namespace=\($0)"] } ?? [])
    let fields = "--output=jsonpath={.items[*].metadata.labels.byzsgd/node}"
    let claims = try output(of: ["get", "pvc", "--selector=byzsgd/run=\(names.run)", fields])
    nodes = claims.split(whereSeparator: \.isWhitespace).compactMap { NodeID($0) }.filter(topology.quorums.contains)
      .sorted()
    guard !nodes.isEmpty else {
      throw Failure(
        description: "no claim has the label byzsgd/run=\(names.run); check kubectl's context, and --namespace")
    }
  }

  deinit { interruption.cancel() }

  /// Copies the directory of `node`, without the files that stay in the cluster.
  package func copy(_ node: NodeID, to directory: RunDirectory) throws {
    let selection = ["--selector=byzsgd/run=\(names.run),byzsgd/node=\(node)", "--field-selector=status.phase=Running"]
    if let pod = try output(of: ["get", "pods", "--output=name"] + selection).split(separator: "\n").first {
      // The pod may end meanwhile.
      if (try? copy(node, from: String(pod), to: directory)) != nil { return }
    }
    let pod = "pod/\(names.name(of: node))-fetch"
    // A previous command that was killed has left its pod.
    let deletion = kubectl + ["delete", "--ignore-not-found", pod]
    try run(deletion)
    defer { try? run(deletion, isInterruptible: false) }
    _ = try output(of: ["create", "--filename=-"], input: reader(of: node))
    _ = try output(of: ["wait", "--for=condition=Ready", "--timeout=5m", pod])
    try copy(node, from: pod, to: directory)
  }

  private func copy(_ node: NodeID, from pod: String, to directory: RunDirectory) throws {
    let excluded = (withheld + ["lock*", "*.new"]).map { "--exclude=\($0)" }
    let archive = try Self.temporaryFile(in: directory.path)
    let listing = try Self.temporaryFile()
    // Status 1 says that a running node has changed a file.
    let script = #"tar "$@"; [ $? -le 1 ]"#
    let packing = ["--create", "--ignore-failed-read", "--warning=none"] + excluded
    let source = ["--directory=\(Pod.runDirectory)/nodes/\(node)", "."]
    // No kind has more files than the proofs against all nodes, or than a few checkpoints beside the best models.
    let files = topology.settings.keptBestModels + 8
    let limit = NodeFile.all.filter { !withheld.contains($0.name) }
      .map { $0.limit(in: topology) * ($0.isLarge ? files : topology.quorums.nodeIDs.count) }
    try run(
      kubectl + ["exec", pod, "--", "sh", "-c", script, "tar"] + packing + source, output: archive,
      atMost: limit.reduce(0, +))
    try run(["tar", "--list"], input: archive, output: listing)
    let members = try listing.wholeText().split(separator: "\n").map { String($0.dropFirst("./".count)) }
    // tar creates no file itself: it would follow links that the archives have made.
    for (name, file) in NodeFile.kept(of: Array(Set(members)), in: topology) where !withheld.contains(file.name) {
      let path = "\(directory.nodeDirectory(of: node))/\(name)"
      defer { unlink("\(path).new") }
      try run(
        ["tar", "--extract", "--to-stdout", "--occurrence", "./\(name)"], input: archive,
        output: OwnedDescriptor.appending(to: "\(path).new"), atMost: file.limit(in: topology))
      guard rename("\(path).new", path) == 0 else {
        throw WriteFailure(path: path, Errno.last)
      }
    }
  }

  /// A pod that only mounts the claim. It ends by itself if this process cannot delete it.
  ///
  /// Its image and its place are those of the node's Job, which the user may have patched. Without a Job, the claim
  /// names the image.
  private func reader(of node: NodeID) throws -> String {
    let name = names.name(of: node)
    let inherited = ["imagePullSecrets", "nodeSelector", "tolerations", "affinity"]
    let paths = (["containers[0].image"] + inherited).map { #"{.spec.template.spec.\#($0)}{"\n"}"# }
    let values = try output(of: ["get", "job", name, "--ignore-not-found", "--output=jsonpath=\(paths.joined())"])
      .split(separator: "\n", omittingEmptySubsequences: false).map(String.init)
    let annotation = "--output=jsonpath={.metadata.annotations.\(Pod.imageAnnotation)}"
    let image = try values[0].isEmpty ? output(of: ["get", "pvc", name, annotation]) : values[0]
    let container: JSONValue = [
      "name": "reader", "image": .text(image), "command": ["sleep", "3600"], "securityContext": Pod.containerSecurity,
      "resources": ["requests": ["cpu": "10m", "memory": "32Mi"], "limits": ["cpu": 1, "memory": "256Mi"]],
      "volumeMounts": [["name": "state", "mountPath": .text(Pod.state), "readOnly": true]],
    ]
    let spec = Pod.spec.adding([
      "activeDeadlineSeconds": 3600, "terminationGracePeriodSeconds": 1, "containers": [container],
      "volumes": [["name": "state", "persistentVolumeClaim": ["claimName": .text(name)]]],
    ])
    let pod: JSONValue = ["apiVersion": "v1", "kind": "Pod", "metadata": ["name": "\(name)-fetch"], "spec": spec]
    var document = pod.yamlNode
    for (field, json) in zip(inherited, values.dropFirst()) where !json.isEmpty {
      document["spec"]?[field] = try compose(yaml: json)
    }
    return try serialize(node: document)
  }

  private func output(of arguments: [String], input text: String = "") throws -> String {
    let input = try Self.temporaryFile()
    let output = try Self.temporaryFile()
    try input.write(contentsOf: Data(text.utf8))
    try run(kubectl + arguments, input: input, output: output)
    return try output.wholeText()
  }

  /// Runs `command` with `input` from its beginning.
  ///
  /// - Throws: if it fails, or writes more than `limit` bytes.
  private func run(
    _ command: [String], input: OwnedDescriptor? = nil, output: OwnedDescriptor? = nil, atMost limit: Int = 1 << 20,
    isInterruptible: Bool = true
  ) throws {
    try input?.borrowed.seek(offset: 0, from: .start)
    let process = try ChildProcess(
      command[0], command, input: input?.rawValue, output: output?.rawValue, errorOutput: STDERR_FILENO)
    defer { process.kill() }
    let name = command.prefix(3).joined(separator: " ")
    repeat {
      process.wait(atMostMilliseconds: 100)
      if isInterruptible, isInterrupted { throw Failure(description: "interrupted") }
      if output?.regularFile?.size ?? 0 > limit { throw Failure(description: "\(name) gave more than \(limit) bytes") }
    } while process.isRunning
    guard process.exitReason == .exited(0) else { throw Failure(description: "\(name) \(process)") }
  }

  private static func temporaryFile(in directory: String = NSTemporaryDirectory()) throws -> OwnedDescriptor {
    var path = Array("\(directory)/byzsgd-XXXXXX".utf8CString)
    defer { unlink(path) }
    do { return try OwnedDescriptor(result: mkstemp(&path)) } catch { throw WriteFailure(path: directory, error) }
  }
}
