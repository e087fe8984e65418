import ByzNumerics
import ByzProtocol
import ByzSystem
import ByzTopology
import ByzWorkload
import Foundation

extension Topology {
  /// theta_0: the parameters in the file `initialModel`, or else the model's own.
  ///
  /// - Throws: errors of the user's program, and if the file cannot be read or belongs to another model.
  package func initialParameters() throws -> Vector {
    let own = try model.initialParameters(seed: seed)
    guard let path = initialModel else { return own }
    func failure(_ reason: String) -> Failure {
      Failure(description: "initial_model: \(reason); each server needs a file that byzsgd export wrote for this model")
    }
    do {
      let target = URL(filePath: path).resolvingSymlinksInPath().path
      let data = try UntrustedFile(target).read(atMost: NodeFile.checkpoint.limit(in: self))
      return try parameters(in: Safetensors.File(data, path: path), besides: own)
    } catch let error as ReadFailure {
      throw failure("cannot read \(path): \(error)")
    } catch {
      throw failure("\(error)")
    }
  }

  /// The tensors in `file`. Placeholders come from `own`, since an exported file has them only as notes.
  private func parameters(in file: Safetensors.File, besides own: Vector) throws -> Vector {
    var elements: [Float] = []
    elements.reserveCapacity(own.count)
    for tensor in model.tensors {
      guard tensor.isPlaceholder else {
        elements += try file.model([tensor]).elements
        continue
      }
      let here = own.part(elements.count..<elements.count + tensor.count).elements
      let noted = file.notes[tensor.name].flatMap { try? JSON.value([Float].self, in: Data($0.utf8)) }
      let there = try noted ?? file.vector([tensor])?.elements ?? here
      // The tolerance covers bfloat16.
      guard zip(here, there).allSatisfy({ abs($0 - $1) <= 1e-4 + 1e-2 * abs($0) }) else {
        throw Safetensors.Malformed(
          path: file.path, reason: "\(tensor.name) has other values in this program or with this seed")
      }
      elements += here
    }
    let parameters = Vector(elements)
    guard parameters.isFinite else {
      throw Safetensors.Malformed(path: file.path, reason: "not all of its numbers are finite")
    }
    return parameters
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
