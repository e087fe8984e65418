import ByzModels
import ByzNumerics
import ByzProtocol
import ByzPythonBridge
import ByzSystem
import ByzText
import ByzTopology
import Foundation

/// A file that `byzsgd export` has written, or that an attacker presents as one.
package struct ExportedFile {
  let file: Safetensors.File
  let metadata: ExportMetadata

  package static let maxHeaderBytes = Safetensors.maxHeaderBytes

  /// - Throws: the reason why `path` is not a valid exported file.
  package init(path: String) throws {
    let opened: UntrustedFile
    do { opened = try UntrustedFile(URL(filePath: path).resolvingSymlinksInPath().path) } catch {
      throw Failure(description: "cannot read \(path): \(error)")
    }
    try self.init(Safetensors.File(opened, atMost: .max, path: path))
  }

  init(_ file: Safetensors.File) throws {
    self.file = file
    do { metadata = try ExportMetadata(file.header) } catch { throw file.malformed("\(error)") }
    for tensor in file.header.tensors.values {
      if metadata.common.contains(tensor.name) {
        guard tensor.type == .float32 else { throw file.malformed("its common tensor \(tensor.name) is not F32") }
        try file.checkFinite(tensor.elements)
      } else if tensor.type == .bool {
        try file.readPieces(of: tensor.elements) { bytes in
          if bytes.contains(where: { $0 > 1 }) { throw file.malformed("it has a bool that is neither 0 nor 1") }
        }
      }
    }
  }

  /// The seed of the run, from which frozen layers may follow.
  package var seed: UInt64 { metadata.seed }

  /// The columns and classes, as far as the run knew them. They are untrusted text.
  package var names: DataNames { metadata.names }

  /// Whether the run had local tensors that no site has added.
  package var lacksLocalTensors: Bool { !metadata.local.isSubset(of: metadata.added) }

  /// The model of `topology` with the numbers of this file, which must be its `initialModel` if it has frozen tensors.
  ///
  /// - Throws: errors of the user's program, and if the file belongs to another model.
  package func parameters(of topology: Topology) throws -> Vector {
    try checkFit(to: topology.model)
    // The program has compared its frozen tensors with the file, or has taken them from it.
    let own = try topology.model.initialParameters(seed: topology.seed)
    let parameters = try Vector(uninitialized: own.count) { result in
      for (tensor, range) in topology.model.tensors.withRanges {
        if tensor.isPlaceholder {
          _ = result[range].update(fromContentsOf: own.part(range).elements)
        } else {
          try file.copy(file.modelRange([tensor]), to: UnsafeMutableBufferPointer(rebasing: result[range]))
        }
      }
    }
    guard parameters.isFinite else { throw file.notFinite }
    return parameters
  }

  /// Checks that the file has all that `model` trains, no layer that it would drop, and the same columns and classes.
  func checkFit(to model: any Workload) throws {
    for tensor in model.tensors where !tensor.isPlaceholder {
      let name = ExactText(tensor.name)
      if !metadata.added.contains(name), metadata.frozen[name] != nil || metadata.local.contains(name) {
        let option = metadata.local.contains(name) ? " --local" : ""
        throw file.malformed("it lacks \(name); write it again with \(executableName) export RUN FILE PROGRAM\(option)")
      }
      _ = try file.modelRange([tensor])
    }
    let known = model.tensors.map { ExactText($0.name) }.map { $0.after("frozen:") ?? $0.after("local:") ?? $0 }
    if let name = metadata.common.union(metadata.frozen.keys).subtracting(known).min() {
      throw file.malformed("it has a tensor \(name), which the model lacks")
    }
    if let difference = model.names.difference(fromFile: names) { throw file.malformed(difference) }
  }

  /// Checks that a measurement of `parameters(of:)` also holds for a user who loads the whole file into this model.
  ///
  /// - Throws: for example if the two names of a tied tensor have different numbers.
  package func checkAllTensors(in topology: Topology) throws {
    guard let name = metadata.added.min() else { return }
    guard let program = topology.model.python else {
      throw file.malformed("it has a tensor \(name), which the model lacks")
    }
    try program.check(file: RunDirectory.absolute(file.path), seed: topology.seed)
  }
}

extension Topology {
  /// Checks that the program has the frozen tensors with which `parameters` were trained, as far as samples tell.
  ///
  /// - Throws: errors of the user's program, and the name of a tensor that differs.
  package func checkFrozenTensors(of parameters: Vector) throws {
    guard model.hasPlaceholders else { return }
    let own = try model.initialParameters(seed: seed)
    for (tensor, range) in model.tensors.withRanges {
      guard let name = ExactText(tensor.name).after("frozen:") else { continue }
      let pairs = zip(own.part(range).elements, parameters.part(range).elements)
      // The tolerance covers bfloat16.
      if pairs.allSatisfy({ abs($0 - $1) <= 1e-4 + 1e-2 * abs($0) }) { continue }
      throw Failure(
        description: "the frozen tensor \(name) has other values here than in the run; use the same program, "
          + "version of PyTorch and \(initialModel == nil ? "pretrained weights" : "initial_model") as its workers")
    }
  }
}

extension Workload {
  /// Whether the model has frozen or local tensors, which only its program holds.
  package var hasPlaceholders: Bool { tensors.contains(where: \.isPlaceholder) }
}

extension [ParameterShape] {
  /// Each tensor with the positions of its elements in a vector.
  package var withRanges: [(tensor: ParameterShape, range: Range<Int>)] {
    var end = 0
    return map { tensor in
      end += tensor.count
      return (tensor, end - tensor.count..<end)
    }
  }
}
