import ByzMetrics
import ByzProtocol
import ByzTopology

/// A kind of file in a node's directory. All code that handles such files uses the table `all`.
package struct NodeFile: Sendable {
  /// The file's name, with a star for a step or a node.
  package let name: String
  /// Whether lines are only appended. Other files are replaced as a whole.
  package private(set) var grows = false
  /// Whether the node removes the oldest lines of the growing file when it exceeds `trimmedSize`.
  package private(set) var isTrimmed = false
  /// Whether there is a file for each of several steps, as large as a model or larger.
  package private(set) var isLarge = false
  /// Whether the file never leaves the node's site. No launcher fetches it, and `collect` leaves it out.
  package private(set) var isPrivate = false
  private let maxBytes: @Sendable (Topology) -> Int

  /// The largest size in a run of `topology`, in bytes.
  package func limit(in topology: Topology) -> Int { maxBytes(topology) }

  /// In bytes. The limits of trimmed files are higher, since nodes check their sizes only now and then.
  package static let trimmedSize = 8 << 20

  /// The lines of `MetricsLine` that `Thinning` keeps. A step's lines name up to all nodes, and a `Tally` has two
  /// zeros for each gap in their ids.
  package static let metrics = NodeFile(name: "metrics.jsonl", grows: true) { topology in
    let nodes = topology.quorums.nodeIDs.count
    let gaps = topology.quorums.servers.indexLimit + topology.quorums.workers.indexLimit - nodes
    return Thinning.count(upTo: topology.training.steps) * (4096 + 256 * nodes + 4 * gaps) + 1 << 20
  }
  /// All lines of the last steps, once `metrics` omits some.
  package static let recent = NodeFile(name: "recent.jsonl", grows: true, isTrimmed: true) { _ in 2 * trimmedSize }
  /// The node's log, with the output of the user's program.
  package static let log = NodeFile(name: "log.txt", grows: true, isTrimmed: true) { _ in 8 * trimmedSize }
  /// A worker's measurements on its own data, as lines of `MetricsLine`. They are in no other file, so that a site can
  /// withhold them.
  package static let validation = NodeFile(name: "validation.jsonl", grows: true) { topology in
    Thinning.count(upTo: topology.training.steps / topology.training.evaluateEvery) * 8192 + 1 << 20
  }
  /// The node's state at a step, with a server's model.
  package static let checkpoint = NodeFile(name: "checkpoint-*.safetensors", isLarge: true) {
    3 * $0.modelBytes + 1 << 16
  }
  /// One of a server's `BestModels`.
  package static let best = NodeFile(name: "best-*.safetensors", isLarge: true) { $0.modelBytes + 1 << 16 }
  /// The model with which a worker has ended. It is for the worker's own site: others cannot check that it is a median.
  package static let finalModel = NodeFile(name: "final-*.safetensors", isLarge: true, isPrivate: true) {
    $0.modelBytes + 1 << 16
  }
  /// The model that was best on a worker's own validation data. Its step would tell others something of those data.
  package static let ownBest = NodeFile(name: "validated-*.safetensors", isLarge: true, isPrivate: true) {
    $0.modelBytes + 1 << 16
  }
  /// The directory of the user's program on a worker, with the site's secret, its local layers and its optimizer.
  package static let programState = NodeFile(name: "program-state", isPrivate: true) { _ in 0 }
  /// The directory in which a worker's Flower app runs, with the files that it has written.
  package static let output = NodeFile(name: "output", isPrivate: true) { _ in 0 }
  /// The directory of the node's `RestartRecord`, in a run without signatures.
  package static let generations = NodeFile(name: "generations", isPrivate: true) { _ in 0 }
  package static let summary = NodeFile(name: "summary.json") { _ in 1 << 20 }
  /// A `NodeExit`, written by the process that watches the node.
  package static let exitStatus = NodeFile(name: "ending") { _ in NodeExit.maxBytes }
  package static let evidence = NodeFile(name: "evidence-*.json") { _ in EvidenceFile.maxBytes }
  /// The servers' signatures of their final models in the last generations, each as a line of hexadecimal digits.
  package static let signatures = NodeFile(name: "model-signatures.txt") { 4096 * $0.quorums.servers.count }
  /// The `FileList` of a node with a key. It may name a proof against each node.
  package static let list = NodeFile(name: "signed-files.txt") {
    512 * ($0.quorums.nodeIDs.count + $0.settings.keptBestModels) + 1 << 16
  }
  /// Empty, and locked while the node's process runs.
  package static let lock = NodeFile(name: "lock") { _ in 0 }
  /// Empty. It exists while a worker's program has worked on one request for more than a second.
  package static let busy = NodeFile(name: "busy", isPrivate: true) { _ in 0 }

  /// All kinds, in the order in which files are copied: later files show that earlier ones are complete.
  package static let all = [
    metrics, recent, log, validation, checkpoint, best, finalModel, ownBest, programState, output, generations,
    evidence, signatures, summary, list, lock, busy, exitStatus,
  ]
}

