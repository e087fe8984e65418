import ByzSystem
import ByzText
import Foundation

/// A job array of Slurm, whose tasks share the runs of a sweep.
///
/// Tasks need no locks, which shared file systems may lack. Each has a fixed share of the runs, skips the finished
/// ones, and publishes a result by renaming its directory. So a task can be killed or repeated at any time.
struct JobArray {
  let id: String
  /// The option that names the job's cluster, if `sbatch` has named one.
  private let cluster: [String]

  /// How often Slurm's controller, which serves the whole cluster, is asked for the job.
  static let pollSeconds = 10
  private static let timeoutMilliseconds = 60_000

  /// - Throws: the error of `sbatch`.
  init(submitting scriptPath: String) throws {
    let result = try ChildProcess.run(["sbatch", "--parsable", scriptPath], timeout: Self.timeoutMilliseconds)
    let fields = result.output.split(separator: "\n").last?.split(separator: ";") ?? []
    id = String(fields.first ?? "")
    cluster = fields.dropFirst().map { "--clusters=\($0)" }
    guard result.exitReason == .exited(0), Int(id) != nil else {
      throw Failure(description: "sbatch did not submit \(scriptPath): \(result.errors.sanitized)")
    }
  }

  /// Whether no task waits or runs. False while the controller does not answer.
  func hasEnded() throws -> Bool {
    let command = ["squeue", "--all", "--noheader", "--user=\(getuid())", "--format=%F"]
    // These variables are filters, which could hide the job.
    let environment = ProcessInfo.processInfo.environment.filter { !$0.key.hasPrefix("SQUEUE_") }
    let result = try ChildProcess.run(command + cluster, environment: environment, timeout: Self.timeoutMilliseconds)
    return result.exitReason == .exited(0) && !result.output.split(whereSeparator: \.isWhitespace).contains(id[...])
  }

  func cancel() { _ = try? ChildProcess.run(["scancel"] + cluster + [id], timeout: Self.timeoutMilliseconds) }
}
