import ByzGrid
import ByzHistory
import ByzMetrics
import ByzPythonBridge
import ByzReport
import ByzRunStore
import ByzSchema
import ByzSystem
import ByzText
import ByzTopology
import Foundation

/// The directory of a sweep, locked by it: its results, and a directory for each finished run in `runs`.
///
/// Unfinished runs are in the directory `running`, or in `tasks` for a `JobArray`, so those in `runs` are complete.
package final class SweepDirectory {
  package let path: String
  /// The directory of this process's unfinished runs.
  private let running: String

  /// Creates the directory at the absolute `path`, or opens it if a sweep created it.
  ///
  /// - Parameter task: the index of this process in a `JobArray`. A task takes no lock, and must write only runs.
  package init(path: String, task: Int? = nil) throws(Failure) {
    self.path = path
    // A repeated task may run while its predecessor still does.
    running = task.map { "\(path)/tasks/\($0)-\(UUID().uuidString.prefix(8))" } ?? "\(path)/running"
    func failure(_ reason: String) -> Failure {
      Failure(description: "cannot write the sweep's directory \(path): \(reason); name one with --directory")
    }
    if task == nil, let reason = makeDirectories(path) { throw failure(reason) }
    guard let contents = try? FileManager.default.contentsOfDirectory(atPath: path) else {
      throw failure("it cannot be read as a directory")
    }
    guard (contents.isEmpty && task == nil) || contents.contains(Self.lockName) else {
      throw failure("it is not empty, and no sweep created it")
    }
    // The directory may be untrusted. Links could redirect files elsewhere.
    for subdirectory in ["runs", "running", "tasks"] {
      var status = stat()
      guard lstat("\(path)/\(subdirectory)", &status) != 0 || status.st_mode & S_IFMT != S_IFLNK else {
        throw failure("\(subdirectory) in it is a link")
      }
    }
    guard task == nil else { return }
    if let reason = makePrivateDirectory(path) { throw failure(reason) }
    let isTaken: Bool
    do { isTaken = try FileLock(path: "\(path)/\(Self.lockName)").take() } catch {
      throw failure((error as? WriteFailure)?.reason ?? "\(error)")
    }
    guard isTaken else { throw failure("another sweep is running there") }
  }

  private static let lockName = ".sweep"

  package var results: String { "\(path)/results.csv" }
  package var table: String { "\(path)/table.md" }
  /// The directory for the script and the logs of a `JobArray`.
  package var tasks: String { "\(path)/tasks" }

  func finished(_ run: SweptRun) -> RunDirectory { RunDirectory(path: "\(path)/runs/\(run.id)", beneath: path) }

  private func workingDirectory(of run: SweptRun) -> String { "\(running)/\(run.id)" }

  func topology(of run: SweptRun) -> String { "\(workingDirectory(of: run))/topology.yaml" }

  func log(of run: SweptRun) -> String { "\(workingDirectory(of: run))/log.txt" }

  private static let inputsName = "inputs.jsonl"

  /// The file in which the processes of `run` list the `ProgramInputs`.
  func inputs(of run: SweptRun) -> String { "\(workingDirectory(of: run))/\(Self.inputsName)" }

  func runDirectory(of run: SweptRun) -> RunDirectory { RunDirectory(path: "\(workingDirectory(of: run))/run") }
}

extension SweepDirectory {
  func result(of run: SweptRun) -> RunSummary? { isStale(run) ? nil : Self.readSummary(in: finished(run)) }

  /// Whether a file that the finished `run` has read has changed since.
  func isStale(_ run: SweptRun) -> Bool {
    readInputs(at: "\(finished(run).path)/\(Self.inputsName)").contains { $0 != ProgramInputs.Input(at: $0.path) }
  }

  private func readInputs(at file: String) -> [ProgramInputs.Input] {
    let lines = RunDirectory(path: path).read(file, atMost: 1 << 32)?.split(separator: UInt8(ascii: "\n")) ?? []
    return lines.compactMap { try? JSON.value(ProgramInputs.Input.self, in: $0) }
  }

