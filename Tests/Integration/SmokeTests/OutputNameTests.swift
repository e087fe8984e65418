import Foundation
import TestSupport
import Testing

@testable import CommandSupport

/// No command writes one format under the name of another. Names are checked before a run is read.
@Suite struct OutputNameTests {
  @Test(arguments: [
    ("export run FILE", "must end in .safetensors"), ("export run FILE model.py", "writes a directory"),
    ("report run --output FILE", "pass --format csv"), ("report run --format json --output FILE", "end in .json"),
    ("init --host alpha --servers 1 --output FILE", "must end in .yaml"),
  ])
  func dataAreNotReplaced(command: String, advice: String) throws {
    let directory = TemporaryDirectory()
    let file = try directory.write("1,2", to: "copy.csv")
    let result = try Running(command.split(separator: " ").map { $0 == "FILE" ? file : String($0) }).wait()
    #expect(result.status == 64)
    #expect(result.errors.contains(advice))
    #expect(try String(contentsOfFile: file, encoding: .utf8) == "1,2")
  }

  @Test(arguments: [("pt", "torch.save"), ("PTH", "torch.save"), ("npz", "numpy.savez"), ("onnx", "torch.onnx")])
  func exportShowsHowToConvert(suffix: String, function: String) throws {
    let result = try Program.run("export", "run", "v1.2.\(suffix)", "--best")
    #expect(result.status == 64)
    #expect(result.errors.contains("byzsgd export run v1.2.safetensors --best\n"))
    #expect(result.errors.contains(function))
  }
}
