import ByzAggregation
import ByzNumerics
import ByzProtocol
import ByzSystem
import ByzText
import ByzTopology
import Foundation

/// The coordinate-wise median of servers' models of one step, since no single server is trusted.
package struct MedianModel {
  package let parameters: Vector
  package let step: Int
  /// The nodes whose models were used: servers, or one node that has the certified model.
  package let servers: [NodeID]
  /// What is wrong with files of this step and later ones.
  package var problems: [String] = []
}

extension Topology {
  /// 2 f + 1: the fewest servers that can outvote the Byzantine ones.
  package var modelsNeeded: Int { 2 * quorums.servers.byzantine + 1 }
}

extension RunDirectory {
  /// By step: the servers that have a model, and the kind of its file.
  typealias ModelFiles = [Int: [(server: NodeID, file: NodeFile)]]

  /// The step of the run's model: the newest one of which this directory has usable checkpoints of 2 f + 1 servers.
  /// Nil if there is none.
  ///
  /// It reads and checks the files, which takes as long as an export.
  package func newestModelStep(in topology: Topology) -> Int? {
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
      try? OwnedDescriptor.appending(to: rejection(of: server)).write(contentsOf: Data("\(error)".prefix(1_000).utf8))
      return false
    }
  }

  private func rejection(of server: NodeID) -> String { "\(nodeDirectory(of: server))/rejected.txt" }

  /// The median of the models of `newestModelStep(in:)`. The run may have a later one; see `lastModel(in:)`.
  ///
  /// - Throws: if no step has enough models to outvote the Byzantine servers.
  package func medianModel(in topology: Topology) throws -> MedianModel {
    let files = modelFiles([.checkpoint], in: topology)
    let every = topology.settings.checkpointEvery
    let lostStep = files.isEmpty ? savedStep(in: topology) : 0
    let lack =
      if lostStep > 0 {
        "\(path) has reached step \(lostStep), but its checkpoints are missing; a sweep keeps them only with --keep"
      } else if files.isEmpty {
        "\(path) has no model yet: servers save one \(every > 0 ? "after step \(every)" : "at the end") "
          + "(checkpoint.every: \(every)), and when they are stopped"
      } else {
        "\(path): no step has models of \(topology.modelsNeeded) servers, the fewest that can outvote "
          + "\(topology.quorums.servers.byzantine) Byzantine"
      }
    var problems: [String] = []
    for step in files.keys.sorted(by: >) {
      guard var model = medianModel(of: step, files, in: topology, problems: &problems) else { continue }
      model.problems = problems
      return model
    }
    problems.insert(lack, at: 0)
    for server in topology.quorums.serverIDs {
      guard let reason = read(rejection(of: server), atMost: 1 << 16) else { continue }
      problems.append(
        "a file of \(server) was rejected: \(String(decoding: reason, as: UTF8.self).sanitized(atMost: 1_000))")
    }
    if lostStep == 0, files.keys.allSatisfy({ $0 == 0 }), !topology.quorums.serverIDs.contains(where: hasCompletedStep)
    {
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
  /// - Parameters:
  ///   - problems: gets what is wrong with files.
  ///   - acceptsConfirmed: whether fewer than 2 f + 1 files are enough if they confirm their median.
  func medianModel(
    of step: Int, _ files: ModelFiles, in topology: Topology, problems: inout [String], acceptsConfirmed: Bool = false
  ) -> MedianModel? {
    let byzantine = topology.quorums.servers.byzantine
    let needed = acceptsConfirmed ? byzantine + 1 : topology.modelsNeeded
    guard let files = files[step], files.count >= needed else { return nil }
    var models: [(server: NodeID, stored: StoredModel)] = []
    for (server, file) in files {
      do {
        models.append((server, try model(at: path(of: file, server, step: step), file, in: topology)))
      } catch {
        problems.append("\(error)")
      }
    }
    while models.count >= needed {
      var reading = 0
      var isConfirmed = true
      do {
        let parameters = try Vector(uninitialized: topology.model.dimension) { result in
          for piece in Self.pieces(of: result.count, length: Self.maxElements / models.count) {
            let parts = try models.indices.map { index in
              reading = index
              return try models[index].stored.part(piece)
            }
            if models.count < topology.modelsNeeded, isConfirmed {
              let sent = zip(models, parts).map { (sender: $0.server, vector: $1) }
              isConfirmed = sent.confirmMedian(tolerating: byzantine)
            }
            coordinatewiseMedian(of: parts).withUnsafeBufferPointer { _ = result[piece].update(fromContentsOf: $0) }
          }
        }
        return isConfirmed ? MedianModel(parameters: parameters, step: step, servers: models.map(\.server)) : nil
      } catch {
        // The file has changed since it was checked.
        problems.append("\(error)")
        models.remove(at: reading)
      }
    }
    return nil
  }

  /// A model in a file. Only parts of it are in memory at a time.
  private struct StoredModel {
    let file: Safetensors.File
    let range: Range<Int>

    /// - Throws: unless the `elements` can be read, and are finite.
    func part(_ elements: Range<Int>) throws -> Vector {
      let start = range.lowerBound + 4 * elements.lowerBound
      let part = try file.vector(at: start..<start + 4 * elements.count)
      guard part.isFinite else { throw file.notFinite }
      return part
    }
  }

  /// The number of elements of all models that are in memory at a time.
  static let maxElements = 1 << 22

  private static func pieces(of count: Int, length: Int) -> [Range<Int>] {
    stride(from: 0, to: count, by: max(1, length)).map { $0..<min($0 + max(1, length), count) }
  }

  /// - Throws: unless the file is whole, and has finite parameters of the run's model.
  private func model(at path: String, _ kind: NodeFile, in topology: Topology) throws -> StoredModel {
    let model = try storedModel(at: path, kind, in: topology)
    try model.file.checkFinite(model.range)
    return model
  }

  /// The parameters in one file of `node`.
  ///
  /// - Throws: unless the file is whole, and has finite parameters of the run's model.
  func parameters(in kind: NodeFile, of node: NodeID, step: Int, in topology: Topology) throws -> Vector {
    try storedModel(at: path(of: kind, node, step: step), kind, in: topology).part(0..<topology.model.dimension)
  }

  private func storedModel(at path: String, _ kind: NodeFile, in topology: Topology) throws -> StoredModel {
    let file = try Safetensors.File(openTensors(at: path), atMost: kind.limit(in: topology), path: path)
    return StoredModel(file: file, range: try file.modelRange(topology.model.tensors))
  }

  /// The largest distance between two of the servers' final models, divided by their mean norm; nil with fewer than two
  /// models.
  ///
  /// - Parameter maxElements: the number of elements in memory at a time.
  package func modelSpread(of servers: [NodeID], in topology: Topology, holding maxElements: Int = maxElements)
    -> Double?
  {
    let models = servers.compactMap { server in
      try? storedModel(at: checkpoint(of: server, step: topology.training.steps), .checkpoint, in: topology)
    }
    guard models.count > 1 else { return nil }
    // Sums of squares: norms by model, distances by pair.
    var norms = [Double](repeating: 0, count: models.count)
    var distances = [[Double]](repeating: norms, count: models.count)
    for piece in Self.pieces(of: topology.model.dimension, length: maxElements / models.count) {
      let parts = models.compactMap { try? $0.part(piece) }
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
}
