import ByzRunStore
import Foundation
import TestSupport
import Testing

@testable import CommandSupport

/// Runs in a browser, Prometheus and TensorBoard. `scripts/test viewers` installs these programs, and runs the tests.
@Suite(.slow, .serialized) struct ViewerTests {
  private let topology = "\(Repository.root)/topologies/quadratic.yaml"

  @Test func aBrowserShowsTheRunsNumbers() throws {
    let directory = TemporaryDirectory()
    let run = try simulated(in: directory)
    let loss = try #require(RunFiles(path: run).summary().loss)
    let report = "\(directory.path)/report.html"
    #expect(try Program.run("report", run, "--output", report).status == 0)
    let port = try freePorts(1)[0]
    let page = try Running(["report", "--page", run, "--port", "\(port)"])
    defer { page.process.terminate() }
    #expect(page.waits(for: "http://localhost:\(port)/") && page.waits(for: "/\n"))
    let live = try Viewers.pageInBrowser(String(try #require(page.seen.firstMatch(of: /http:\S+/)).0))
    // The script of the page adds this text after its first update.
    #expect(live.contains("The run has ended."))
    for shown in [live, try Viewers.pageInBrowser("file://\(report)")] {
      let figure = try #require(shown.firstMatch(of: /<figure id="loss">.*?<\/figure>/.dotMatchesNewlines()))
      #expect(figure.output.contains("Last: \(String(format: "%.4g", loss))."))
      // After the legend, a line for each honest server, with a point for each evaluation.
      let lines = figure.output.matches(of: /<path class="line[^>]* d="([^"]*)"/).dropFirst(4)
      #expect(lines.count == 4, "\(figure.output)")
      #expect(lines.allSatisfy { $0.1.matches(of: /[ML]/).count == 10 }, "\(figure.output)")
    }
  }

  @Test func prometheusAcceptsTheFigures() throws {
    let directory = TemporaryDirectory()
    let port = try freeMetricsPort()
    let launch = try Running([
      "launch", topology, "--set", "training.steps=100000", "--run-directory", "\(directory.path)/run", "--metrics",
      "\(port)",
    ])
    defer { launch.process.terminate() }
    #expect(launch.waitsForSteps())
    for (node, port) in [("server-1", port + 1), ("worker-5", port + 105)] {
      var metricsText = ""
      #expect(
        try eventually(in: "\(directory.path)/run/nodes/\(node)") {
          metricsText = try page(at: port)
          return metricsText.contains("byzsgd_arrived_ratio")
        })
      let result = try Viewers.run("promtool", ["check", "metrics"], input: metricsText)
      #expect(result.status == 0 && result.output.isEmpty, "\(result.output)\n\(metricsText)")
    }
  }

  @Test func tensorBoardReadsTheCurves() throws {
    let directory = TemporaryDirectory()
    let run = try simulated(in: directory)
    let loss = try #require(RunFiles(path: run).summary().loss)
    let files = "\(directory.path)/events"
    #expect(try Program.run("report", run, "--format", "tensorboard", "--output", files).status == 0)
    let program = """
      import sys
      from tensorboard.backend.event_processing.event_accumulator import EventAccumulator
      events = EventAccumulator(sys.argv[1]); events.Reload()
      points = events.Scalars("loss")
      print(len(points), points[-1].step, "%.4g" % points[-1].value)
      """
    let result = try Viewers.run(
      Python.interpreter, ["-c", program, "\(files)/run/server-0"])
    #expect(result.output == "10 200 \(String(format: "%.4g", loss))\n")
  }

  private func simulated(in directory: TemporaryDirectory) throws -> String {
    let run = "\(directory.path)/run"
    #expect(try Program.run("simulate", topology, "--run-directory", run).status == 0)
    return run
  }

  /// A node's metrics page; empty if it does not answer.
  private func page(at port: Int) throws -> String {
    let program = "import sys, urllib.request as r; print(r.urlopen(sys.argv[1]).read().decode(), end='')"
    return try Viewers.run(Python.interpreter, ["-c", program, "http://localhost:\(port)/metrics"]).output
  }
}

/// The programs that show runs.
private enum Viewers {
  /// The HTML of a page after a browser has executed its scripts.
  static func pageInBrowser(_ address: String) throws -> String {
    try run(
      "chromium",
      ["--headless", "--no-sandbox", "--disable-gpu", "--virtual-time-budget=3000", "--dump-dom", address]
    ).output
  }

  static func run(_ program: String, _ arguments: [String], input: String = "") throws -> (
    status: Int32, output: String
  ) {
    let process = Process()
    let given = Pipe()
    let output = Pipe()
    process.executableURL = URL(filePath: "/usr/bin/env")
    process.arguments = [program] + arguments
    process.standardInput = given
    process.standardOutput = output
    process.standardError = FileHandle.nullDevice
    try process.run()
    try given.fileHandleForWriting.write(contentsOf: Data(input.utf8))
    try given.fileHandleForWriting.close()
    let text = try output.fileHandleForReading.readToEnd() ?? Data()
    process.waitUntilExit()
    return (process.terminationStatus, String(decoding: text, as: UTF8.self))
  }
}