  /// Stores the inputs of an ended run with it, except for its own files, its copy of the `code`, and temporary files.
  private func keepInputs(of run: SweptRun, code: String?) throws {
    let lasting = readInputs(at: inputs(of: run)).filter {
      ![path, code ?? path].contains(where: $0.path.isWithin) && ($0.stamp == nil || access($0.path, F_OK) == 0)
    }
    if lasting.isEmpty { return }
    let lines = try Set(lasting.map { try JSON.line(of: $0) }).sorted()
    try replaceFile(at: "\(runDirectory(of: run).path)/\(Self.inputsName)", with: Data(lines.joined().utf8))
  }

  /// A real run may have failed because the host was busy. A simulated run would fail again.
  func reusableResult(of run: SweptRun) -> RunSummary? {
    result(of: run).flatMap { run.kind == .simulated || $0.outcome != .failed ? $0 : nil }
  }

  /// The file in which a task says why `run` has ended without a summary.
  func lossReport(of run: SweptRun) -> String { "\(tasks)/\(run.id).lost" }

  /// What the tasks of a `JobArray` have left of `run`; nil if they have not ended it.
  func finalState(of run: SweptRun) -> SweepRow.State? {
    let reason = RunDirectory(path: path).read(lossReport(of: run), atMost: 1 << 16)
    return result(of: run).map { .ended($0) } ?? reason.map { .lost(String(decoding: $0, as: UTF8.self).sanitized) }
  }

  /// Makes NFS forget which files were missing.
  func refresh() {
    for directory in [path, "\(path)/runs", tasks] {
      _ = try? FileManager.default.contentsOfDirectory(atPath: directory)
    }
  }

  func hasResult(of run: SweptRun) -> Bool { Self.readSummary(in: runDirectory(of: run)) != nil }

  private static func readSummary(in directory: RunDirectory) -> RunSummary? {
    directory.readSummary().flatMap { $0.outcome != .interrupted ? $0 : nil }
  }

  func clean() { try? FileManager.default.removeItem(atPath: running) }

  /// - Parameter copy: the topology of `run`, with the paths of the code that it executes.
  func prepare(_ run: SweptRun, with copy: Topology) throws {
    discard(run)
    if let reason = makeDirectories(workingDirectory(of: run)) {
      throw Failure(description: "cannot make the directory \(workingDirectory(of: run)): \(reason)")
    }
    try Data(copy.yaml.utf8).write(to: URL(filePath: topology(of: run)))
  }

  /// Deletes the nodes' files except the honest servers' evaluations, from which curves are drawn.
  private func thin(_ run: SweptRun, in made: RunDirectory) throws {
    let topology = run.topology
    let honest = topology.quorums.serverIDs.filter(topology.isHonest)
    let evaluations = honest.map { server in
      (made.read(made.metrics(of: server), atMost: NodeFile.metrics.limit(in: topology)) ?? Data())
        .split(separator: UInt8(ascii: "\n"))
        .filter { line in
          switch MetricsLine(line)?.event {
          case .started, .evaluated: true
          default: false
          }
        }
    }
    // Keys were made for this run only.
    for name in ["nodes", "keys"] { try? FileManager.default.removeItem(atPath: "\(made.path)/\(name)") }
    for (server, lines) in zip(honest, evaluations) where !lines.isEmpty {
      try made.makeDirectory(of: server)
      try Data(lines.joined(separator: [UInt8(ascii: "\n")]) + [UInt8(ascii: "\n")])
        .write(to: URL(filePath: made.metrics(of: server)))
    }
  }

