import ByzProtocol
import ByzRunStore
import Foundation
import TestSupport
import Testing

@testable import CommandSupport

/// Real nodes fail, and the first line about that names the right one.
@Suite(.slow, .serialized) struct IncidentTests {
  private let directory = TemporaryDirectory()
  private var files: RunFiles { RunFiles(path: directory["run"]) }

  private static let endless = """
    model: {analytic: quadratic}
    training: {steps: 10000000}
    servers: {count: 5, byzantine: 1}
    workers: {count: 4, byzantine: 1}
    """

  private func launch(_ topology: String, _ options: String...) throws -> Running {
    try Running(["launch", directory.write(topology, to: "topology.yaml"), "--run-directory", files.path] + options)
  }

  /// A run of one server and two workers. The program of worker-1 executes `statement` at step 5, up to `times` times.
  private func launch(failingWith statement: String, times: Int = 1, limit: String = "null") throws -> Running {
    let program = """
      import byzsgd, os, threading
      for task in byzsgd.tasks(dict(w=[0.0])):
          if task.gradient:
              with open("\(directory["attempts"])", "a") as attempts:
                  if (task.worker.index, task.step) == (1, 5) and attempts.tell() < \(times):
                      print(file=attempts, flush=True)
                      \(statement)
              task.gradient["w"] = 1
          task.answer(loss=1)
      """
    _ = try directory.write(program, to: "own.py")
    return try launch(
      "{model: {python: own.py, step_limit_ms: \(limit)}, training: {steps: 10}, "
        + "servers: {count: 1}, workers: {count: 2}}"
    )
  }

  private func firstTrouble(in errors: String) -> String {
    let lines = errors.split(separator: "\n").filter { !$0.hasPrefix("warning:") }
    return String(lines.first { $0.contains(/server-|worker-|stalled/) } ?? "")
  }

  private func stop(_ run: Running) throws -> Program.Result {
    run.process.interrupt()
    return try run.wait()
  }

  private func incidents() throws -> [String] {
    try (files.summary().incidents ?? []).map { "\($0.node) \($0.state)\($0.isInjected ? " injected" : "")" }
  }

  @Test func injectedFailuresAreShownEverywhere() throws {
    let run = try launch(Self.endless, "--no-restart")
    defer { run.process.terminate() }
    let pause = try Program.run("inject", files.path, "server-1", "pause:ms=3600000,step=5")
    try #require(pause.status == 0, "\(pause)")
    #expect(run.waits(for: "paused"))
    #expect(firstTrouble(in: run.seen).hasPrefix("server-1 is paused (since step"), "\(run.seen)")
    let process = try #require(files.process(of: "server-1"))
    #expect(try Program.run("status", files.path).output.contains(Regex("server-1 .* \(process) +[0-9]+  paused")))
    try #require(eventually(in: files.path) { files.isPaused("server-1") })
    kill(process, SIGCONT)
    #expect(run.waits(for: "server-1 was paused"))
    let restart = try Program.run("inject", files.path, "worker-2", "restart")
    #expect(restart.output.hasPrefix("worker-2: injected restart (process "), "\(restart)")
    let crash = try Program.run("inject", files.path, "server-1", "crash")
    #expect(crash.output == "server-1: injected crash (process \(process))\n")
    #expect(run.waits(for: "server-1 is down"))
    #expect(try Program.run("status", files.path, "--json").output.contains("\"state\" : \"down\""))
    #expect(try Program.run("inject", files.path, "server-1", "crash").errors.contains("is not running"))
    #expect(try Program.run("inject", files.path, "server-1", "restart").status == 0)
    #expect(try stop(run).output.contains("server-1 was paused for"))
    let expected = ["server-1 paused", "worker-2 restarting", "server-1 down", "server-1 restarting"]
    #expect(try incidents() == expected.map { "\($0) injected" })
    let report = try files.report()
    #expect(report.contains("<strong>was paused</strong>"))
    for incident in ["server-1 was paused", "worker-2 was restarting", "server-1 was down"] {
      #expect(try report.contains(Regex("<td>\(incident)[^<]*injected")))
    }
    #expect(try Program.run("inject", files.path, "server-0", "crash").errors.contains("is over"))
  }

