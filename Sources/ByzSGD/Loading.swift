import ByzAggregation
import ByzModels
import ByzProtocol
import ByzRunStore
import ByzSystem
import ByzText
import ByzTopology

extension TrainableModel {
  /// Loads this model's parameters from a file that the command `export` has written.
  ///
  /// ```swift
  /// let parameters = try model.parameters(inExportedFile: "model.safetensors")
  /// ```
  ///
  /// The file may come from anyone. It does not record the model's name or version, so only its tensors and classes
  /// are compared. To learn whether a run's servers have signed it, use the command `verify`.
  ///
  /// - Returns: The elements of all tensors, in their order. They are finite.
  /// - Throws: ``TrainingError`` if the file cannot be read, is damaged, or has other tensors or classes.
  public func parameters(inExportedFile path: String) throws(TrainingError) -> [Float] {
    do {
      try SwiftModel.validate(self)
      let file = try ExportedFile(path: path)
      let topology = Topology(
        name: name, seed: file.seed, model: SwiftModel(of: self), training: TrainingParameters(),
        quorums: Quorums(servers: (1, 0), workers: (1, 0)), rule: Average())
      return try file.parameters(of: topology).elements
    } catch {
      throw TrainingError(description: error.inWords)
    }
  }
}
