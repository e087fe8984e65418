import ByzAggregation
import ByzNumerics
import ByzProtocol
import ByzSystem
import ByzText
import ByzTopology
import Foundation

/// The coordinate-wise median of servers' models of one step, since no single server is trusted.
public struct MedianModel {
  public let parameters: Vector
  public let step: Int
  /// The servers whose models were used.
  public let servers: [NodeID]
}

extension Topology {
  /// 2 f + 1: the fewest servers that can outvote the Byzantine ones.
  var modelsNeeded: Int { 2 * quorums.servers.byzantine + 1 }
}

extension RunDirectory {
  /// By step: the servers that have a model, and the kind of its file.
  typealias ModelFiles = [Int: [(server: NodeID, file: NodeFile)]]

  /// The step of the run's model: the newest one of which this directory has usable checkpoints of 2 f + 1 servers.
  /// Nil if there is none.
  ///
  /// It reads and checks the files, which takes as long as an export.
  public func newestModelStep(in topology: Topology) -> Int? {
    let files = modelFiles([.checkpoint], in: topology).filter { $0.value.count >= topology.modelsNeeded }
    return files.sorted { $0.key > $1.key }.first { step, files in
      files.count { (try? model(at: path(of: $0.file, $0.server, step: step), $0.file, in: topology)) != nil }
        >= topology.modelsNeeded
    }?.key
  }

  /// As `newestModelStep(in:)`, but by the names of the files alone. That is the same for fetched files, which were
  /// checked when they arrived.
  package func newestCommonStep(in topology: Topology) -> Int? {
    modelFiles([.checkpoint], in: topology).filter { $0.value.count >= topology.modelsNeeded }.keys.max()
  }

  /// Whether the file at `path`, which the host of `server` has sent, is usable. If not, the reason is kept for the
  /// error of `medianModel(in:)`.
  package func admitModel(at path: String, _ kind: NodeFile, of server: NodeID, in topology: Topology) -> Bool {
    do {
      _ = try model(at: path, kind, in: topology)
      return true
    } catch {
      // Not synchronised with the disk: a host could send thousands of such files.
      unlink(rejection(of: server))
      try? FileHandle.appending(to: rejection(of: server)).write(contentsOf: Data("\(error)".prefix(1_000).utf8))
      return false
    }
  }

  private func rejection(of server: NodeID) -> String { "\(nodeDirectory(of: server))/rejected.txt" }

  /// The run's model: the median of the models of `newestModelStep(in:)`.
  ///
  /// - Throws: if no step has enough models to outvote the Byzantine servers.
  public func medianModel(in topology: Topology) throws -> MedianModel {
    let files = modelFiles([.checkpoint], in: topology)
    var problems = [
      "\(path): no step has models of \(topology.modelsNeeded) servers, the fewest that can outvote "
        + "\(topology.quorums.servers.byzantine) Byzantine"
    ]
    for step in files.keys.sorted(by: >) {
      if let model = medianModel(of: step, files, in: topology, problems: &problems) { return model }
    }
    for server in topology.quorums.serverIDs {
      guard let reason = read(rejection(of: server), atMost: 1 << 16) else { continue }
      problems.append(
        "a file of \(server) was rejected: \(String(decoding: reason, as: UTF8.self).harmless(atMost: 1_000))")
    }
    if files.keys.allSatisfy({ $0 == 0 }) && !topology.quorums.serverIDs.contains(where: hasCompletedStep) {
      problems.append("according to the files here, no server has completed a step")
    }
    throw RunDirectoryFailure(description: problems.joined(separator: "\n"))
  }

  /// Checks that `node` can resume with the steps of `topology`. It would ignore later checkpoints, and repeat the
  /// training from an older one or from step 0.
  ///
  /// - Throws: if it has a checkpoint of a step after the last.
  package func checkNoLaterCheckpoints(of node: NodeID, in topology: Topology) throws(RunDirectoryFailure) {
    let steps = names(of: node).compactMap { name in
      Int(name.drop { !$0.isNumber }.prefix { $0.isNumber }).flatMap {
        NodeFile.checkpoint.name(at: $0) == name ? $0 : nil
      }
    }
    guard let step = steps.max(), step > topology.training.steps else { return }
    throw RunDirectoryFailure(
      description:
        "training.steps is \(topology.training.steps), but \(node) has already reached step \(step); to continue, ask "
        + "for at least as many steps, as with --set training.steps=\(step)")
  }

