// ByzSweep runs many variants of a topology, and compares them. `Sweep` runs each combination of a `Grid` in its own
// process, and `JobArray` divides that work among the tasks of Slurm. Each result is a `SweepRow`, and `SweepTable`
// averages these over the seeds. `WorstCaseSearch` chooses its next runs from earlier results, to find the worst
// attack.
//
// A run moves into the directory `runs` of its `SweepDirectory` only when it has finished. So a sweep can be
// interrupted, and reuses these runs when it starts again. Runs execute a copy of the user's Python files
// (`SweptCode`), which their ids cover, so a result is not reused after these files have changed. Nor is it after a
// change of any other file that its program has read (`ProgramInputs`).

import ByzGrid
import ByzPythonBridge
import ByzRunStore
import ByzSystem
import ByzTopology
import Foundation

/// Runs all combinations of a grid, each in its own process, and records the results.
///
/// Finished runs are reused. All processes end with the sweep.
package final class Sweep {
  private let grid: Grid
  private let kind: RunKind
  private let jobs: Int
  private let keepsNodes: Bool
  private let format: SweepTable.Format
  private let directory: SweepDirectory
  private let executable: String
  /// The digest of `executable`, which is a part of the runs' ids, and the file's date.
  private let program: (digest: String, date: Date?)
  private var sources: SweptCode
  private let display: Display
  private let wake = DispatchSemaphore(value: 0)
  private(set) var rows: [SweepRow]
  /// Combinations that are not run, such as those outside of `--only`.
  private var others: [SweepRow]
  private let knownRuns: Set<String>
  /// Runs to start, in the order of the rows; several rows may share a run.
  private var waiting: ArraySlice<SweptRun>
  private var running: [(run: SweptRun, process: ChildProcess)] = []
  private var progress: SweepProgress
  /// False in a task of a `JobArray`, which knows only its own runs.
  private var writesTable = true

  /// - Parameters:
  ///   - combinations: the combinations of `grid` to run.
  ///   - others: combinations that are not run.
  ///   - grid: the grid.
  ///   - kind: simulation or real processes.
  ///   - jobs: the number of parallel runs.
  ///   - keepsNodes: whether to keep all files of the nodes.
  ///   - format: the format of the printed table.
  ///   - directory: the sweep's directory. Results in it are reused.
  ///   - executable: the program `byzsgd`.
  ///   - display: shows progress and errors.
  /// - Throws: if `executable` cannot be read, or a program cannot be copied.
  package init(
    _ combinations: [Grid.Combination], besides others: [Grid.Combination], of grid: Grid, as kind: RunKind,
    jobs: Int, keepsNodes: Bool, format: SweepTable.Format, directory: SweepDirectory, executable: String,
    display: Display
  ) throws {
    self.grid = grid
    self.kind = kind
    self.jobs = jobs
    self.keepsNodes = keepsNodes
    self.format = format
    self.directory = directory
    self.executable = executable
    self.display = display
    let program = (digest: digest(of: try Data(contentsOf: URL(filePath: executable))), date: Self.date(of: executable))
    self.program = program
    var sources = SweptCode(topologyPath: grid.topologyPath, executable: executable, sweepPath: directory.path)
    for case .success(let topology) in combinations.map(\.topology) { try sources.add(topology) }
    // An error in the others matters only if they are added later.
    for case .success(let topology) in others.map(\.topology) { try? sources.add(topology) }
    self.sources = sources
    func row(_ combination: Grid.Combination) -> SweepRow {
      var row = SweepRow(combination, as: kind, by: program.digest, importing: sources)
      if let summary = row.run.flatMap(directory.reusableResult) { row.state = .ended(summary) }
      return row
    }
    rows = combinations.map(row)
    var unwanted = others.map(row)
    for index in unwanted.indices { unwanted[index].isExcluded = true }
    self.others = unwanted
    knownRuns = Set(
      (rows + unwanted).filter { $0.summary != nil || $0.run.map(directory.isStale) != true }.compactMap { $0.run?.id })
    (waiting, progress) = Self.queue(rows, jobs: jobs)
  }

  private static func queue(_ rows: [SweepRow], jobs: Int) -> (ArraySlice<SweptRun>, SweepProgress) {
    var seen: Set<String> = []
    let runs = rows.filter { row in row.run.map { seen.insert($0.id).inserted } ?? false }
    let waiting = runs.filter { $0.summary == nil }.compactMap(\.run)
    let finished = runs.count - waiting.count
    return (waiting[...], SweepProgress(total: runs.count, finishedBefore: finished, execution: "\(jobs) at once"))
  }

  /// The other combinations that have a result, which stays in `results.csv`.
  var excluded: [SweepRow] { others.filter { $0.summary != nil } }

  /// The columns of `results.csv` after the axes. Axes must have other names.
  package static var columnNames: [String] { SweepRow.columns.map(\.name) }

  /// Starts each Python program once, so that its errors appear before the first run, and warns about fields that runs
  /// ignore.
  package func checkPrograms() throws {
    var described: [String: Topology] = [:]
    var idle: [String: Int] = [:]
    for topology in waiting.map(\.topology) {
      let path = topology.model.code?.path
      if let path, described[path] == nil {
        let model = try sources.applied(to: topology).model(of: nil).described(seed: topology.seed)
        model.release()
        described[path] = topology.computing(with: model)
      }
      let whole = path.flatMap { described[$0] }.map { topology.computing(with: $0.model) } ?? topology
      if let problem = whole.programProblem { throw Failure(description: problem) }
      for sentence in whole.ignoredFields { idle[sentence, default: 0] += 1 }
    }
    for (sentence, count) in idle.sorted(by: { $0.key < $1.key }) {
      display.show("warning: in \(count) of \(waiting.count) runs \(sentence)")
    }
  }

  /// Runs everything, writes the results after each run, prints the table, and returns the exit status: a failure if a
  /// run failed. Diverged runs are results.
  ///
  /// - Parameter script: a script for `sbatch` whose tasks call `run(task:of:)`; nil to run everything here.
  /// - Precondition: runs on the main thread, since the processes end with their parent thread.
  package func run(submitting script: String? = nil) throws -> Int32 {
    try supervising { interruption in
      try begin()
      if let script { try follow(script, interruption) } else { try work(interruption) }
      ResultFile.write(.directory, RunDirectory.shown(directory.path))
      let paths =
        "results: \(RunDirectory.shown(directory.results))\ntable:   \(RunDirectory.shown(directory.table))\n\n"
      let table = SweepTable(rows, of: grid).text(as: format)
      try StandardOutput.write(Data((format == .markdown ? paths + table : table).utf8))
      return status(interruption)
    }
  }

  /// Makes the runs of one of `count` tasks of a job array, and returns the exit status. Writes no table.
  package func run(task: Int, of count: Int) throws -> Int32 {
    // Ids are hashes, so their order spreads slow and fast runs over the tasks.
    let ids = Set(rows.compactMap { $0.run?.id }).sorted()
    let own = Set(stride(from: task, to: ids.count, by: count).map { ids[$0] })
    rows.removeAll { !own.contains($0.run?.id ?? "") }
    (waiting, progress) = Self.queue(rows, jobs: jobs)
    writesTable = false
    return try supervising { interruption in
      try work(interruption)
      return status(interruption)
    }
  }

  /// Adds the other combinations with these labels to the sweep, and runs them in this order.
  ///
  /// - Parameter interruption: that of `supervising`.
  func run(adding labels: [[String]], until interruption: Interruption) throws {
    var added = labels.compactMap { wanted in others.firstIndex { $0.labels == wanted }.map { others.remove(at: $0) } }
    for index in added.indices { added[index].isExcluded = false }
    for run in added.compactMap(\.run) { try sources.add(run.topology) }
    rows += added
    (waiting, progress) = Self.queue(added, jobs: jobs)
    try begin()
    try work(interruption)
  }

  /// Watches signals and the processes of the runs during `body`, which must run on the main thread.
  func supervising<Value>(_ body: (Interruption) throws -> Value) rethrows -> Value {
    let interruption = Interruption { [wake] in wake.signal() }
    let childWatch = ChildProcess.watchExits { [wake] in wake.signal() }
    defer {
      // Ends the processes, also if an error ends the sweep.
      end()
      interruption.cancel()
      childWatch.cancel()
    }
    return try body(interruption)
  }

  private func begin() throws {
    directory.clean()
    let invalid = rows.count { $0.run == nil }
    if invalid > 0 { display.show("\(invalid) of \(rows.count) combinations are invalid; results.csv says why") }
    let beyond = rows.count { $0.run?.topology.isBeyondBounds == true }
    if beyond > 0 {
      display.show(
        "warning: \(beyond) of \(rows.count) combinations exceed the bounds on Byzantine nodes, so nothing is "
          + "guaranteed; results.csv marks them")
    }
    if let previous = progress.previous { display.show(previous) }
    for run in (rows + others).filter({ $0.summary == nil }).compactMap(\.run) {
      if let sentence = try directory.archiveUnusableResult(of: run) { display.show("warning: \(sentence)") }
    }
    if let name = directory.archivePreviousResults(besides: knownRuns) {
      display.show("results of another grid, program or kind of run were moved to \(name)")
    }
    try directory.write(rows + excluded, of: grid)
  }

  private func work(_ interruption: Interruption) throws {
    while !interruption.isRaised {
      try noteExits()
      try startRuns()
      if running.isEmpty { break }
      display.show(progress: progress.line)
      _ = wake.wait(timeout: .now() + .milliseconds(Display.refreshMilliseconds))
    }
    display.finish()
    end()
    // Slurm signals the runs' programs, too. What these runs report is then not their result.
    for (run, _) in running { directory.discard(run) }
  }

  /// Submits a job array, and records its results until none is missing or it has ended.
  private func follow(_ script: String, _ interruption: Interruption) throws {
    if waiting.isEmpty { return }
    let path = "\(directory.tasks)/job.sh"
    try replaceFile(at: path, with: Data(script.utf8))
    for run in waiting { unlink(directory.lossReport(of: run)) }
    let array = try JobArray(submitting: path)
    defer { array.cancel() }
    progress.execution = "job \(array.id) of Slurm"
    var hasEnded = false
    while !waiting.isEmpty, !hasEnded, !interruption.isRaised {
      display.show(progress: progress.line)
      let next = DispatchTime.now() + .seconds(JobArray.pollSeconds)
      while !interruption.isRaised, wake.wait(timeout: next) == .success {}
      hasEnded = try array.hasEnded()
      directory.refresh()
      for run in waiting {
        let state = hasEnded ? directory.finalState(of: run) : directory.reusableResult(of: run).map { .ended($0) }
        guard let state else { continue }
        waiting.removeAll { $0.id == run.id }
        try note(state, of: run)
      }
    }
    display.finish()
  }

  private func startRuns() throws {
    while running.count < jobs, let run = waiting.popFirst() {
      let topology = sources.applied(to: run.topology)
      try directory.prepare(run, with: topology)
      let arguments =
        [
          executable, kind.command, directory.topology(of: run), "--run-directory",
          directory.runDirectory(of: run).path, "--quiet", "--launched-by", "\(getpid())",
        ] + topology.code().flatMap { ["--code", $0.path] }
      var variables = ProcessInfo.processInfo.environment
      variables[ProgramInputs.variable] = directory.inputs(of: run)
      let process = try ChildProcess(
        "the run \(run.id)", arguments, errors: directory.log(of: run), environment: variables)
      running.append((run, process))
    }
  }

  private func end() {
    // Launchers wait for their nodes.
    let timeout = ChildProcess.saveTimeout + 10_000
    ChildProcess.end(running.map(\.process), signal: SIGTERM, timeout: timeout, wake: wake)
  }
}

