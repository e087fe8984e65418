import ByzNumerics
import ByzProtocol
import ByzSystem
import ByzText
import ByzTopology
import ByzWorkload
import Foundation

extension Topology {
  /// theta_0: the parameters in the file `initialModel`, or else the model's own.
  ///
  /// - Throws: errors of the user's program, and if the file cannot be read or belongs to another model.
  package func initialParameters() throws -> Vector {
    let own = try model.initialParameters(seed: seed)
    return try readingInitialModel { try parameters(in: $0, besides: own) } ?? own
  }

  /// Throws what `initialParameters` would. For a large model it holds no vector, and leaves placeholders to the nodes.
  package func checkInitialModel() throws {
    guard vectorBytes >= 64 << 20 else {
      _ = try initialParameters()
      return
    }
    _ = try readingInitialModel { file in
      for tensor in model.tensors where !tensor.isPlaceholder { try file.checkFinite(file.modelRange([tensor])) }
    }
  }

  /// The SHA-256 of the file `initialModel` in hexadecimal; nil if the topology names none.
  ///
  /// - Throws: unless it has this model's tensors. A partner must not learn the hash of any file that it names.
  package func initialModelHash() throws -> String? {
    _ = try readingInitialModel { file in
      try model.tensors.filter { !$0.isPlaceholder }.map { try file.modelRange([$0]) }
    }
    return try initialModel.map { try sha256(ofFileAt: $0).hexadecimal }
  }

  /// The result of `read` for the file `initialModel`; nil if the topology names none.
  private func readingInitialModel<Result>(_ read: (Safetensors.File) throws -> Result) throws -> Result? {
    guard let path = initialModel else { return nil }
    func failure(_ reason: String) -> Failure {
      Failure(description: "initial_model: \(reason); each server needs a file that byzsgd export wrote for this model")
    }
    do {
      let target = URL(filePath: path).resolvingSymlinksInPath().path
      let file = try Safetensors.File(UntrustedFile(target), atMost: NodeFile.checkpoint.limit(in: self), path: path)
      return try read(file)
    } catch let error as ReadFailure {
      throw failure("cannot read \(path): \(error)")
    } catch {
      throw failure("\(error)")
    }
  }

  /// The tensors in `file`. Placeholders come from `own`, since an exported file has them only as notes.
  func parameters(in file: Safetensors.File, besides own: Vector) throws -> Vector {
    let parameters = try Vector(uninitialized: own.count) { result in
      var start = 0
      for tensor in model.tensors {
        let range = start..<start + tensor.count
        start = range.upperBound
        if tensor.isPlaceholder {
          let here = own.part(range).elements
          try Self.check(here, asPlaceholder: tensor, in: file)
          _ = result[range].update(fromContentsOf: here)
        } else {
          try file.copy(file.modelRange([tensor]), to: UnsafeMutableBufferPointer(rebasing: result[range]))
        }
      }
    }
    guard parameters.isFinite else { throw file.notFinite }
    return parameters
  }

  private static func check(_ here: [Float], asPlaceholder tensor: ParameterShape, in file: Safetensors.File) throws {
    let noted = file.notes[tensor.name].flatMap { try? JSON.value([Float].self, in: Data($0.utf8)) }
    let there = try noted ?? file.range(of: [tensor]).map(file.vector)?.elements ?? here
    // The tolerance covers bfloat16.
    guard zip(here, there).allSatisfy({ abs($0 - $1) <= 1e-4 + 1e-2 * abs($0) }) else {
      throw Safetensors.Malformed(
        path: file.path, reason: "\(tensor.name) has other values in this program or with this seed")
    }
  }

  /// The initial model as a server's checkpoint of step 0, which needs no file; nil if `steps` contains 0, or the
  /// server would have deleted it by now.
  ///
  /// - Parameter steps: the steps of the saved checkpoints.
  package func initialCheckpoint(of node: NodeID, besides steps: some Collection<Int>) throws -> Checkpoint? {
    let kept = Checkpoint.kept(of: Set(steps).union([0]), savedEvery: settings.checkpointEvery)
    guard node.role == .server, kept.contains(0), !steps.contains(0) else { return nil }
    return Checkpoint(step: 0, model: try initialParameters())
  }
}
