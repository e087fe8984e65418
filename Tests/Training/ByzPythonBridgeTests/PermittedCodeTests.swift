import ByzAggregation
import ByzNumerics
import ByzText
import Foundation
import TestSupport
import Testing

@testable import ByzPrograms
@testable import ByzPythonBridge

/// Python gets no file that was not permitted, whoever asks for it.
@Suite(.needsNumPy) struct PermittedCodeTests {
  private let temporary = TemporaryDirectory()
  private var path: String { temporary["program.py"] }
  private var hasRun: Bool { FileManager.default.fileExists(atPath: "\(path).ran") }

  init() throws {
    try "open('\(path).ran', 'w')\ndef first(vectors): return vectors[0]\n"
      .write(toFile: path, atomically: true, encoding: .utf8)
  }

  @Test func aProgramIsRefused() {
    let error = #expect(throws: PythonError.self) { try PythonProgram(.file(self.path)).describe(seed: 1) }
    #expect(error?.problem.contains("--code") == true && !hasRun)
  }

  @Test func aFunctionIsRefusedUntilItsFileIsPermitted() throws {
    let function = try #require(CustomFunction(Specification(name: "python:\(path):first")))
    let functions = CustomFunctions()
    let facts = CustomFunction.Facts(n: 1, f: 0, seed: 0)
    #expect(functions.problem(with: [function])?.contains("--code") == true)
    #expect(!functions.call(function, of: [Vector([1])], knowing: facts).isFinite)
    #expect(functions.failure != nil && !hasRun)
    PermittedCode.add([path])
    #expect(CustomFunctions().call(function, of: [Vector([1])], knowing: facts) == Vector([1]) && hasRun)
  }
}