  @Test func aKilledServerIsNamedAndNoLinkLeadsASignalToIt() throws {
    let run = try launch(Self.endless)
    try #require(run.waitsForSteps())
    let victim = files.nodeDirectory(of: "server-0")
    for path in ["hard/nodes/server-0/log.txt", "hard/nodes/worker-0/log.txt", "soft/nodes/none"] {
      _ = try directory.write("", to: path)
    }
    for node in ["server-0", "worker-0"] { link("\(victim)/lock", directory["hard/nodes/\(node)/lock"]) }
    symlink(victim, directory["soft/nodes/server-0"])
    for (forged, node) in [("hard", "server-0"), ("hard", "worker-0"), ("soft", "server-0")] {
      #expect(try Program.run("inject", directory[forged], node, "crash").errors.contains("is not that node"))
    }
    kill(try #require(files.process(of: "server-3")), SIGKILL)
    #expect(run.waits(for: "was restarting"))
    #expect(firstTrouble(in: try stop(run).errors).contains(/^server-3 .* restarting .* killed by signal 9/))
    #expect(try incidents() == ["server-3 restarting"])
  }

  @Test func aPartitionIsBlamedOnItsSmallerSide() throws {
    let run = try launch(Self.endless, "--fault", "server-1-2=partition:step=5,ms=600000,group=1")
    #expect(run.waits(for: "stalled"))
    #expect(firstTrouble(in: try stop(run).errors).contains(/^(each of )?server-[12, ]* is cut off/), "\(run.seen)")
    #expect(try incidents().sorted() == ["server-1 cutOff injected", "server-2 cutOff injected"])
  }

  @Test func aHungProgramIsNotBlamedOnTheServer() throws {
    let run = try launch(failingWith: "threading.Event().wait()")
    #expect(run.waits(for: "stalled"))
    #expect(firstTrouble(in: run.seen).hasPrefix("worker-1 has computed in its program for"), "\(run.seen)")
    #expect(run.seen.contains(/stalled: worker-1 has computed in its program for \d+ s; server-0 must wait/))
    #expect(
      eventually(in: files.nodeDirectory(of: "worker-1")) { files.log(of: "worker-1").contains("has computed for") })
    #expect(try Program.run("inject", files.path, "worker-1", "crash").status == 0)
    #expect(try run.wait().status == 1)
  }

  @Test(arguments: [
    ("raise RuntimeError('CUDA out of memory')", "out of memory"), ("bytearray(1 << 60)", "MemoryError"),
    ("threading.Event().wait()", "step_limit_ms: 3000"), ("os.abort()", "signal 6"),
  ])
  func aProgramIsRestarted(statement: String, cause: String) throws {
    let result = try launch(failingWith: statement, limit: "3000").wait()
    #expect(result.status == 0)
    #expect(result.output.contains(cause), "\(result)")
    #expect(try incidents() == ["worker-1 restarting"])
  }

  @Test(arguments: [("MemoryError", 3), ("KeyError", 1)]) func aLastingErrorEndsItsWorker(error: String, attempts: Int)
    throws
  {
    let result = try launch(failingWith: "raise \(error)", times: 100).wait()
    #expect(try firstTrouble(in: result.errors).contains(Regex("^worker-1 .*\(error)")), "\(result)")
    #expect(FileManager.default.contents(atPath: directory["attempts"])?.count == attempts)
    #expect(try files.report("--quote-program").contains(Regex("worker-1 was down[^<]*\(error)")))
    #expect(try !files.report().contains(error))
  }

  /// The program answers only after its node has been paused for longer than the limit.
  @Test func aPauseDoesNotCountTowardsTheLimit() throws {
    let events = "\(files.nodeDirectory(of: "worker-1"))/events.jsonl"
    let pause =
      "\(Program.path) inject \(files.path) worker-1 pause:ms=4000 && "
      + "until grep -q continued \(events); do sleep 0.05; done"
    #expect(try launch(failingWith: "os.system('\(pause)')", limit: "3000").wait().status == 0)
    #expect(try incidents() == ["worker-1 paused injected"])
  }

  @Test(.enabled(if: geteuid() == 0, "mounting needs root")) func aFullDiskIsNamed() throws {
    let script = """
      mkdir "$2" && mount -t tmpfs -o size=20m none "$2" || exit
      ("$0" inject "$2/run" worker-0 pause:ms=1,step=5; cat /dev/zero >"$2/filler") >/dev/null 2>&1 &
      exec "$0" launch "$1" --run-directory "$2/run" --set checkpoint.every=0
      """
    let topology = try directory.write(Self.endless, to: "topology.yaml")
    let run = try Running(
      ["--mount", "sh", "-c", script, Program.path, topology, directory["small"]], program: "/usr/bin/unshare")
    #expect(run.waits(for: "unable to write"))
    let afterPause = run.seen.replacing(/worker-0 (is|was) paused/, with: "")
    #expect(firstTrouble(in: afterPause).contains(/unable to write its files .*No space left on device/), "\(run.seen)")
    _ = try stop(run)
  }

  @Test func aHealthyRunHasNoIncidentAndWarnsOnce() throws {
    let topology = try directory.write(Self.endless, to: "topology.yaml")
    let script = #"exec "$0" launch "$1" --run-directory "$2" --set training='{steps: 50, aggregation: average}' 2>&1"#
    let result = try Running(["-c", script, Program.path, topology, files.path], program: "/bin/sh").wait()
    #expect(result.output.ranges(of: "tolerates no Byzantine worker").count == 1, "\(result)")
    #expect(try incidents() == [])
    #expect(try Program.run("status", files.path).output.ranges(of: " 50  finished").count == 9)
  }

  @Test func twoOfThreeSitesCompleteARun() throws {
    let topology = """
      model: {analytic: quadratic}
      training: {steps: 1000}
      servers: {count: 3}
      workers: {count: 3}
      quorum: {servers: 2, workers: 2, linger_ms: 300}
      faults: {server-2: "crash:step=5", worker-2: "crash:step=5"}
      """
    let result = try launch(topology).wait()
    #expect(result.output.hasPrefix("completed: 1000 steps"), "\(result)")
    #expect(!result.errors.contains("exceeds the bounds"))
  }
}
