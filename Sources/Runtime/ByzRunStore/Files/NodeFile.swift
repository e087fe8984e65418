import ByzMetrics
import ByzProtocol
import ByzTopology

/// A kind of file in a node's directory. All code that handles such files uses the table `all`.
package struct NodeFile: Sendable {
  /// Who may get a file. Each case includes those before it.
  package enum Audience: Comparable {
    /// The file stays on its node's host.
    case host
    /// The user who started the node: a launcher fetches the file from other hosts.
    case owner
    /// Other sites: `collect --pack` takes the file. It must have no text of the user's program.
    case partners
  }

  /// The file's name, with a star for a step or a node.
  package let name: String
  /// Whether lines are only appended. Other files are replaced as a whole.
  package private(set) var grows = false
  /// Whether the node removes the oldest lines of the growing file when it exceeds `trimmedSize`.
  package private(set) var isTrimmed = false
  /// Whether there is a file for each of several steps, as large as a model or larger.
  package private(set) var isLarge = false
  package private(set) var audience = Audience.host
  private let maxBytes: @Sendable (Topology) -> Int

  /// Who may get this file of a node with `role`. A worker's checkpoint has its momentum, which can reveal examples.
  package func audience(at role: Role) -> Audience { role == .worker && isLarge ? min(audience, .owner) : audience }

  /// The largest size in a run of `topology`, in bytes.
  package func limit(in topology: Topology) -> Int { maxBytes(topology) }

  /// In bytes. The limits of trimmed files are higher, since nodes check their sizes only now and then.
  package static let trimmedSize = 8 << 20

  /// The lines of `MetricsLine` that `Thinning` keeps. A step's lines name up to all nodes, and a `Tally` has two
  /// zeros for each gap in their ids.
  package static let metrics = NodeFile(name: "metrics.jsonl", grows: true, audience: .partners) { topology in
    let nodes = topology.quorums.nodeIDs.count
    let gaps = topology.quorums.servers.indexLimit + topology.quorums.workers.indexLimit - nodes
    return Thinning.count(upTo: topology.training.steps) * (4096 + 256 * nodes + 4 * gaps) + 1 << 20
  }
  /// All lines of the last steps, once `metrics` omits some.
  package static let recent = NodeFile(name: "recent.jsonl", grows: true, isTrimmed: true, audience: .partners) { _ in
    2 * trimmedSize
  }
  /// The node's log, with the output and the errors of the user's program.
  package static let log = NodeFile(name: "log.txt", grows: true, isTrimmed: true, audience: .owner) { _ in
    8 * trimmedSize
  }
  /// A worker's measurements on its own data, as lines of `MetricsLine`.
  package static let validation = NodeFile(name: "validation.jsonl", grows: true, audience: .owner) { topology in
    Thinning.count(upTo: topology.training.steps / topology.training.evaluateEvery) * 8192 + 4 * Validation.maxBytes
  }
  /// The node's state at a step, with a server's model.
  package static let checkpoint = NodeFile(name: "checkpoint-*.safetensors", isLarge: true, audience: .partners) {
    // The rule's record of a worker has 16 bytes for each other one, and those that have left stay for a while.
    let workers = $0.quorums.workers.indexLimit
    return 4 * $0.modelBytes + workers * (128 + 16 * workers) + 1 << 16
  }
  /// Empty, so that it can be renamed on a full disk. It names the newest checkpoint that a quorum of servers has.
  static let commonStep = NodeFile(name: "common-*") { _ in 0 }
  /// Empty. It names a checkpoint that a server shares with one whose disk gets no new ones.
  static let sharedStep = NodeFile(name: "shared-*") { _ in 0 }
  /// One of a server's `BestModels`.
  package static let best = NodeFile(name: "best-*.safetensors", isLarge: true, audience: .partners) {
    $0.modelBytes + 1 << 16
  }
  /// The model with which a worker has ended. It is for the worker's own site: others cannot check that it is a median.
  package static let finalModel = NodeFile(name: "final-*.safetensors", isLarge: true) {
    $0.modelBytes + 1 << 16
  }
  /// The model that was best on a worker's own validation data. Its step would tell others something of those data.
  package static let ownBest = NodeFile(name: "validated-*.safetensors", isLarge: true) {
    $0.modelBytes + 1 << 16
  }
  /// The directory of the user's program on a worker, with the site's secret, its local layers and its optimizer.
  package static let programState = NodeFile(name: "program-state") { _ in 0 }
  /// Checksums of the rows that a worker's program has taken from common data sets.
  static let shares = NodeFile(name: "shares.json") { _ in maxShareBytes }
  static let maxShareBytes = 1 << 16
  /// The working directory of a worker's Flower app or sealed program, with the files that it has written.
  package static let output = NodeFile(name: "output") { _ in 0 }
  /// The directory of the node's `RestartRecord`, in a run without signatures.
  package static let generations = NodeFile(name: "generations") { _ in 0 }
  package static let summary = NodeFile(name: "summary.json", audience: .partners) { _ in 1 << 20 }
  /// The `NodeSummary.PrivatePart`.
  package static let privateSummary = NodeFile(name: "private-summary.json", audience: .owner) { _ in 1 << 20 }
  /// The `DataReports` that the node believes. They describe the partners' data, so no archive has them.
  static let dataReports = NodeFile(name: "data-reports.json", audience: .owner) { 8192 * $0.quorums.workers.count }
  /// The terms that a site's node runs. A certificate needs them.
  package static let terms = NodeFile(name: "terms.txt", audience: .partners) { _ in 16 << 20 }
  /// The complete topology of a node that was started without a launcher.
  static let topology = NodeFile(name: "topology.yaml") { _ in Topology.maxBytes }
  /// A `NodeExit`, written by the process that watches the node.
  package static let exitStatus = NodeFile(name: "exit-status", audience: .owner) { _ in NodeExit.maxBytes }
  package static let evidence = NodeFile(name: "evidence-*.json", audience: .partners) { _ in EvidenceFile.maxBytes }
  /// The servers' signatures of their final models in the last generations, each as a line of hexadecimal digits.
  package static let signatures = NodeFile(name: "model-signatures.txt", audience: .partners) {
    4096 * $0.quorums.servers.count
  }
  /// Empty, and locked while the node's process runs.
  package static let lock = NodeFile(name: "lock", audience: .owner) { _ in 0 }
  /// Lines of `StatusEvent`, which may quote the errors of the user's program.
  package static let events = NodeFile(name: "events.jsonl", grows: true, isTrimmed: true, audience: .owner) { _ in
    2 * trimmedSize
  }
  /// The node's last `Heartbeat`.
  package static let heartbeat = NodeFile(name: "heartbeat.json", audience: .owner) { _ in Heartbeat.maxBytes }
  /// A failure that `byzsgd inject` has asked for, until the node has read it.
  package static let injection = NodeFile(name: "injection.json") { _ in 1 << 12 }
  /// The last `LinkView` of a site's node.
  package static let links = NodeFile(name: "links.json") { _ in trimmedSize }

  /// All kinds, in the order in which files are copied: later files show that earlier ones are complete.
  package static let all = [
    metrics, recent, log, events, validation, checkpoint, best, finalModel, ownBest, programState, output, generations,
    shares, commonStep, sharedStep, topology, terms, evidence, signatures, dataReports, privateSummary, summary, lock,
    injection, links, heartbeat, exitStatus,
  ]
}

