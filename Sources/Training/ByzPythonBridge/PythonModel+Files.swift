import ByzNumerics
import ByzText

/// What only the program can do with a trained model. All paths are absolute, and `seed` is that of the run.
extension PythonModel {
  /// Saves the model `parameters` in the directory `path`, in the format of the model's library. A sandbox lets the
  /// program write the directory above it.
  ///
  /// - Parameter local: as for `writeAdditions`.
  /// - Throws: an error in the program, or the reason why it cannot save the model.
  package func save(_ parameters: Vector, seed: UInt64, local: (state: String, step: Int)?, to path: String) throws {
    program.place(output: Confinement.current?.sandbox == nil ? nil : parentDirectory(of: path), state: local?.state)
    defer { release() }
    let request = PythonRequest(task: .save, step: local?.step, state: local?.state, path: path)
    try order(request, seed: seed, at: parameters)
  }

  /// Writes a safetensors file with what a module needs beside `parameters`: its frozen tensors, and tied ones under
  /// their further names. A sandbox lets the program write the whole directory of `path`.
  ///
  /// - Parameter local: to add local tensors, too: the directory of a worker's state, and the step of `parameters`.
  /// - Throws: an error in the program, or the reason why it lacks these tensors.
  package func writeAdditions(
    for parameters: Vector, seed: UInt64, local: (state: String, step: Int)?, to path: String
  ) throws {
    program.place(output: parentDirectory(of: path), state: local?.state)
    defer { release() }
    try order(PythonRequest(task: .add, step: local?.step, state: local?.state, path: path), seed: seed, at: parameters)
  }

  /// - Throws: an error in the program, or the reason why `byzsgd.load` would refuse this exported file for its module.
  package func check(file path: String, seed: UInt64) throws {
    try order(PythonRequest(task: .check, path: path), seed: seed, at: nil)
  }

  private func order(_ request: PythonRequest, seed: UInt64, at parameters: Vector?) throws {
    let _: (answer: PythonAcknowledgement, vector: Vector) = try perform(request, seed: seed, at: parameters)
  }
}
