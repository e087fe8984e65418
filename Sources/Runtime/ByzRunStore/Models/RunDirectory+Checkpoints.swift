import ByzModels
import ByzNumerics
import ByzProtocol
import ByzSystem
import ByzText
import ByzTopology
import ByzVectorStore
import Foundation

/// Checkpoints that PyTorch can read. Tensors of the momentum, of the second moment of Adam or Yogi, and of the last
/// aggregate have the prefixes `momentum.`, `second_moment.` and `aggregate.`.
extension RunDirectory {
  /// A worker's index follows it in the name of the tensor with the rule's record of that worker.
  private static let recordPrefix = "__rule__.worker-"

  /// Writes a checkpoint atomically, and deletes old files, or if the disk is full, deletes them first.
  ///
  /// Of a worker's checkpoint with a model, it writes only that final model, which has a file of its own.
  package func write(_ checkpoint: Checkpoint, of node: NodeID, in topology: Topology) throws {
    if node.role == .worker, let model = checkpoint.model {
      return try write(finalModel: model, of: node, in: topology)
    }
    let trained = topology.model.trainedTensors
    let parts = [
      checkpoint.model.map { Safetensors.TensorGroup(vector: $0, tensors: topology.model.tensors) },
      checkpoint.momentum.map { Safetensors.TensorGroup(vector: $0, tensors: trained, prefix: "momentum.") },
      checkpoint.secondMoment.map { Safetensors.TensorGroup(vector: $0, tensors: trained, prefix: "second_moment.") },
      checkpoint.aggregate.map { Safetensors.TensorGroup(vector: $0, tensors: trained, prefix: "aggregate.") },
    ].compactMap(\.self)
    let records = checkpoint.ruleRecords.sorted { $0.key < $1.key }.map { worker, record in
      let tensor = ParameterShape("\(worker)", [record.count])
      return Safetensors.TensorGroup(vector: record, tensors: [tensor], prefix: Self.recordPrefix)
    }
    try makingRoom(for: node, in: topology) {
      try Safetensors.write(
        parts + records, metadata: metadata(of: node, step: checkpoint.step, in: topology),
        to: self.checkpoint(of: node, step: checkpoint.step))
    }
    let kept = Checkpoint.kept(
      of: checkpointSteps(of: node, in: topology), savedEvery: topology.settings.checkpointEvery, at: checkpoint.step,
      common: commonStep(of: node, in: topology))
    removeFiles(of: .checkpoint, node, in: topology, keeping: kept.union(steps(of: .sharedStep, node, in: topology)))
  }

  /// In ascending order.
  package func checkpointSteps(of node: NodeID, in topology: Topology) -> [Int] {
    steps(of: .checkpoint, node, in: topology)
  }

  /// The newest step that a quorum has saved, as far as `server` has learned; nil before its first start.
  package func commonStep(of server: NodeID, in topology: Topology) -> Int? {
    steps(of: .commonStep, server, in: topology).last
  }

  /// Sets `commonStep`. If that fails, the server keeps an older checkpoint.
  package func markCommonStep(_ step: Int, of server: NodeID, in topology: Topology) {
    let mark = path(of: .commonStep, server, step: step)
    if let previous = commonStep(of: server, in: topology) {
      rename(path(of: .commonStep, server, step: previous), mark)
    } else {
      _ = try? OwnedDescriptor.appending(to: mark)
    }
  }

  /// Makes `server` keep the checkpoints of `steps`, instead of those that were marked before.
  package func markSharedSteps(_ steps: Set<Int>, of server: NodeID, in topology: Topology) {
    for step in steps { _ = try? OwnedDescriptor.appending(to: path(of: .sharedStep, server, step: step)) }
    removeFiles(of: .sharedStep, server, in: topology, keeping: steps)
  }

  /// Calls `write`, and while the disk is full, deletes a `Checkpoint.expendable` of `node` and tries again.
  package func makingRoom(for node: NodeID, in topology: Topology, _ write: () throws -> Void) throws {
    while true {
      do {
        return try write()
      } catch let failure as WriteFailure where failure.isDiskFull {
        let expendable = Checkpoint.expendable(
          of: checkpointSteps(of: node, in: topology), savedEvery: topology.settings.checkpointEvery,
          common: commonStep(of: node, in: topology),
          shared: Set(steps(of: .sharedStep, node, in: topology)))
        guard let expendable, unlink(checkpoint(of: node, step: expendable)) == 0 else { throw failure }
      }
    }
  }

  /// The steps of the files of one kind that `node` has saved, in order.
  func steps(of file: NodeFile, _ node: NodeID, in topology: Topology) -> [Int] {
    file.steps(among: names(of: node), in: topology)
  }

  /// The checkpoints of `node`, and what is wrong with unusable ones.
  ///
  /// - Throws: if a file of `node` has a format that this program cannot use.
  package func checkpoints(
    of node: NodeID, in topology: Topology
  ) throws -> (found: [Checkpoint], problems: [String]) {
    try checkFormats(of: node)
    let steps = steps(of: .checkpoint, node, in: topology)
    var found: [Checkpoint] = []
    var problems: [String] = []
    let common = commonStep(of: node, in: topology) ?? 0
    if common > 0, !steps.contains(common) { problems.append("\(checkpoint(of: node, step: common)) is missing") }
    for step in steps {
      do {
        found.append(try readCheckpoint(of: node, step: step, in: topology))
      } catch {
        problems.append("\(error)")
      }
    }
    // A server that has lost what it had saved does not propose to begin anew.
    let saved = steps + (common > 0 ? [common] : [])
    if found.isEmpty, saved.contains(where: { $0 > 1 }) { return ([], problems) }
    do {
      if let initial = try InitialModel(of: topology).checkpoint(of: node, besides: saved) {
        found.insert(initial, at: 0)
      }
    } catch  where topology.initialModel != nil {
      problems.append("\(error)")
    }
    return (found, problems)
  }

