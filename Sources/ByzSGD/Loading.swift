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
  /// The file may come from anyone. Its tensors and classes are compared with the model's, but not the name or the
  /// version. To learn whether a run's servers have signed it, use the command `verify`.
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
      let parameters = try file.parameters(of: topology)
      if self is any TrainableClassifier, file.names.classes.isEmpty {
        throw Failure(description: "\(path.sanitized) names no classes, so it is not a file of this classifier")
      }
      return parameters.elements
    } catch {
      throw TrainingError(description: error.inWords)
    }
  }
}
