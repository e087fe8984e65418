import ByzSystem
import ByzText
import Foundation

extension ExportCommand {
  var writesFile: Bool { file.fileExtension == "safetensors" }

  /// Refuses a name that promises another format. Such a file would mislead its readers, or replace a user's data.
  func checkDestination() throws {
    try require(
      !local || program != nil, "--local needs the program: \(executableName) export RUN FILE PROGRAM --local")
    if writesFile { return }
    try require(program != nil, refusal)
    try require(
      access(file, F_OK) == 0 ? isDirectory(file) : conversion == nil,
      "\(file): with a program, export writes a directory, or a file whose name ends in .safetensors")
  }

  private var refusal: String {
    let stem = file.fileExtension.isEmpty ? "model" : String(file.dropLast(file.fileExtension.count + 1))
    let exported = "\(stem).safetensors"
    let values = [("--node", choice.node), ("--site", choice.site), ("--topology", choice.topologyPath)]
    let options = (choice.best ? ["--best"] : []) + values.flatMap { name, value in value.map { [name, $0] } ?? [] }
    let arguments = ([run.run, exported] + options).map(\.shellQuoted).joined(separator: " ")
    let advice = """
      \(file): export writes only safetensors, so the name must end in .safetensors:
        \(executableName) export \(arguments)
      """
    guard let conversion else { return advice }
    return """
      \(advice)
      Then convert it in Python, where model is your module or the function that returns it:
        import byzsgd, numpy, torch
        trained = byzsgd.load(model, \(exported.debugDescription))
        \(conversion)
      """
  }

  /// The line of Python that writes the module `trained` to `file`; nil if its extension is no format of models.
  private var conversion: String? {
    let path = file.debugDescription
    return switch file.fileExtension {
    case "pt", "pth", "bin": "torch.save(trained.state_dict(), \(path))"
    case "npz": "numpy.savez(\(path), **trained.state_dict())"
    case "onnx": "torch.onnx.export(trained, (inputs,), \(path))  # inputs: one batch"
    default: nil
    }
  }
}
