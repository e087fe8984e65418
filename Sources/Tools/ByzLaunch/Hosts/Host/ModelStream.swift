import ByzProtocol
import ByzRunStore
import ByzSystem
import ByzTopology
import Foundation

/// Sends the checkpoints and best models of one server to the launcher, one file at a time.
///
/// | the server | what is sent |
/// | --- | --- |
/// | runs | the roundest checkpoint since the last one, after a pause: see `Topology.roundness(of:)` |
/// | does not run | all checkpoints, newest first, down to the run's model; with a summary, also its best models |
///
/// A running server deletes old checkpoints. Hard links keep the one in transfer and the next one, also while no
/// launcher is connected.
struct ModelStream {
  /// The step of the run's model on the launcher's host. Older checkpoints are not sent.
  var modelStep: Int

  private let directory: RunDirectory
  private let topology: Topology
  private let server: NodeID
  /// The pause after a transfer, as a multiple of its duration.
  private let pauseFactor: Int
  /// What the launcher had when it connected: see `HostFiles.lengths`.
  private var lengths: [String: Int]
  /// The versions of the files that the launcher has whole, by name.
  private var sent: [String: UntrustedFile.Version] = [:]
  private var transfer: Transfer?
  /// The step of the last periodic checkpoint that the launcher has, or is getting.
  private var lastStep: Int
  private var pauseEnd = MonotonicTime(milliseconds: 0)

  private struct Model {
    let name: String
    let step: Int
    let isCheckpoint: Bool
    let source: UntrustedFile
  }

  private struct Transfer {
    let model: Model
    var offset: Int
    var startedAt: MonotonicTime?
  }

  private static let linkSuffix = ".sending"
  private static let pauseMillisecondsMin = 5_000

  /// - Parameter serverCount: the number of servers that share the connection. While they run, they use it for at most
  ///   a quarter of the time together.
  init(of server: NodeID, in directory: RunDirectory, _ topology: Topology, lengths: [String: Int], serverCount: Int) {
    self.server = server
    self.directory = directory
    self.topology = topology
    self.lengths = lengths
    pauseFactor = 4 * serverCount - 1
    modelStep = lengths[FileTransfer.modelStepKey] ?? 0
    let names = NodeFile.names(of: server, among: lengths.keys)
    lastStep = NodeFile.checkpoint.steps(among: names, in: topology).last { topology.roundness(of: $0) != nil } ?? 0
  }

  /// Chooses the file to send, unless one is in transfer.
  ///
  /// - Parameter names: the files in the server's directory.
  /// - Returns: whether there is a piece to send.
  mutating func plan(among names: [String], isRunning: Bool, now: MonotonicTime) -> Bool {
    if let model = transfer?.model, model.isCheckpoint, model.step < modelStep { transfer = nil }
    if transfer != nil && !isRunning { return true }
    let missing = models(among: names, withBest: !isRunning && names.contains(NodeFile.summary.name))
      .filter { !isSent($0) }
    if transfer == nil { continueTransfer(among: missing) }
    if transfer == nil, !isRunning || now >= pauseEnd, let model = isRunning ? roundest(of: missing) : missing.first {
      begin(model, at: 0)
    }
    let needed = isRunning ? [transfer?.model, roundest(of: missing)].compactMap(\.self) : missing
    let links = removeLinks(exceptTo: needed, among: names)
    for model in needed where isRunning && model.isCheckpoint && !links.contains(model.name + Self.linkSuffix) {
      // Without hard links, a deleted file is still sent to its end, unless the connection breaks.
      link(path(model.name), path(model.name + Self.linkSuffix))
    }
    return transfer != nil
  }

  /// Sends the next piece of the file that `plan` has chosen.
  ///
  /// - Returns: whether the file has more.
  @discardableResult mutating func sendPiece(now: MonotonicTime, _ send: (HostEvent, [UInt8]) throws -> Void) rethrows
    -> Bool
  {
    guard let current = transfer else { return false }
    let model = current.model
    let offset = current.offset
    let startedAt = current.startedAt ?? now
    let count = min(DirectoryStream.pieceSize, model.source.size - offset)
    // A file that cannot be read is given up.
    if let data = try? model.source.part(from: offset, atMost: count), data.count == count {
      let isLast = offset + count == model.source.size
      try send(
        .piece(node: "\(server)", file: model.name + (isLast ? "" : FileTransfer.partSuffix), offset: offset),
        Array(data))
      transfer = Transfer(model: model, offset: offset + count, startedAt: startedAt)
      if !isLast { return true }
    }
    transfer = nil
    sent[model.name] = model.source.version
    let pause = max(Self.pauseMillisecondsMin, pauseFactor * (now.milliseconds - startedAt.milliseconds))
    pauseEnd = MonotonicTime(milliseconds: now.milliseconds + pause)
    return false
  }