extension NodeFile {
  /// The kind of the file `name`, and its step; nil if it is no file of a run.
  package static func called(_ name: String, in topology: Topology) -> (file: NodeFile, step: Int?)? {
    let star = star(in: name)
    guard let file = kind(of: name) else { return nil }
    guard file.name.contains("*") else { return (file, nil) }
    if file.name == evidence.name {
      return NodeID(star).flatMap { topology.quorums.contains($0) ? (file, nil) : nil }
    }
    guard let step = Int(star), String(step) == star, 0...topology.training.steps ~= step else { return nil }
    return (file, step)
  }

  /// The kind of the file `name`, whatever its step or node is.
  static func kind(of name: String) -> NodeFile? {
    let star = star(in: name)
    let pattern = "\(name[..<star.startIndex])*\(name[star.endIndex...])"
    return all.first { $0.name == name || $0.name == pattern }
  }

  /// The part of a file's name that a star stands for.
  private static func star(in name: String) -> Substring { name.drop { $0 != "-" }.dropFirst().prefix { $0 != "." } }

  /// The name of this kind's file of `step`.
  package func name(at step: Int) -> String { name.replacing("*", with: "\(step)") }

  /// The steps of this kind's files among `names`, in ascending order.
  package func steps(among names: [String], in topology: Topology) -> [Int] {
    // Each checkpoint asks several times, and `called` is slow.
    let parts = name.split(separator: "*", omittingEmptySubsequences: false)
    guard parts.count == 2 else { return [] }
    return names.filter { $0.utf8.starts(with: parts[0].utf8) }.compactMap { candidate in
      let step = Int(candidate.dropFirst(parts[0].count).dropLast(parts[1].count))
      return step.flatMap { 0...topology.training.steps ~= $0 && candidate == "\(parts[0])\($0)\(parts[1])" ? $0 : nil }
    }.sorted()
  }

  /// Those of the files `names` that belong to a run, without outdated checkpoints and surplus best models, in
  /// the order of `all`.
  package static func kept(of names: [String], in topology: Topology) -> [(name: String, file: NodeFile)] {
    let known = names.compactMap { name in
      called(name, in: topology).map { (name: name, file: $0.file, step: $0.step ?? 0) }
    }
    func steps(of file: NodeFile) -> [Int] { known.filter { $0.file.name == file.name }.map(\.step).sorted() }
    let every = topology.settings.checkpointEvery
    let kept = [
      // One of the oldest may be the last that a quorum has.
      checkpoint.name: Checkpoint.kept(of: steps(of: checkpoint), savedEvery: every, common: 0),
      best.name: Set(steps(of: best).suffix(topology.settings.keptBestModels)),
    ]
    return all.flatMap { file in
      known.filter { $0.file.name == file.name && kept[file.name]?.contains($0.step) != false }
        .sorted { $0.step < $1.step }.map { ($0.name, file) }
    }
  }
}

extension Topology {
  /// The size of the model's tensors in a file, with their names and shapes.
  fileprivate var modelBytes: Int { 4 * model.dimension + 512 * model.tensors.count }
}
