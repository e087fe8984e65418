import ByzHistory
import ArgumentParser
import ByzOperations
import ByzReport
import ByzRunStore
import ByzSystem
import ByzText
import Foundation

struct ReportCommand: Command {
  static let configuration = CommandConfiguration(
    commandName: "report", abstract: "Show runs or a sweep as a page with charts.",
    discussion: """
      Writes the report as a single HTML file. --format svg writes one file per chart instead, csv and json write the \
      charts' data, and tensorboard writes files for TensorBoard.

      With --page, it serves a live report of one run to browsers on this host until you press Ctrl-C. The page tracks \
      the run directory, so it also shows a remote run while \(executableName) launch or \(executableName) follow \
      copies its files.
      """)

  enum Format: String, ExpressibleByArgument, CaseIterable {
    case html, svg, csv, json, tensorboard
  }

  @Argument(help: "Run directories, or the directory of a sweep.", completion: .directory)
  var runs: [String]

  @Option(help: "The format: html, svg, csv, json or tensorboard.")
  var format = Format.html

  @Option(
    name: .shortAndLong,
    help: """
      The output file, or for svg and tensorboard the output directory. Default: report.html, report.csv, report.json, \
      pictures or tensorboard.
      """,
    completion: .file())
  var output: String?

  @Flag(help: "Show one run in the browser, while it runs or afterwards, and write no file.")
  var page = false

  @Option(help: "With --page: its port. Default: 8710, or any free port if that is in use.")
  var port: UInt16?

  @Option(
    help: ArgumentHelp(
      "For a sweep: draw a panel for each value of this axis. Repeatable. Default: one for each row of its table.",
      valueName: "axis"))
  var panels: [String] = []

  @Flag(help: "Include the errors and warnings of the run's program, which may quote its data. --page always does.")
  var quoteProgram = false

  func perform() throws -> Int32 {
    let drawsSweep = runs.contains(where: SweepHistory.isThere) && [.html, .svg].contains(format)
    try require(panels.isEmpty || drawsSweep, "--panels is only for the figures of a sweep, as html or svg")
    try require(
      !quoteProgram || runs.count == 1 && !drawsSweep && [.html, .svg].contains(format),
      "--quote-program is only for one run, as html or svg")
    if page { return try servePage() }
    try checkOutputName()
    try require(port == nil, "--port is only for --page")
    let report = try checkingUsage(read)
    for problem in report.runs.flatMap(\.problems) { note(problem.sanitized(atMost: 4_000)) }
    if report.isPrivate { umask(0o077) }
    let written = try checkingUsage { try write(report) }
    return try finish(printing: written.map { "\($0)\n" }.joined())
  }

  private func checkOutputName() throws {
    let writesDirectory = format == .svg || format == .tensorboard
    guard let output else { return }
    if writesDirectory {
      return try require(
        !["svg", "pdf", "png", "html"].contains(output.fileExtension),
        "--output \(output): the format \(format.rawValue) has several files, so name a directory for them")
    }
    let alternative = Format(rawValue: output.fileExtension).map { "; or pass --format \($0.rawValue)" } ?? ""
    try require(
      output.fileExtension == format.rawValue,
      "--output \(output): the format is \(format.rawValue), so the name must end in .\(format.rawValue)\(alternative)")
  }

  private func servePage() throws -> Int32 {
    try require(runs.count == 1, "--page shows one run; pass only its directory")
    try require(format == .html && output == nil, "--page writes no file; omit --format and --output")
    let directory = RunDirectory(path: RunDirectory.absolute(runs[0]))
    let topology = try checkingUsage { try directory.readTopology() }
    let page = try checkingUsage { try LivePage(RunHistory(of: topology, in: directory), port: port) }
    // Ctrl-C must work before the message tells the user to press it.
    let interruption = Interruption()
    defer { interruption.cancel() }
    note("The page is at \(page.address) until you press Ctrl-C.")
    while !interruption.isRaised { Thread.sleep(forTimeInterval: 0.1) }
    return ExitStatus.completed
  }

  private func read() throws -> ReportPage {
    if let directory = runs.first(where: SweepHistory.isThere) {
      try require(runs.count == 1, "\(directory) is a sweep, which needs its own report; pass it alone")
      return try ReportPage(SweepHistory(in: directory, panels: panels))
    }
    let histories = try runs.map { try RunHistory(in: RunDirectory(path: RunDirectory.absolute($0))).updated() }
    return ReportPage(histories, quotesPrograms: quoteProgram)
  }

  private func write(_ report: ReportPage) throws -> [String] {
    let contents: Data
    switch format {
    case .html: contents = Data(report.page.utf8)
    case .json: contents = try JSONEncoder().encode(report.points)
    case .csv:
      let rows = report.points.map { [$0.figure, $0.of, "\($0.x)", "\($0.y)"] }
      contents = Data(CSV.text([["figure", "of", "x", "y"]] + rows).utf8)
    case .svg:
      if let omission = report.omission { note(omission) }
      let directory = output ?? "pictures"
      try FileManager.default.createDirectory(atPath: directory, withIntermediateDirectories: true)
      return try report.pictures.map { name, picture in
        try Data(picture.utf8).write(to: URL(filePath: directory).appending(path: name), options: .atomic)
        return "\(directory)/\(name)"
      }
    case .tensorboard:
      let directory = output ?? "tensorboard"
      for run in report.runs {
        var files = EventFiles(of: run, in: directory)
        try files.update()
      }
      return [directory]
    }
    let file = output ?? "report.\(format.rawValue)"
    try OutputFile(path: file).write(contents)
    return [file]
  }
}