  /// The directory in which `node` records its generations if vectors are not signed.
  package func generations(of node: NodeID) -> String { path(of: .generations, node) }

  /// Deletes all checkpoints of `node`, which must not run.
  package func removeCheckpoints(of node: NodeID, in topology: Topology) {
    for file in [NodeFile.checkpoint, .commonStep, .sharedStep] {
      removeFiles(of: file, node, in: topology, keeping: [])
    }
  }

  /// Moves the checkpoints and best models of `node` into a new directory, so that a new run does not use them.
  ///
  /// - Returns: the directory; nil if there are no checkpoints.
  package func archiveCheckpoints(of node: NodeID) -> String? {
    let directory = nodeDirectory(of: node)
    let marks = [NodeFile.commonStep.name, NodeFile.sharedStep.name]
    for name in names(of: node) where marks.contains(NodeFile.kind(of: name)?.name ?? "") {
      unlink("\(directory)/\(name)")
    }
    // Checkpoints of any step, since the new run may be shorter.
    let checkpoints = names(of: node).filter(Self.isModelFile)
    guard !checkpoints.isEmpty,
      let number = (1...1000).first(where: { mkdir("\(directory)/previous-\($0)", 0o777) == 0 })
    else { return nil }
    for name in checkpoints { rename("\(directory)/\(name)", "\(directory)/previous-\(number)/\(name)") }
    return "\(directory)/previous-\(number)"
  }

  private func readCheckpoint(of node: NodeID, step: Int, in topology: Topology) throws -> Checkpoint {
    let path = checkpoint(of: node, step: step)
    let opened = try openTensors(at: path)
    let file = try Safetensors.File(opened, atMost: NodeFile.checkpoint.limit(in: topology), path: path)
    for (key, own) in metadata(of: node, step: step, in: topology).sorted(by: { $0.key < $1.key }) {
      guard let theirs = file.header.metadata[ExactText(key)], theirs != own else { continue }
      throw Safetensors.Malformed(path: file.path, reason: "its \(key) is \(theirs.sanitized), not \(own)")
    }
    let trained = topology.model.trainedTensors
    // Only a node has a store, and it replaces its files as a whole. Most of its checkpoints are never used.
    let mapping = VectorStore.takes(topology.vectorBytes) ? opened.mapped() : nil
    func vector(at range: Range<Int>) throws -> Vector {
      guard let mapping, let base = mapping.bytes.baseAddress, range.lowerBound.isMultiple(of: 4) else {
        return try file.vector(at: range)
      }
      let elements = (base + range.lowerBound).assumingMemoryBound(to: Float.self)
      return Vector(borrowing: elements, count: range.count / 4, owner: mapping)
    }
    let final = node.role == .worker && step == topology.training.steps ? try? finalModel(of: node, in: topology) : nil
    let model = node.role == .server ? try vector(at: file.modelRange(topology.model.tensors)) : final
    let momentum = try file.range(of: trained, prefix: "momentum.").map(vector)
    let secondMoment = try file.range(of: trained, prefix: "second_moment.").map(vector)
    let aggregate = try file.range(of: trained, prefix: "aggregate.").map(vector)
    var records: [Int: Vector] = [:]
    for worker in topology.quorums.workerIDs.map(\.index) {
      guard let tensor = file.header.tensors[ExactText("\(Self.recordPrefix)\(worker)")], tensor.type == .float32 else {
        continue
      }
      records[worker] = try file.vector(at: tensor.elements)
    }
    let vectors = [model, momentum, secondMoment, aggregate].compactMap(\.self) + records.values
    guard vectors.allSatisfy(\.isFinite) else { throw file.notFinite }
    return Checkpoint(
      step: step, model: model, momentum: momentum, secondMoment: secondMoment, aggregate: aggregate,
      ruleRecords: records)
  }

  func openTensors(at path: String) throws(RunDirectoryFailure) -> UntrustedFile {
    do { return try open(path) } catch { throw RunDirectoryFailure(description: "cannot read \(path): \(error)") }
  }

  /// Identifies a checkpoint's node, run and format.
  func metadata(of node: NodeID, step: Int, in topology: Topology) -> [String: String] {
    ["node": "\(node)", "step": "\(step)", "seed": "\(topology.seed)", FileFormat.key: FileFormat.version]
  }

  /// Deletes the files of one kind, except those of `steps`. No other thread may be writing that kind.
  func removeFiles(of file: NodeFile, _ node: NodeID, in topology: Topology, keeping steps: Set<Int>) {
    for name in names(of: node) {
      // A killed process may leave unfinished files, whose names are never used again.
      let isUnfinished = name.hasSuffix(".new")
      guard let (kind, step) = NodeFile.called(isUnfinished ? String(name.dropLast(4)) : name, in: topology),
        kind.name == file.name, let step, isUnfinished || !steps.contains(step)
      else { continue }
      unlink("\(nodeDirectory(of: node))/\(name)")
    }
  }
}
