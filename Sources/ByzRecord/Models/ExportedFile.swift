import ByzNumerics
import ByzProtocol
import ByzSystem
import ByzText
import ByzTopology
import Foundation

/// A file that `byzsgd export` has written, perhaps at another site.
package struct ExportedFile {
  let file: Safetensors.File

  /// - Throws: unless `path` is a whole safetensors file of at most `limit` bytes.
  package init(path: String, atMost limit: Int = .max) throws {
    do {
      let target = URL(filePath: path).resolvingSymlinksInPath().path
      file = try Safetensors.File(UntrustedFile(target), atMost: limit, path: path)
    } catch let error as ReadFailure {
      throw Failure(description: "cannot read \(path): \(error)")
    }
  }

  /// The seed of the run, from which frozen layers may follow; nil if the file does not say.
  package var seed: UInt64? { file.notes["seed"].flatMap { UInt64($0) } }

  /// - Throws: errors of the user's program, and unless the file has finite parameters of the model of `topology`.
  package func parameters(of topology: Topology) throws -> Vector {
    try parameters(of: topology.model.tensors, besides: topology.model.initialParameters(seed: topology.seed))
  }

  /// These tensors of the file. Placeholders come from `own`, since an exported file has them only as notes.
  func parameters(of tensors: [ParameterShape], besides own: Vector) throws -> Vector {
    let parameters = try Vector(uninitialized: own.count) { result in
      var start = 0
      for tensor in tensors {
        let range = start..<start + tensor.count
        start = range.upperBound
        if tensor.isPlaceholder {
          let here = own.part(range).elements
          try check(here, asPlaceholder: tensor)
          _ = result[range].update(fromContentsOf: here)
        } else {
          try file.copy(file.modelRange([tensor]), to: UnsafeMutableBufferPointer(rebasing: result[range]))
        }
      }
    }
    guard parameters.isFinite else { throw file.notFinite }
    return parameters
  }

  private func check(_ here: [Float], asPlaceholder tensor: ParameterShape) throws {
    let noted = file.notes[tensor.name].flatMap { try? JSON.value([Float].self, in: Data($0.utf8)) }
    let there = try noted ?? file.range(of: [tensor]).map(file.vector)?.elements ?? here
    // The tolerance covers bfloat16.
    guard zip(here, there).allSatisfy({ abs($0 - $1) <= 1e-4 + 1e-2 * abs($0) }) else {
      throw Safetensors.Malformed(
        path: file.path, reason: "\(tensor.name) has other values in this program or with this seed")
    }
  }
}

extension Topology {
  /// The BLAKE2b-256 hash of the numbers that an export of `parameters` has, in hexadecimal. It covers neither names
  /// nor notes, so equal models have the same hash, whichever node or file they come from.
  package func hash(ofModel parameters: Vector) -> String {
    parameters.part(0..<Array(model.tensors.prefix { !$0.isPlaceholder }).dimension).hash.hexadecimal
  }
}