extension NodeFile {
  /// The kind of the file `name`, and its step; nil if it is no file of a run.
  package static func called(_ name: String, in topology: Topology) -> (file: NodeFile, step: Int?)? {
    // The part that a star stands for.
    let star = name.drop { $0 != "-" }.dropFirst().prefix { $0 != "." }
    guard let file = all.first(where: { $0.name.replacing("*", with: star) == name }) else { return nil }
    guard file.name.contains("*") else { return (file, nil) }
    if file.name == evidence.name {
      return NodeID(star).flatMap { topology.quorums.contains($0) ? (file, nil) : nil }
    }
    guard let step = Int(star), String(step) == star, 0...topology.training.steps ~= step else { return nil }
    return (file, step)
  }

  /// The name of this kind's file of `step`.
  package func name(at step: Int) -> String { name.replacing("*", with: "\(step)") }

  /// The steps of this kind's files among `names`, in ascending order.
  package func steps(among names: [String], in topology: Topology) -> [Int] {
    names.compactMap { Self.called($0, in: topology) }.filter { $0.file.name == name }.compactMap(\.step).sorted()
  }

  /// Those of the files `names` that belong to a run, without outdated checkpoints and surplus best models, in
  /// the order of `all`.
  package static func kept(of names: [String], in topology: Topology) -> [(name: String, file: NodeFile)] {
    let known = names.compactMap { name in
      called(name, in: topology).map { (name: name, file: $0.file, step: $0.step ?? 0) }
    }
    func steps(of file: NodeFile) -> [Int] { known.filter { $0.file.name == file.name }.map(\.step).sorted() }
    let kept = [
      checkpoint.name: Checkpoint.kept(of: steps(of: checkpoint), savedEvery: topology.settings.checkpointEvery),
      best.name: Set(steps(of: best).suffix(topology.settings.keptBestModels)),
    ]
    return all.flatMap { file in
      known.filter { $0.file.name == file.name && kept[file.name]?.contains($0.step) != false }
        .sorted { $0.step < $1.step }.map { ($0.name, file) }
    }
  }

  /// As `kept(of:in:)`, but only the files that a node signs.
  ///
  /// A site can withhold what follows from its validation data, so no list names it: a partner could guess a result or
  /// a worker's best model, and compare the hash.
  static func signed(of names: [String], in topology: Topology) -> [(name: String, file: NodeFile)] {
    let kinds = [metrics, recent, log, checkpoint, best, evidence, signatures, summary]
    return kept(of: names, in: topology).filter { kinds.map(\.name).contains($0.file.name) }
  }
}

extension Topology {
  /// The size of the model's tensors in a file, with their names and shapes.
  fileprivate var modelBytes: Int { 4 * model.dimension + 512 * model.tensors.count }
}