  /// A server counts once for a step, even if it has files of several `kinds`.
  func modelFiles(_ kinds: [NodeFile], in topology: Topology) -> ModelFiles {
    var files: ModelFiles = [:]
    for server in topology.quorums.serverIDs {
      for file in kinds {
        for step in steps(of: file, server, in: topology) where files[step]?.last?.server != server {
          files[step, default: []].append((server, file))
        }
      }
    }
    return files
  }

  /// The median model of `step`; nil if too few of its files are usable.
  ///
  /// - Parameter problems: gets what is wrong with files.
  func medianModel(of step: Int, _ files: ModelFiles, in topology: Topology, problems: inout [String]) -> MedianModel? {
    guard let files = files[step], files.count >= topology.modelsNeeded else { return nil }
    var models: [(server: NodeID, parameters: Vector)] = []
    for (server, file) in files {
      do {
        models.append((server, try model(at: path(of: file, server, step: step), file, in: topology)))
      } catch {
        problems.append("\(error)")
      }
    }
    guard models.count >= topology.modelsNeeded else { return nil }
    return MedianModel(
      parameters: coordinatewiseMedian(of: models.map(\.parameters)), step: step, servers: models.map(\.server))
  }

  /// - Throws: unless the file is whole, and has finite parameters of the run's model.
  private func model(at path: String, _ kind: NodeFile, in topology: Topology) throws -> Vector {
    let file = try Safetensors.File(contents(of: path, atMost: kind.limit(in: topology)), path: path)
    let parameters = try file.model(topology.model.tensors)
    guard parameters.isFinite else {
      throw Safetensors.Malformed(path: file.path, reason: "not all of its numbers are finite")
    }
    return parameters
  }

  /// The largest distance between two of the servers' final models, divided by their mean norm; nil with fewer than two
  /// models.
  ///
  /// - Parameter maxElements: the number of elements in memory at a time, besides one whole checkpoint.
  func modelSpread(of servers: [NodeID], in topology: Topology, holding maxElements: Int = 1 << 24) -> Double? {
    let (step, tensors) = (topology.training.steps, topology.model.tensors)
    let models = servers.compactMap { server in
      (try? readTensors(of: server, step: step, in: topology).range(of: tensors)).map {
        (path: checkpoint(of: server, step: step), start: $0.lowerBound)
      }
    }
    guard models.count > 1 else { return nil }
    // Sums of squares: norms by model, distances by pair.
    var norms = [Double](repeating: 0, count: models.count)
    var distances = [[Double]](repeating: norms, count: models.count)
    let length = max(1, maxElements / models.count)
    for first in stride(from: 0, to: tensors.dimension, by: length) {
      let count = min(length, tensors.dimension - first)
      let parts = models.compactMap { model -> Vector? in
        guard let bytes = try? open(model.path).part(from: model.start + 4 * first, atMost: 4 * count),
          bytes.count == 4 * count
        else { return nil }
        return Vector(uninitialized: count) { _ = bytes.copyBytes(to: $0) }
      }
      guard parts.count == models.count else { return nil }
      for (left, part) in parts.enumerated() {
        norms[left] += part.norm * part.norm
        for right in 0..<left {
          let distance = part.distance(to: parts[right])
          distances[left][right] += distance * distance
        }
      }
    }
    let norm = norms.reduce(0) { $0 + $1.squareRoot() } / Double(models.count)
    let spread = (distances.joined().max() ?? 0).squareRoot() / norm
    // An untrusted checkpoint may contain anything, and JSON has no NaN.
    return norm > 0 && spread.isFinite ? spread : nil
  }

  /// Writes `parameters` of `topology`'s model as a safetensors file.
  ///
  /// Placeholders of frozen and local tensors come last. They become metadata, like the run's seed.
  public func export(_ parameters: Vector, of topology: Topology, to path: String) throws {
    let tensors = Array(topology.model.tensors.prefix { !$0.isPlaceholder })
    var notes = ["seed": "\(topology.seed)"]
    var start = tensors.dimension
    for tensor in topology.model.tensors.dropFirst(tensors.count) {
      notes[tensor.name] = "\(parameters.part(start..<start + tensor.count).elements)"
      start += tensor.count
    }
    try Safetensors.write(
      [Safetensors.TensorGroup(vector: parameters.part(0..<tensors.dimension), tensors: tensors)], notes: notes,
      to: path)
  }
}
