import ByzSystem
import Foundation

/// The absolute paths of Python, and of the files and directories that it needs.
package struct PythonInstallation: Decodable {
  package let executable: String
  /// Those of `paths` that lead to the interpreter.
  package let links: [String]
  package let paths: [String]

  private static let timeoutMilliseconds = 60_000

  /// Asks the Python that runs programs here.
  package init() throws {
    let python = PythonProcess.interpreter
    let command = ["env", python, try PythonPackage.own().path + "/_node/installation.py"]
    let environment = PythonProcess.withoutOwnLibraries().filter { $0.key != "PYTHONPATH" }
    let result = try ChildProcess.run(command, environment: environment, timeout: Self.timeoutMilliseconds)
    if let reason = result.exitReason, reason != .exited(0) {
      throw Failure(description: reason == .exited(127) ? "cannot start \(python)" : "\(python) \(reason)")
    }
    // Site-specific modules may print before the answer.
    self = try PythonProcess.answer(in: Data((result.output.split(separator: "\n").last ?? "").utf8), of: python)
  }

  /// Whether `python` exists, and has what the package `byzsgd` needs.
  package static func isSufficient(_ python: String) -> Bool {
    // An empty entry would let Python import from the working directory.
    let script = """
      import sys
      sys.path = [entry for entry in sys.path if entry]
      from importlib.util import find_spec
      sys.exit(sys.version_info < (3, 9) or not find_spec("numpy"))
      """
    let environment = PythonProcess.withoutOwnLibraries()
    let result = try? ChildProcess.run([python, "-c", script], environment: environment, timeout: timeoutMilliseconds)
    return result?.exitReason == .exited(0)
  }
}