  /// Forgets the copies that the launcher drops after a piece of `file`.
  mutating func forgetCopies(outdatedBy file: NodeFile) {
    let keys = Array(lengths.keys) + sent.keys.map { "\(server)/\($0)" }
    for name in NodeFile.names(of: server, among: NodeFile.outdated(by: file, of: server, among: keys, in: topology)) {
      lengths["\(server)/\(name)"] = nil
      sent[name] = nil
    }
  }

  /// The files that the launcher needs: checkpoints, newest first, and then best models.
  private func models(among names: [String], withBest: Bool) -> [Model] {
    let linked = names.filter { $0.hasSuffix(Self.linkSuffix) }.map { String($0.dropLast(Self.linkSuffix.count)) }
    let checkpoints = Set(NodeFile.checkpoint.steps(among: names + linked, in: topology)).filter { $0 >= modelStep }
    let best = withBest ? NodeFile.best.steps(among: names, in: topology).suffix(topology.settings.keptBestModels) : []
    return (checkpoints.sorted(by: >).map { (NodeFile.checkpoint, $0) } + best.map { (NodeFile.best, $0) })
      .compactMap { file, step in
        let name = file.name(at: step)
        guard let source = (try? directory.open(path(name))) ?? (try? directory.open(path(name + Self.linkSuffix))),
          1...file.limit(in: topology) ~= source.size
        else { return nil }
        return Model(name: name, step: step, isCheckpoint: file.name == NodeFile.checkpoint.name, source: source)
      }
  }

  private mutating func isSent(_ model: Model) -> Bool {
    if takeLength(of: model.name, as: model) == model.source.size { sent[model.name] = model.source.version }
    return sent[model.name] == model.source.version
  }

  /// Continues the transfer that an earlier connection has begun.
  private mutating func continueTransfer(among missing: [Model]) {
    for model in missing {
      guard let length = takeLength(of: model.name + FileTransfer.partSuffix, as: model), length < model.source.size
      else {
        continue
      }
      return begin(model, at: length)
    }
  }

  /// The length of the launcher's copy `name`; nil unless it is a prefix of `model`, and the second time.
  private mutating func takeLength(of name: String, as model: Model) -> Int? {
    let key = "\(server)/\(name)"
    guard let length = lengths.removeValue(forKey: key), length > 0,
      lengths[FileHead.key(of: key)] == FileHead(ofModel: model.source).hash(upTo: length)
    else { return nil }
    return length
  }

  private mutating func begin(_ model: Model, at offset: Int) {
    transfer = Transfer(model: model, offset: offset)
    if model.isCheckpoint && topology.roundness(of: model.step) != nil { lastStep = model.step }
    // The launcher keeps one unfinished file of a server.
    lengths = lengths.filter { !$0.key.hasSuffix(FileTransfer.partSuffix) }
  }

  /// The checkpoint to send next while the server runs.
  private func roundest(of missing: [Model]) -> Model? {
    missing.filter { $0.isCheckpoint && $0.step >= lastStep && $0.name != transfer?.model.name }
      .compactMap { model in topology.roundness(of: model.step).map { (rank: ($0, model.step), model: model) } }
      .max { $0.rank < $1.rank }?.model
  }

  /// Returns the names of the remaining hard links.
  private func removeLinks(exceptTo models: [Model], among names: [String]) -> [String] {
    var remaining: [String] = []
    for name in names where name.hasSuffix(Self.linkSuffix) {
      let version = (try? directory.open(path(name)))?.version
      if models.contains(where: { $0.source.version == version && $0.name + Self.linkSuffix == name }) {
        remaining.append(name)
      } else {
        unlink(path(name))
      }
    }
    return remaining
  }

  private func path(_ name: String) -> String { "\(directory.nodeDirectory(of: server))/\(name)" }
}
