import Foundation
import TestSupport
import Testing

@testable import CommandSupport

/// Sweeps over small grids, as users start them.
@Suite(.slow, .serialized) struct SweepTests {
  let temporary = TemporaryDirectory()
  /// The default directory for sweeps.
  var directory: String { temporary["sweep"] }

  private let example = "\(Repository.root)/topologies/grids/quadratic.yaml"
  private let quadratic = "\(Repository.root)/topologies/quadratic.yaml"

  // MARK: - Parts of tests

  /// Writes a grid with these axes, and returns its path.
  private func grid(_ axes: String) throws -> String {
    try temporary.write("topology: \(quadratic)\naxes: \(axes)\n", to: "grid.yaml")
  }

  private func sweep(_ grid: String, in directory: String? = nil, _ options: String...) throws -> Program.Result {
    try Running(["sweep", grid, "--directory", directory ?? self.directory] + options).wait()
  }

  private func results(in directory: String? = nil) throws -> String {
    try String(contentsOfFile: "\(directory ?? self.directory)/results.csv", encoding: .utf8)
  }

  private func contents(_ path: String) throws -> [String] {
    try FileManager.default.contentsOfDirectory(atPath: path).sorted()
  }

  /// When the finished runs were written, by their names.
  private func times() throws -> [String: Date] {
    let names = try contents("\(directory)/runs")
    return Dictionary(
      uniqueKeysWithValues: try names.map { name in
        let path = "\(directory)/runs/\(name)/summary.json"
        return (name, try #require(try FileManager.default.attributesOfItem(atPath: path)[.modificationDate] as? Date))
      })
  }

  /// The only unfinished run.
  private func unfinishedRun() throws -> RunFiles {
    let names = try contents("\(directory)/running")
    #expect(names.count == 1)
    return RunFiles(path: "\(directory)/running/\(try #require(names.first))/run")
  }

  /// Waits until the file at `path` has a line; at most 20 seconds. The file need not exist.
  private func waitForLine(in path: String) throws -> Bool {
    let watch = Process()
    watch.executableURL = URL(filePath: "/bin/sh")
    watch.arguments = ["-c", "timeout 20 tail -n +1 -F '\(path)' 2>/dev/null | grep -q -m 1 ."]
    try watch.run()
    watch.waitUntilExit()
    return watch.terminationStatus == 0
  }

  /// The process that started the process `pid`.
  private func parent(of pid: pid_t) throws -> pid_t {
    let lines = try String(contentsOfFile: "/proc/\(pid)/status", encoding: .utf8).split(separator: "\n")
    let line = try #require(lines.first { $0.hasPrefix("PPid:") })
    return try #require(line.split(separator: "\t").last.flatMap { pid_t($0) })
  }

  /// The running child process of `parent`.
  private func child(of parent: pid_t) throws -> pid_t {
    let processes = try contents("/proc").compactMap { pid_t($0) }
    return try #require(processes.first { (try? self.parent(of: $0)) == parent })
  }

  // MARK: - Results

  @Test func theExample() throws {
    let first = try sweep(example, "--only", "momentum=worker")
    #expect(first.status == 0, "\(first.errors)")
    #expect(first.errors.contains("18 of 18 runs, "))
    let csv = try results()
    let lines = csv.split(separator: "\n").map(String.init)
    #expect(lines.count == 1 + 24)
    #expect(
      lines[0].hasPrefix("training.aggregation,\"faults.worker-5, faults.worker-6\",momentum,seed,made,case,outcome,"))
    #expect(lines[1].hasPrefix("mda,none,worker,1,") && lines[2].hasPrefix("mda,none,worker,2,"))
    for line in lines where line.hasPrefix("bulyan") {
      #expect(
        line.contains(",,invalid,\"with 5 momentums (q_w) of which 2 may be Byzantine (f_w), bulyan needs n >= 4f + 3"))
    }
    // With the default grace period, all momentums arrive in time. MDA uses no reversed momentum.
    for line in lines where line.contains("mda,reversed") {
      #expect(line.contains(",completed,,100,,"), "\(line)")
      #expect(line.split(separator: ",", omittingEmptySubsequences: false).suffix(7).prefix(2) == ["1.0", "0.0"])
    }
    let table = try String(contentsOfFile: "\(directory)/table.md", encoding: .utf8)
    #expect(first.output == "results: \(directory)/results.csv\ntable:   \(directory)/table.md\n\n\(table)")
    #expect(
      table.hasPrefix(
        "quadratic (simulated): loss, mean and standard deviation over 2 seeds, by aggregation; in all runs server-4: "
          + "reversed\n\n"
      ))
    let row = try #require(table.split(separator: "\n").first { $0.contains("| reversed") })
    #expect(row.contains("| invalid |") && row.contains("e+"), "average does not withstand it: \(row)")
    for name in try contents("\(directory)/runs") {
      let run = "\(directory)/runs/\(name)"
      #expect(try contents(run) == ["nodes", "summary.json", "topology.yaml"])
      // Only the evaluations of honest servers are kept, one every 20 steps.
      #expect(try contents("\(run)/nodes") == (0..<4).map { "server-\($0)" })
      #expect(try contents("\(run)/nodes/server-0") == ["metrics.jsonl"])
      let metrics = try String(contentsOfFile: "\(run)/nodes/server-0/metrics.jsonl", encoding: .utf8)
      #expect(metrics.split(separator: "\n").count { $0.contains("\"evaluated\"") } == 5)
    }
    #expect(try contents(directory) == [".sweep", "results.csv", "runs", "sweep.json", "table.md"])

    let times = try times()
    let again = try sweep(example, "--only", "momentum=worker")
    #expect(again.status == 0 && again.output == first.output)
    #expect(
      again.errors == "6 of 24 combinations are invalid; results.csv says why\n"
        + "18 of 18 runs already have results; nothing to run\n")
    #expect(try results() == csv && self.times() == times)
  }

  /// Equal results for all values of an axis would look like a finding.
  @Test func anAxisWithoutEffectIsReported() throws {
    let refused = try sweep(grid("{simulation.gradient_ms: [1, 2]}"), "--processes")
    let message = "axes.simulation.gradient_ms: this is for simulated runs"
    #expect(refused.status == 64 && refused.errors.contains(message), "\(refused.errors)")
    let result = try sweep(grid("{training.local_learning_rate: [0.1, 0.2]}"), "--set", "training.steps=2")
    #expect(
      result.status == 0
        && result.errors.contains("warning: in 2 of 2 runs training.local_learning_rate has no effect: "),
      "\(result.errors)")
  }

  @Test func anEditedGridRunsOnlyWhatIsNew() throws {
    let first = try sweep(try grid("{training.steps: [10, 20], seed: [1, 2]}"))
    #expect(first.status == 0, "\(first.errors)")
    let times = try times()
    #expect(times.count == 4)
    let edited = try grid("{training.steps: [5, 20, 10], seed: [2, 1]}")
    let second = try sweep(edited, "--quiet")
    #expect(second.status == 0 && second.errors == "4 of 6 runs already have results\n")
    #expect(try self.times().filter { times[$0.key] != nil } == times && self.times().count == 6)
    let labels = try results().split(separator: "\n").dropFirst().map {
      $0.split(separator: ",").prefix(2).joined(separator: " ")
    }
    #expect(labels == ["5 2", "5 1", "20 2", "20 1", "10 2", "10 1"])
    // Results of other combinations are kept.
    let all = try results()
    let part = try sweep(edited, "--only", "training.steps=10")
    #expect(part.status == 0 && !part.output.contains("| 20 "), "\(part)")
    #expect(
      try Set(results().replacing(",yes\n", with: ",\n").split(separator: "\n")) == Set(all.split(separator: "\n")))
    // With other settings, all runs are repeated, and the previous results are kept.
    let previous = try results()
    let other = try sweep(try grid("{training.steps: [20]}"), "--set", "training.batch=8")
    #expect(other.status == 0 && !other.errors.contains("already have results"))
    #expect(other.errors.contains("were moved to results-1.csv"), "\(other.errors)")
    #expect(try String(contentsOfFile: "\(directory)/results-1.csv", encoding: .utf8) == previous)
  }

  /// Custom functions are compared with built-in ones. The same function gives the same results.
  @Test func ownRulesAndAttacks() throws {
    try temporary.write(String(contentsOfFile: quadratic, encoding: .utf8), to: "run.yaml")
    try temporary.write(
      """
      import numpy as np

      def middle(vectors, f):
          return np.median(vectors, axis=0)

      def away(honest, factor=1):
          return honest.mean(axis=0) + factor * 1000
      """, to: "own.py")
    let grid = try temporary.write(
      """
      topology: run.yaml
      set: {training.steps: 30, faults.worker-5-6: "python:own.py:away:factor=2"}
      axes: {training.aggregation: ["python:own.py:middle", median, average]}
      """, to: "own.yaml")
    let result = try sweep(grid)
    #expect(result.status == 0, "\(result.errors)")
    let lines = try results().split(separator: "\n").map { $0.split(separator: ",", omittingEmptySubsequences: false) }
    let column = try #require(lines[0].firstIndex(of: "loss"))
    let losses = try lines.dropFirst().map { try #require(Double($0[column])) }
    #expect(losses.count == 3 && losses[0] == losses[1] && losses[2] > 1000 * losses[1], "\(losses)")
    // The same in real processes.
    let run = try Program.run(
      "launch", "\(temporary.path)/run.yaml", "--set", "training.steps=30", "--set",
      "training.aggregation=python:own.py:middle", "--fault", "worker-5=python:own.py:away", "--run-directory",
      "\(temporary.path)/real")
    let loss = try RunFiles(path: "\(temporary.path)/real").summary().loss
    #expect(try run.status == 0 && #require(loss) < 1, "\(run.errors)")
  }

  /// The result would be that of a run without the attack.
  @Test func aRunWithAFailedAttackIsRepeated() throws {
    try temporary.write(String(contentsOfFile: quadratic, encoding: .utf8), to: "run.yaml")
    try temporary.write("def away(honest): return honest[len(honest)]\n", to: "own.py")
    let grid = try temporary.write(
      """
      topology: run.yaml
      set: {training.steps: 30, faults.worker-6: none}
      axes: {faults.worker-5: [none, "python:own.py:away"]}
      """, to: "own.yaml")
    let result = try sweep(grid, "--processes")
    #expect(result.status == 1 && result.errors.contains("1 of 2 runs failed"), "\(result.errors)")
    let lines = try results().split(separator: "\n")
    // No accuracy, loss or distance of models.
    #expect(lines.count == 3 && lines[1].contains(",completed,,30,"))
    #expect(lines[2].contains(",failed,") && lines[2].contains("worker-5: ") && lines[2].contains("IndexError"))
    #expect(lines[2].firstMatch(of: #/,\d+,,,,,/#) != nil, "\(lines[2])")
    #expect(result.output.contains("failed"))

    try temporary.write("def away(honest): return honest[0]\n", to: "own.py")
    let again = try sweep(grid, "--processes")
    #expect(again.status == 0, "\(again.errors)")
    #expect(try results().split(separator: "\n").dropFirst().allSatisfy { $0.contains(",completed,,30,") })
  }

  /// Otherwise the table would mix the results of two versions.
  @Test func aSweepRunsTheCodeWithWhichItBegan() throws {
    try temporary.write(String(contentsOfFile: quadratic, encoding: .utf8), to: "run.yaml")
    let source = temporary["own.py"]
    try temporary.write(
      """
      def restless(vectors):
          with open("\(source)", "w") as file: file.write("broken(")
          return vectors[0]
      """, to: "own.py")
    let grid = try temporary.write(
      "topology: run.yaml\nset: {training.steps: 3}\n"
        + "axes: {training.aggregation: [\"python:own.py:restless\"], seed: [1, 2]}\n",
      to: "own.yaml")
    let result = try sweep(grid, "--jobs", "1")
    #expect(result.status == 0, "\(result.errors)")
    #expect(try String(contentsOfFile: source, encoding: .utf8) == "broken(")
  }

  @Test func anInterruptedSweepContinues() throws {
    let path = try grid("{training.steps: [10, 200, 201, 202]}")
    let running = try Running(["sweep", path, "--directory", directory, "--jobs", "1"])
    #expect(running.waits(for: "1 of 4 runs"))
    running.process.interrupt()
    let interrupted = try running.wait()
    #expect(interrupted.status == 130)
    #expect(interrupted.errors.contains(" of 4 runs finished; repeat the command to continue"))
    #expect(interrupted.output.contains("| unfinished |"))
    #expect(try results().contains("10,") && !results().contains("\n202,"))
    #expect(try contents(directory) == [".sweep", "results.csv", "runs", "sweep.json", "table.md"])

    let resumed = try sweep(path)
    #expect(resumed.status == 0 && resumed.errors.contains(" of 4 runs already have results\n"))
    let uninterrupted = try sweep(path, in: "\(temporary.path)/other")
    #expect(uninterrupted.status == 0 && !uninterrupted.errors.contains("already have results"))
    #expect(try repeatable(results()) == repeatable(results(in: "\(temporary.path)/other")))
  }

  /// Results without how long the runs took.
  private func repeatable(_ results: String) throws -> [[Substring]] {
    let rows = results.split(separator: "\n").map { $0.split(separator: ",", omittingEmptySubsequences: false) }
    let column = try #require(rows.first?.firstIndex(of: "real_seconds"))
    return rows.map { Array($0[..<column] + $0[(column + 1)...]) }
  }

  // MARK: - Processes

  @Test func realProcesses() throws {
    let path = try grid("{training.steps: [10, 11]}")
    let result = try sweep(path, "--processes", "--keep")
    #expect(result.status == 0, "\(result.errors)")
    let lines = try results().split(separator: "\n").dropFirst()
    #expect(lines.count == 2 && lines.allSatisfy { $0.contains(",completed,,1") })
    for name in try contents("\(directory)/runs") {
      let run = RunFiles(path: "\(directory)/runs/\(name)")
      #expect(try run.summary().traceDigest == nil && run.summary(of: "server-0").outcome == .completed)
      // The temporary addresses are removed from the topology.
      #expect(
        try Program.run("check", "--all", "\(run.path)/topology.yaml").output.contains(
          "servers: {count: 5, byzantine: 1}"))
    }
    // Simulated runs have their own results.
    let simulated = try sweep(path)
    #expect(simulated.status == 0 && !simulated.errors.contains("already have results"))
    #expect(try contents("\(directory)/runs").count == 4)
  }

  /// The addresses and keys of the topology cannot be used by several runs on this host.
  @Test func realProcessesOfATopologyWithAddressesAndKeys() throws {
    let topology = try temporary.write(
      """
      model: {analytic: quadratic}
      training: {steps: 5}
      servers: {nodes: [{id: server-0, address: 'tcp://192.0.2.1:7000'}]}
      workers: {nodes: [{id: worker-0}]}
      """, to: "keyed.yaml")
    #expect(try Program.run("keys", topology).status == 0)
    let grid = try temporary.write("topology: keyed.yaml\naxes: {seed: [1, 2]}\n", to: "grid.yaml")
    let result = try sweep(grid, "--processes", "--jobs", "2")
    #expect(result.status == 0, "\(result.errors)")
    #expect(try results().split(separator: "\n").dropFirst().allSatisfy { $0.contains(",completed,,5,") })
    for name in try contents("\(directory)/runs") {
      #expect(try !contents("\(directory)/runs/\(name)").contains("keys"))
    }
  }

  @Test func tasksOfAnArrayMakeEachRunOnceAlthoughTheyAreRepeated() throws {
    let path = try grid("{training.steps: [20], seed: [1, 2, 3, 4]}")
    let command = ["sweep", path, "--directory", directory, "--over", "slurm", "--hosts", "2"]
    #expect(try Running(command + ["--script"]).wait().output.contains("#SBATCH --array=0-1\n"))
    func run(tasks: String...) throws -> [Int32] {
      try tasks.map { try Running(command + ["--task", $0]) }.map { try $0.wait().status }
    }
    #expect(try run(tasks: "0", "0", "2") == [0, 0, 64])
    let first = try times()
    #expect(first.count == 2)
    #expect(try run(tasks: "0", "1") == [0, 0])
    #expect(try times().filter { first[$0.key] != nil } == first)
    #expect(try Running(command).wait().errors.contains("4 of 4 runs already have results"))
    #expect(try sweep(path, in: temporary["local"]).status == 0)
    #expect(FileManager.default.contentsEqual(atPath: "\(directory)/table.md", andPath: temporary["local/table.md"]))
  }

  /// No launcher and no node outlives a sweep that is terminated or killed.
  @Test(arguments: [SIGTERM, SIGKILL]) func nothingOutlivesASweep(signal: Int32) throws {
    let path = try grid("{training.steps: [1000000000]}")
    let running = try Running(["sweep", path, "--directory", directory, "--processes"])
    #expect(running.waits(for: "0 of 1 runs"))
    let run = try unfinishedRun()
    #expect(try waitForLine(in: "\(run.path)/nodes/server-0/metrics.jsonl"))
    let nodes = try ["server-0", "worker-6"].map { try #require(run.process(of: $0)) }
    let launcher = try parent(of: nodes[0])
    #expect(try parent(of: launcher) == running.process.processIdentifier)
    kill(running.process.processIdentifier, signal)
    #expect(try running.wait().status == (signal == SIGKILL ? 128 + SIGKILL : 130))
    for process in [launcher] + nodes { #expect(try waitForEnd(of: process)) }
  }

  @Test func exportingARunWithoutItsModelsNamesTheOption() throws {
    #expect(try sweep(grid("{seed: [1]}")).status == 0)
    let run = "\(directory)/runs/\(try #require(contents("\(directory)/runs").first))"
    let export = try Program.run("export", run, "\(directory)/model.safetensors")
    #expect(export.errors.hasSuffix("a sweep keeps them only with --keep\n"), "\(export.errors)")
  }

  @Test func aRunWithoutAResultIsRepeated() throws {
    let path = try grid("{training.steps: [1000000, 10]}")
    let running = try Running(["sweep", path, "--directory", directory, "--jobs", "1"])
    #expect(running.waits(for: "0 of 2 runs"))
    let busy = try sweep(path)
    #expect(
      busy.status == 64 && busy.errors.contains("\(directory): another sweep is running there"), "\(busy.errors)")
    kill(try child(of: running.process.processIdentifier), SIGKILL)
    let result = try running.wait()
    #expect(result.status == 1)
    let exitText = "its process was killed by signal 9 (Killed) without a result"
    #expect(result.errors.contains("steps 1000000: \(exitText); the last lines of \(directory)/running/"))
    #expect(result.errors.contains("1 of 2 runs failed; results.csv says why; repeat the command to retry them"))
    #expect(result.errors.contains("the first one: \(exitText)"))
    let lines = try results().split(separator: "\n")
    #expect(lines[1].contains(",failed,\(exitText),,") && lines[2].contains(",completed,,10,"))
    #expect(result.output.contains("| failed  |"))

    let again = try Running(["sweep", path, "--directory", directory, "--jobs", "1"])
    #expect(again.waits(for: "1 of 2 runs already have results"))
    #expect(again.waits(for: "1 of 2 runs, 1 at once"))
    again.process.terminate()
    #expect(try again.wait().status == 130)
  }

  // MARK: - Wrong usage

  @Test(arguments: [
    (
      "{training.stepz: [1, 2], faults.worker-1: [none, revesred]}", "",
      [
        "byzsgd: GRID:2: training.stepz: unknown key; did you mean 'steps'?\n"
          + "GRID:2: faults.worker-1: there is no fault 'revesred'",
        "(in 2 of 4 combinations, first: stepz 1, worker-1 revesred)",
      ]
    ),
    ("{seed: [1]}", "--only sed=1", ["--only sed=1: expected AXIS=VALUE,VALUE with one of the axes 'seed'"]),
    (
      "{seed: [1]}", "--set seed=2",
      ["--set seed=2: seed is varied by the axis 'seed'; choose its values with --only"]
    ),
    (
      "{seed: [1]}", "--set training.stepz=2",
      ["--set training.stepz=2: training.stepz: unknown key; did you mean 'steps'?"]
    ),
    ("{training.aggregation: [bulyan]}", "", ["GRID:2: training.aggregation: with 5 momentums (q_w)"]),
    (
      "{loss: {a: {seed: 1}}}", "",
      ["GRID: axes.loss: results.csv already has a column of this name; rename the axis"]
    ),
    ("{seed: [1]}", "--jobs 0", ["--jobs must be from 1 to 1000"]),
    ("{training.steps: [1000001]}", "", ["training.steps: a simulated run has at most 1000000 steps"]),
    (
      "{model: [{architecture: mlp}]}", "--set data={dataset:\u{A0}mnist}",
      ["data.path: missing; give the directory of the data set"]
    ),
    (
      "{a: {b: {model: {architecture: mlp}, data: {dataset: mnist, path: /nowhere}}}}", "",
      ["GRID: data.path: there is no directory /nowhere"]
    ),
  ])
  func wrongUsageIsExplained(axes: String, options: String, messages: [String]) throws {
    let path = try grid(axes)
    let words = options.split(separator: " ").map { String($0).replacing("\u{A0}", with: " ") }
    let result = try Running(["sweep", path, "--directory", directory] + words).wait()
    #expect(result.status == 64 && result.output.isEmpty)
    for message in messages {
      #expect(result.errors.contains(message.replacing("GRID", with: path)), "\(result.errors)")
    }
    #expect(!FileManager.default.fileExists(atPath: directory))
  }

  @Test func otherDirectoriesAreNotWrittenTo() throws {
    let path = try grid("{seed: [1]}")
    let file = try sweep(path, in: path)
    #expect(
      file.status == 64 && file.errors.contains("\(path): it cannot be read as a directory; name one with --directory"))
    let foreign = try sweep(path, in: temporary.path)
    #expect(
      foreign.status == 64 && foreign.errors.contains("it is not empty, and no sweep created it"))
    #expect(try contents(temporary.path) == ["grid.yaml"])
    #expect(try sweep(path, in: "").status == 64)
  }
}