// MARK: - Results

extension Sweep {
  private func noteExits() throws {
    for (_, process) in running { process.reap() }
    let ended = running.filter { !$0.process.isRunning }
    running.removeAll { !$0.process.isRunning }
    var change: Failure?
    for (run, process) in ended {
      if directory.hasResult(of: run), let found = changeOfSources(of: run) {
        change = found
        directory.discard(run)
      } else if let summary = try directory.moveToFinished(
        run, keepingNodes: keepsNodes, code: sources.root(for: run.topology))
      {
        try note(.ended(summary), of: run)
      } else {
        let log = directory.log(of: run)
        let exitText = "its process \(process) without a result"
        let lines = lastLines(ofLog: log)
        display.show("\(text(of: run)): \(exitText); the last lines of \(log):\(lines)")
        let last = lines.split(separator: "\n").last.map { ": \($0.trimmingCharacters(in: .whitespaces))" }
        try note(.lost(exitText + (last ?? "")), of: run)
        // A changed file may have caused the failure, and would affect the other runs.
        change = change ?? changeOfSources(of: run)
      }
    }
    if let change { throw change }
  }

  private static func date(of path: String) -> Date? {
    try? FileManager.default.attributesOfItem(atPath: path)[.modificationDate] as? Date
  }

  /// The changed program or Python file, because of which the result would not belong to the id of `run`; nil if
  /// nothing has changed.
  private func changeOfSources(of run: SweptRun) -> Failure? {
    let isSame = !sources.hasChanged(for: run.topology)
    guard !isSame || Self.date(of: executable) != program.date else { return nil }
    let changed = isSame ? executable : "the proposed program"
    return Failure(
      description: "\(changed) has changed since the sweep started; repeat the command to continue with the new version"
    )
  }

