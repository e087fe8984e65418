import ArgumentParser
import ByzLaunch
import ByzSystem
import ByzText
import Foundation

/// The options of `launch --over slurm` that apply to a sweep.
struct JobArrayOptions: ParsableArguments {
  @Option(help: ArgumentHelp("Make the runs in a job array. The hosts must share all files.", valueName: "slurm"))
  var over: String?

  @Option(name: .customLong("hosts"), help: "The number of tasks of the array, each of which runs on one host.")
  var taskCount: Int?

  @Option(
    parsing: .unconditional,
    help: ArgumentHelp("Options for sbatch, such as '--cpus-per-task=16 --time=2:00:00'.", valueName: "options"))
  var slurm: String?

  @Flag(help: "Print a script for sbatch, and start nothing.")
  var script = false

  /// The index of this process in the array.
  @Option(help: .private)
  var task: Int?

  func check() throws {
    guard let over else {
      let isUnused = taskCount == nil && slurm == nil && !script && task == nil
      return try require(isUnused, "--hosts, --slurm and --script are only for sweeps with --over slurm")
    }
    try require(over == "slurm", "--over \(over.sanitized): a sweep runs only here or over slurm")
    let count = try unwrap(taskCount, "pass the number of tasks of the job array with --hosts")
    try require(count >= 1, "--hosts must be at least 1")
    try require(slurm?.contains("--array") != true, "--slurm: omit --array, since --hosts sets the number of tasks")
    try require(0..<count ~= task ?? 0, "the array has more tasks than --hosts \(count); do not pass --array to sbatch")
  }

  /// The script whose tasks repeat this command, and write to the directory `logs`; nil for a local sweep.
  func batchScript(loggingTo logs: String) throws -> String? {
    guard let taskCount else { return nil }
    try require(!(logs + (slurm ?? "")).contains(where: \.isNewline), "--slurm and --directory must be one line each")
    try FileManager.default.createDirectory(atPath: logs, withIntermediateDirectories: true)
    let output = logs.replacing("%", with: "%%") + "/%A_%a.log"
    let arguments = programArguments.dropFirst(2).map(\.shellQuoted).joined(separator: " ")
    return Allocation.script(
      options: [
        "--job-name=sweep", "--nodes=1", "--array=0-\(taskCount - 1)", "--output=\(output.shellQuoted)", slurm,
      ],
      command: """
        cd \(FileManager.default.currentDirectoryPath.shellQuoted) || exit
        exec \(try runningProgram().shellQuoted) sweep --task "$SLURM_ARRAY_TASK_ID" \(arguments)
        """)
  }
}
