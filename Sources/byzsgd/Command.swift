import ArgumentParser
import ByzFields
import ByzKeys
import ByzProcess
import ByzRecord
import ByzWorkload
import Foundation

protocol Command: ParsableCommand {
  /// Returns the exit status.
  func perform() throws -> Int32
}

extension Command {
  /// Performs the command, prints errors on standard error, and exits.
  func run() throws {
    let status: Int32
    do {
      let outcome = try perform()
      // A custom function that has failed returns only NaNs.
      if outcome == ExitStatus.completed, let failure = CustomFunctions.shared.failure { throw failure }
      status = outcome
    } catch {
      // Errors may quote an untrusted topology.
      let lines = error.inWords.split(separator: "\n", omittingEmptySubsequences: false).map {
        String($0).harmless(atMost: 4_000)
      }
      note("byzsgd: \(lines.joined(separator: "\n"))")
      let isWrongUsage = error is UsageFailure || error is RunDirectory.Failure || error is KeyFolder.Failure
      status = isWrongUsage ? ExitStatus.usage : ExitStatus.failed
    }
    throw ExitCode(status)
  }
}

extension Error {
  /// A message with file and reason, which Foundation's errors lack by default.
  var inWords: String {
    guard let error = self as? CocoaError, let path = error.filePath ?? error.url?.path else { return "\(self)" }
    let reason = (error.underlying as? POSIXError).map { String(cString: strerror($0.code.rawValue)) }
    return "\(path): \(reason ?? error.localizedDescription)"
  }
}

/// Wrong usage or an invalid topology. The exit status is 64.
struct UsageFailure: Error, CustomStringConvertible {
  let description: String
}

/// Throws a `UsageFailure` unless `isRight`.
func require(_ isRight: Bool, _ problem: @autoclosure () -> String) throws {
  if !isRight { throw UsageFailure(description: problem()) }
}

/// Throws a `UsageFailure` if `value` is nil.
func unwrap<Value>(_ value: Value?, _ problem: @autoclosure () -> String) throws -> Value {
  guard let value else { throw UsageFailure(description: problem()) }
  return value
}

/// Turns all errors of `body` into a `UsageFailure`, whose message begins with `file` if there is one.
func checkingUsage<Value>(of file: String? = nil, _ body: () throws -> Value) throws -> Value {
  do { return try body() } catch { throw UsageFailure(description: (file.map { "\($0): " } ?? "") + error.inWords) }
}

/// Prints `text` on standard output, and returns the exit status of success.
func finish(printing text: String) throws -> Int32 {
  try StandardOutput.write(Data(text.utf8))
  return ExitStatus.completed
}

func note(_ text: String) { try? FileHandle.standardError.write(contentsOf: Data("\(text)\n".utf8)) }
