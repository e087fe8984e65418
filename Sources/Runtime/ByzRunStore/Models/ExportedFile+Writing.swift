import ByzModels
import ByzNumerics
import ByzProtocol
import ByzPythonBridge
import ByzText
import ByzTopology
import Foundation

extension ExportedFile {
  /// Writes `parameters` of the model of `topology` atomically.
  ///
  /// - Parameters:
  ///   - additions: the path of a safetensors file with tensors to add, from the user's program.
  ///   - certificate: the servers' signatures of this model.
  package static func write(
    _ parameters: Vector, of topology: Topology, adding additions: String? = nil, certificate: Certificate? = nil,
    to path: String
  ) throws {
    let data = try additions.map { try Data(contentsOf: URL(filePath: $0), options: .alwaysMapped) } ?? Data()
    let header = try additions.map { try Safetensors.File(data, path: $0).header }
    let added = header?.tensors.values.sorted { $0.name < $1.name } ?? []
    try withGlobalModel(parameters, of: topology) { common, metadata in
      var metadata = metadata
      metadata[ExportMetadata.addedKey] = StrictJSON.texts(added.map(\.name.text)).written
      metadata[ExportMetadata.format.key] = ExportMetadata.format.value
      metadata[ExportMetadata.certificateKey] = certificate?.text
      try data.withUnsafeBytes { (bytes: UnsafeRawBufferPointer) in
        let others = added.map { $0.with(UnsafeRawBufferPointer(rebasing: bytes[$0.elements])) }
        try Safetensors.write(tensors: common + others, metadata: metadata, to: path)
      }
    }
  }

  /// Calls `body` with the tensors and the metadata that all sites with these `parameters` export.
  fileprivate static func withGlobalModel<Result>(
    _ parameters: Vector, of topology: Topology,
    _ body: ([Safetensors.Tensor<UnsafeRawBufferPointer>], [ExactText: String]) throws -> Result
  ) rethrows -> Result {
    let shapes = topology.model.tensors
    let all = Safetensors.TensorGroup(vector: parameters, tensors: shapes).contents
    let common = zip(all, shapes).filter { !$1.isPlaceholder }.map(\.0)
    let names = topology.model.names
    var metadata: [ExactText: String] = [
      ExportMetadata.versionKey: ExportMetadata.version, "seed": "\(topology.seed)",
      "common": StrictJSON.texts(common.map(\.name).sorted().map(\.text)).written,
      "columns": StrictJSON.list(names.columns.map(StrictJSON.texts)).written,
      "classes": StrictJSON.texts(names.classes).written,
    ]
    for (tensor, range) in shapes.withRanges where tensor.isPlaceholder {
      metadata[ExactText(tensor.name)] = "\(parameters.part(range).elements)"
    }
    return try withExtendedLifetime(parameters) { try body(common, metadata) }
  }
}

extension Topology {
  /// The model hash that an export of `parameters` has, in hexadecimal, whichever node or site they come from.
  package func hash(ofModel parameters: Vector) -> String { exportedHash(of: parameters).bytes.hexadecimal }

  /// The same hash, as servers sign it.
  package func exportedHash(of parameters: Vector) -> Statement.Hash {
    ExportedFile.withGlobalModel(parameters.decoded, of: self) { tensors, metadata in
      ExportedFile.hash(of: tensors, metadata: metadata) { $1.append($0) }
    }
  }
}