  /// Moves an ended run to the finished ones, without most of its nodes' files unless they are to be kept.
  ///
  /// - Returns: the summary; nil if there is none, and then nothing is moved.
  func moveToFinished(_ run: SweptRun, keepingNodes: Bool, code: String? = nil) throws -> RunSummary? {
    let made = runDirectory(of: run)
    guard let summary = Self.readSummary(in: made) else { return nil }
    let files = FileManager.default
    // Drops the addresses of sockets and the paths of copies, but keeps the description of the user's program.
    let model = run.topology.model.changingProgram { $0.described(as: (try? made.readTopology().model) ?? $0) }
    try Data(run.topology.computing(with: model).yaml.utf8).write(to: URL(filePath: made.topology))
    try keepInputs(of: run, code: code)
    if !keepingNodes { try thin(run, in: made) }
    try files.createDirectory(atPath: "\(path)/runs", withIntermediateDirectories: true)
    // Renaming fails if a result is there. It stays if another task has made it, and is replaced if it is of no use.
    if rename(made.path, finished(run).path) != 0, reusableResult(of: run) == nil {
      try? files.removeItem(atPath: finished(run).path)
      try files.moveItem(atPath: made.path, toPath: finished(run).path)
    }
    discard(run)
    return summary
  }

  func discard(_ run: SweptRun) {
    try? FileManager.default.removeItem(atPath: workingDirectory(of: run))
    // Removes the directory only if it is empty.
    rmdir(running)
  }

  /// Renames the directory of a finished run that is stale or has an unreadable summary, since repeating the run would
  /// replace it.
  ///
  /// - Returns: a sentence about an unreadable summary; nil if there is none.
  func archiveUnusableResult(of run: SweptRun) throws -> String? {
    let directory = finished(run)
    let isReadable = directory.readSummary() != nil
    guard access(directory.path, F_OK) == 0, !isReadable || isStale(run) else { return nil }
    let stem = "\(directory.path)-\(isReadable ? "stale" : "unreadable")"
    let archive = "\(stem)-\((1...).first { access("\(stem)-\($0)", F_OK) != 0 } ?? 1)"
    guard rename(directory.path, archive) == 0 else { throw WriteFailure(path: archive, Errno.last) }
    if isReadable { return nil }
    return "\(RunDirectory.shown(directory.summary)) cannot be read, so the run counts as unfinished; its files are "
      + "now in \(RunDirectory.shown(archive))"
  }

  /// Renames the results and what was made of them if they contain runs that are not in `known`, such as those of
  /// another program.
  ///
  /// - Returns: the new name of the results; nil if they were not renamed.
  func archivePreviousResults(besides known: Set<String>) -> String? {
    guard access(results, F_OK) == 0 else { return nil }
    // Unreadable results are kept, too.
    if let text = try? RunDirectory.text(of: "results.csv", inSweep: path), case let previous = CSV.rows(text),
      let idIndex = previous.first?.firstIndex(of: SweepRow.idColumn)
    {
      // Invalid combinations have no run.
      let runs = Set(previous.dropFirst().compactMap { $0.count > idIndex && !$0[idIndex].isEmpty ? $0[idIndex] : nil })
      guard !runs.isSubset(of: known) else { return nil }
    }
    let number = (1...).first { access("\(path)/results-\($0).csv", F_OK) != 0 } ?? 1
    for (stem, suffix) in [("table", "md"), ("worst-case", "json"), ("report", "html"), ("results", "csv")] {
      rename("\(path)/\(stem).\(suffix)", "\(path)/\(stem)-\(number).\(suffix)")
    }
    return "results-\(number).csv"
  }

  /// Writes `results.csv`, `table.md` and `sweep.json`, each atomically. The last two omit excluded rows.
  func write(_ rows: [SweepRow], of grid: Grid) throws {
    let shown = SweepTable(rows.filter { !$0.isExcluded }, of: grid)
    try replaceFile(at: "\(path)/\(SweepResults.fileName)", with: JSONEncoder().encode(shown.results))
    try replaceFile(at: results, with: Data(SweepRow.csv(rows, of: grid).utf8))
    try replaceFile(at: table, with: Data(shown.text().utf8))
  }
}