  private func note(_ state: SweepRow.State, of run: SweptRun) throws {
    for index in rows.indices where rows[index].run?.id == run.id { rows[index].state = state }
    if writesTable {
      try directory.write(rows + excluded, of: grid)
    } else if case .lost(let reason) = state {
      try replaceFile(at: directory.lossReport(of: run), with: Data(reason.utf8))
    }
    guard let row = rows.first(where: { $0.run?.id == run.id }) else { return }
    progress.note("\(text(of: run)): \(row.result)")
    display.show(progress: progress.line, isMilestone: true)
  }

  private func text(of run: SweptRun) -> String {
    rows.first { $0.run?.id == run.id }.map { grid.text(of: $0.labels) } ?? run.id
  }

  private func status(_ interruption: Interruption) -> Int32 {
    let all = progress.total
    let ended = count { $0.outcome != nil }
    if interruption.isRaised, ended < all {
      display.show("interrupted with \(ended) of \(all) runs finished; repeat the command to continue")
      return ExitStatus.interrupted
    }
    let failed = count { $0.outcome == Outcome.failed.rawValue }
    if failed > 0 {
      let isTriedAgain = kind == .processes || rows.contains { if case .lost = $0.state { true } else { false } }
      let again = isTriedAgain ? "; repeat the command to retry them" : ""
      display.show("\(failed) of \(all) runs failed; results.csv says why\(again)")
      let first = rows.compactMap(\.conclusion).first { $0.outcome == Outcome.failed.rawValue }
      if let first { display.show("the first one: \(first.reason.sanitized(atMost: 300))") }
    }
    if ended < all {
      display.show(
        "the job ended with \(ended) of \(all) runs finished; see the logs in "
          + "\(RunDirectory.shown(directory.tasks)), and repeat the command to continue")
    }
    return failed > 0 || ended < all ? ExitStatus.failed : ExitStatus.completed
  }

  private func count(where isCounted: (SweepRow) -> Bool) -> Int {
    Set(rows.filter(isCounted).compactMap { $0.run?.id }).count
  }
}

extension SweepRow {
  fileprivate var result: String {
    guard let summary, summary.outcome == .completed else { return outcome ?? "open" }
    if let accuracy = summary.accuracy { return String(format: "accuracy %.4f", accuracy) }
    if let loss = summary.loss { return String(format: "loss %.4g", loss) }
    return summary.outcome.rawValue
  }
}
