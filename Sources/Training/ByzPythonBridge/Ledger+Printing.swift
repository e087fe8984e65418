import ByzModels
import ByzSystem
import Foundation

extension Ledger {
  /// Prints on standard output what `ledgers` have spent, and on what.
  ///
  /// - Returns: false if Python has printed an error instead.
  package static func print(_ ledgers: [Ledger]) throws -> Bool {
    let command = [PythonProcess.interpreter, try PythonPackage.own().path, "--ledgers"] + ledgers.map(\.path)
    let process = try ChildProcess(
      "\(PythonProcess.interpreter), the Python with the accountant", command,
      output: STDOUT_FILENO, errorOutput: STDERR_FILENO, environment: PythonProcess.withoutOwnLibraries())
    while process.isRunning { process.wait(atMostMilliseconds: 60_000) }
    return process.exitReason == .exited(0)
  }
}
