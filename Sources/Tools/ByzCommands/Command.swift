import ArgumentParser
import ByzCrypto
import ByzProtocol
import ByzPythonBridge
import ByzRunStore
import ByzSystem
import ByzText
import ByzTopology
import Foundation

package protocol Command: ParsableCommand {
  /// Returns the exit status.
  func perform() throws -> Int32

  /// The exit status if `perform` throws `error`.
  func exitStatus(after error: any Error) -> Int32
}

extension Command {
  package func exitStatus(after error: any Error) -> Int32 {
    let isWrongUsage = error is UsageFailure || error is RunDirectoryFailure || error is KeyFailure
    return isWrongUsage ? ExitStatus.usage : ExitStatus.failed
  }

  /// Performs the command, prints errors on standard error, and exits.
  package func run() throws {
    StandardOutput.divertPrinting()
    let status: Int32
    do {
      let outcome = try perform()
      // A custom function that has failed returns only NaNs.
      if outcome == ExitStatus.completed, let failure = CustomFunctions.shared.failure { throw failure }
      status = outcome
    } catch {
      // Errors may quote an untrusted topology.
      let lines = error.inWords.split(separator: "\n", omittingEmptySubsequences: false).map {
        String($0).sanitized(atMost: 4_000)
      }
      let message = lines.joined(separator: "\n")
      if !ResultFile.write(.error, message) { note("\(executableName): \(message)") }
      status = exitStatus(after: error)
    }
    throw ExitCode(status)
  }
}

extension ParsableCommand {
  /// Prepares the process, and runs the subcommand that its arguments name.
  package static func runProgram() {
    StandardOutput.reserveStandardDescriptors()
    raiseDescriptorLimit()
    // Read before any child process starts.
    _ = ResultFile.path
    do {
      try check(ChunkHasher.variable, among: ChunkHasher.available.map(\.rawValue))
      try check(LaunchSettings.reproducibleVariable, among: ["1", "0"])
      try check("BYZSGD_INSTRUCTIONS", among: ["portable"])
      var command = try parseAsRoot(Array(programArguments.dropFirst()))
      try command.run()
    } catch {
      let isWrongUsage = !(error is ExitCode) && exitCode(for: error) == .validationFailure
      if isWrongUsage, ResultFile.write(.error, message(for: error)) { exit(withError: ExitCode.validationFailure) }
      exit(withError: error)
    }
  }

  /// Refuses a value of the environment variable `name` that its reader would ignore.
  private static func check(_ name: String, among known: @autoclosure () -> [String]) throws {
    let value = ProcessInfo.processInfo.environment[name, default: ""]
    if value.isEmpty || known().contains(value) { return }
    throw ValidationError("\(name) is '\(value.shown())'; here it must be \(known().joined(separator: " or "))")
  }
}
