import ByzMetrics
import ByzModels
import ByzNumerics
import ByzProtocol
import ByzSystem
import ByzTopology
import Foundation
import TestSupport
import Testing

@testable import ByzHistory
@testable import ByzReport
@testable import ByzRunStore

/// Every value in the summary is calculated by hand here.
@Suite struct SummaryTests {
  private let temporary = TemporaryDirectory()
  private var directory: RunDirectory { RunDirectory(path: temporary["run"]) }

  private func topology() throws -> Topology {
    try Topology(
      yaml: """
        model: {architecture: logistic}
        data: {dataset: mnist, path: /nowhere}
        training: {steps: 11}
        servers: {count: 5, byzantine: 1}
        workers: {count: 4, byzantine: 1}
        faults: {server-4: reversed}
        """, file: "test.yaml")
  }

  private func summary(
    of id: NodeID, step: Int, first: Double, last: Double, accuracy: Double?
  ) -> NodeSummary {
    NodeSummary(
      id: "\(id)", fault: nil, outcome: .completed, reason: nil, step: step, startedAt: 90, firstStepAt: first,
      lastStepAt: last, accuracy: accuracy, loss: accuracy, evaluatedStep: step,
      dropped: ["worker-3": ["late": 1]],
      usage: [usage(at: 1, seconds: first), usage(at: step, seconds: last)], seed: 1,
      topologyDigest: (try? topology().digestText) ?? "", version: "")
  }

  private func usage(at step: Int, seconds: Double) -> ResourceUsage {
    var cpu = CPUTime()
    cpu.machine = seconds
    cpu.network = 2 * seconds
    return ResourceUsage(step: step, residentBytes: 100 + step, proportionalBytes: 50 * step, cpu: cpu)
  }

  @Test func putsARunTogether() throws {
    let topology = try topology()
    let shift: [Float] = [0, 0, 3]
    for index in [0, 1, 2, 4] {
      let id = NodeID.server(index)
      try directory.makeDirectory(of: id)
      let accuracy = [0.9, 0.7, 0.8, 0, 0.1][index]
      try JSON.write(
        summary(
          of: id, step: 11, first: 101 + Double(index), last: 111 + 2 * Double(index), accuracy: accuracy),
        to: directory.summary(of: id))
      try MetricsLog(path: directory.metrics(of: id)).write(.sent(["model": .init(messages: 2, bytes: 10)]))
      if index < 3 {
        let parameters = Vector([4, shift[index]] + [Float](repeating: 0, count: 7848))
        try Safetensors.write(
          [.init(vector: parameters, tensors: topology.model.tensors)], to: directory.checkpoint(of: id, step: 11))
      }
    }
    let run = build(topology, in: directory, launchedAt: 100, lost: [.server(3)])
    // The slowest honest server is server-2: first step at 103, last at 115, ten steps between.
    #expect(run.steps == 11 && run.seconds == 12 && run.stepsPerSecond == 10.0 / 12)
    #expect(run.secondsToFirstStep == 3)
    #expect(run.accuracy == 0.8)
    // Models (4, 0), (4, 0), (4, 3): norms 4, 4, 5 and a largest distance of 3.
    #expect(abs((run.modelSpread ?? 0) - 3 / (13.0 / 3)) < 1e-9)
    #expect(run.lost == ["server-3"] && run.servers.map(\.honest) == [true, true, true, true, false])
    // No server has left a line about a step.
    #expect(run.workers[0].selected == nil && run.workers[0].arrived == nil)
    // Honest nodes that were not lost: servers 0 to 2.
    #expect(run.messagesSent == ["model": 6] && run.bytesSent == ["model": 30])
    // The four servers with files, including the faulty one.
    #expect(run.modelsPerStep == 8.0 / 11 && run.pulled == nil)
    #expect(run.messagesDropped == ["worker-3": ["late": 3]])
    #expect(run.memory["server"]?.residentBytes == 111 && run.memory["worker"] == nil)
    // In ten steps the servers used 10, 11, 12 and 14 seconds and twice that; the last one is not honest.
    #expect(run.cpuSecondsPerStep["server"]?.machine == 1.2)
    #expect(run.cpuSecondsPerStep["server"]?.network == 2.4)
    #expect(abs((run.cpuSecondsPerStep["all"]?.total ?? 0) - 3 * 4.7) < 1e-9)
    let text = run.text(directory: directory)
    #expect(text.hasPrefix("completed: 11 steps in 12.0 s (0.8 steps/s), accuracy 0.8000"))
    var resumed = run
    resumed.timedSteps = 5
    #expect(resumed.text(directory: directory).hasPrefix("completed: 11 steps, the last 5 in 12.0 s"))
    #expect(text.contains(#/server-3 +none +lost at step 0/#))
    #expect(text.contains(#/server-4 +reversed /#))
    #expect(run.counterLines.isEmpty)
  }

  /// All models together may be larger than the memory.
  @Test func modelsAreComparedInParts() throws {
    let topology = try topology()
    let ends: [Float] = [0, 3, 0]
    for (index, end) in ends.enumerated() {
      try directory.makeDirectory(of: .server(index))
      let parameters = Vector([4] + [Float](repeating: 0, count: 7848) + [end])
      try Safetensors.write(
        [.init(vector: parameters, tensors: topology.model.tensors)],
        to: directory.checkpoint(of: .server(index), step: 11))
    }
    // Norms 4, 5 and 4, and a largest distance of 3; server-3 has left nothing.
    for elements in [1 << 24, 3 * 1000, 3 * 7849] {
      let spread = directory.modelSpread(of: (0..<4).map { .server($0) }, in: topology, holding: elements)
      #expect(abs((spread ?? 0) - 3 / (13.0 / 3)) < 1e-9)
    }
    #expect(directory.modelSpread(of: [.server(0), .server(3)], in: topology) == nil)
  }

  /// Server-4 and worker-3 are faulty; of four steps, servers have worker-3 in their quorum in two and three, workers
  /// have server-4 in theirs in one and none.
  @Test func countsArrivedAndForgedVectors() throws {
    let topology = try Topology(
      yaml: """
        model: {analytic: quadratic, dimension: 1}
        training: {steps: 4}
        servers: {count: 5, byzantine: 1}
        workers: {count: 4, byzantine: 1}
        faults: {server-4: random, worker-3: mimic}
        """, file: "test.yaml")
    func record(_ id: NodeID, _ reports: [Report]) throws -> NodeSummary {
      let record = try NodeRecord(of: id, in: topology, directory: directory)
      for report in reports { record.note(report) }
      return try record.finish(.completed, reason: nil, traffic: TrafficCounters())
    }
    let honest = (0..<3).map { NodeID.worker($0) }
    let attacker = NodeID.worker(3)
    for (server, arrived) in [(0, 2), (1, 3), (4, 4)] {
      let summary = try record(
        .server(server),
        (0..<4).map { step in
          .updated(
            step: step + 1, parameters: Vector([1]), contributors: honest + (step < arrived ? [attacker] : []),
            selected: [honest[0]])
        })
      #expect(summary.step == 4)
    }
    let servers = (0..<4).map { NodeID.server($0) }
    for (worker, arrived) in [(0, 1), (1, 0), (3, 4)] {
      let estimates = (0..<4).map { step in
        Report.estimated(step: step, loss: 1, contributors: servers + (step < arrived ? [.server(4)] : []))
      }
      let forgeries = (0..<3).map { Report.forged(step: $0, samples: 2, areOverheard: $0 > 0) }
      let summary = try record(.worker(worker), worker == 3 ? estimates + forgeries : estimates)
      #expect(summary.step == 4)
    }
    let run = build(topology, in: directory, launchedAt: 0)
    // Only honest nodes count: the median of the servers, and the mean of the workers.
    #expect(run.workers[3].arrived == 0.625 && run.workers[0].arrived == 1 && run.workers[3].selected == 0)
    #expect(run.servers[4].arrived == 0.125 && run.servers[0].arrived == 1)
    #expect(run.workers[3].forged == NodeSummary.Forgeries(overheard: 2, estimated: 1))
    #expect(run.workers[0].forged == nil)
    let text = run.text(directory: directory)
    #expect(text.contains(#/worker-3 +mimic .* 0.00 +62 %\n/#))
    #expect(text.contains(#/ random .* 12 %\n/#))
    #expect(run.workers[3].metricTexts.last == "forged from honest momentums in 2 steps and from estimates in 1")
    let lines = try String(contentsOfFile: directory.metrics(of: attacker), encoding: .utf8)
    #expect(lines.contains("\"forged\":1,\"estimated\":2}") && lines.contains("\"forged\":3,\"overheard\":2}"))
  }

  /// A restarted server has also written the steps of its earlier process, so the shares cover the whole run.
  @Test func sharesAreOfAllProcessesOfAServer() throws {
    let topology = try topology()
    for server in topology.quorums.serverIDs {
      for steps in [1...8, 9...11] {
        let record = try NodeRecord(of: server, in: topology, directory: directory)
        for step in steps {
          let workers = (0..<4).map { NodeID.worker($0) }.filter { $0.index != 3 || step > 8 }
          record.note(.updated(step: step, parameters: Vector([1]), contributors: workers, selected: [workers[1]]))
        }
        _ = try record.finish(.completed, reason: nil, traffic: TrafficCounters())
      }
    }
    let run = build(topology, in: directory, launchedAt: 0)
    #expect(run.workers.map(\.arrived) == [1, 1, 1, 3.0 / 11] && run.workers.map(\.selected) == [0, 1, 0, 0])
    let text = run.text(directory: directory)
    #expect(text.contains(#/worker-0 to 2 .* 0.00 to 1.00 +100 %\n/#))
    #expect(text.contains(#/worker-3 .* 0.00 +27 %\n/#))
  }

  /// Names as the file has them, between backticks.
  @Test func thePageNamesEachField() throws {
    let page = try String(
      contentsOfFile: "\(Repository.root)/Documentation/output.md", encoding: .utf8)
    let section = try #require(page.components(separatedBy: "\n## ").first { $0.hasPrefix("summary.json") })
    let run = build(try topology(), in: directory, launchedAt: 0)
    let parts: [Any] = [
      run, run.servers[0], run.workers[0], NodeSummary.Forgeries(),
      RunSummary.Memory(residentBytes: 0, proportionalBytes: 0),
    ]
    let fields = parts.flatMap { Mirror(reflecting: $0).children.compactMap(\.label) }
    #expect(fields.contains("modelsPerStep") && fields.contains("unusableExamples"))
    for field in fields {
      let name = field.map { $0.isUppercase ? "_\($0.lowercased())" : "\($0)" }.joined()
      #expect(section.contains("`\(name)`"), "Documentation/output.md does not explain \(name)")
    }
  }

  /// Each node is restarted after step 2.
  @Test func metricsAreOfAllProcesses() throws {
    let topology = try Topology(
      yaml: """
        model: {analytic: quadratic, dimension: 1}
        training: {steps: 4, evaluate_every: 2}
        servers: {count: 5, byzantine: 1}
        workers: {count: 4, byzantine: 1}
        """, file: "test.yaml")
    for node in topology.quorums.nodeIDs {
      for (step, accuracy) in [(2, 0.9), (4, 0.7)] {
        let record = try NodeRecord(of: node, in: topology, directory: directory)
        if node.role == .server {
          record.note(.updated(step: step, parameters: Vector([1]), contributors: [], selected: []))
          record.note(Evaluation(accuracy: accuracy, loss: 1), step: step)
        } else {
          let servers = (0..<(step / 2)).map { NodeID.server($0) }
          for done in (step - 2)..<step { record.note(.estimated(step: done, loss: 1, contributors: servers)) }
        }
        var traffic = TrafficCounters()
        if node.role == .server { traffic.sent = ["model": .init(messages: step, bytes: 10 * step)] }
        _ = try record.finish(step == 4 ? .completed : .interrupted, reason: nil, traffic: traffic)
      }
    }
    #expect(
      RunHistory(of: topology, in: directory).updated().sent["model"] == TrafficCounters.Sent(messages: 30, bytes: 300))
    let run = build(topology, in: directory, launchedAt: 0)
    #expect(run.accuracy == 0.7 && run.bestAccuracy == 0.9)
    #expect(run.messagesSent == ["model": 30] && run.bytesSent == ["model": 300] && run.modelsPerStep == 7.5)
    #expect(run.servers.map(\.arrived) == [1, 0.5, 0, 0, 0])
  }

  /// Ten steps, after five of which all servers were stopped; server-0 was killed in the end, and has made the last one
  /// only. Each sends eight models a step.
  @Test func figuresOfAResumedRunAreOfTheWholeRun() throws {
    let topology = try Topology(
      yaml: """
        model: {analytic: quadratic, dimension: 4}
        training: {steps: 10, evaluate_every: 5}
        servers: {count: 5, byzantine: 1}
        workers: {count: 4, byzantine: 1}
        """, file: "test.yaml")
    for server in topology.quorums.serverIDs {
      for steps in server.index == 0 ? [1...5, 6...9, 10...10] : [1...5, 6...10] {
        var time = 100 * Double(steps.lowerBound)
        let record = try NodeRecord(
          of: server, in: topology, directory: directory, isContinued: steps.lowerBound == 6, clock: .virtual { time })
        for step in steps {
          time += 1
          record.note(.updated(step: step, parameters: Vector([1, 2, 3, 4]), contributors: [], selected: []))
        }
        record.note(Evaluation(accuracy: steps.lowerBound == 1 ? 0.75 : 0.5, loss: 1), step: steps.upperBound)
        var traffic = TrafficCounters()
        traffic.sent["model"] = .init(messages: 8 * steps.count, bytes: 1)
        _ = try record.finish(steps.contains(10) ? .completed : .interrupted, reason: nil, traffic: traffic)
      }
    }
    let run = build(topology, in: directory, launchedAt: 600)
    #expect(run.bestAccuracy == 0.75 && run.accuracy == 0.5)
    #expect(run.modelsPerStep == 40)
    // The slowest server has restarted at the last step.
    #expect(run.timedSteps == 0)
    #expect(run.secondsToFirstStep == 1)
  }

  @Test func aRunOfWhichNothingIsLeftHasASummary() throws {
    let run = build(try topology(), in: directory, launchedAt: 100, lost: Set(try topology().quorums.nodeIDs))
    #expect(run.steps == 0 && run.accuracy == nil && run.seconds == nil && run.modelSpread == nil)
    #expect(run.modelsPerStep == nil)
    #expect(run.text(directory: directory).hasPrefix("failed: 0 steps\n  lost server-0, server-1,"))
  }

  @Test(arguments: ["exited with status 1", nil]) func anErrorThatEndsTheRunIsPrintedOnce(exit: String?) throws {
    var incident = Period(of: .worker(0), .down, from: 101)
    incident.exit = exit
    incident.error = "wrong shapes"
    try directory.makeDirectory(of: .worker(0))
    try directory.write(topology())
    var tolerated = build(try topology(), in: directory, launchedAt: 100, lost: [.worker(0)])
    tolerated.incidents = [incident]
    #expect(tolerated.text(directory: directory).contains("wrong shapes"))
    var run = build(try topology(), in: directory, launchedAt: 100, lost: [.worker(0), .worker(1)])
    run.reasons = ["worker-0: wrong shapes"]
    run.incidents = [incident]
    let text = run.text(directory: directory)
    #expect(text.ranges(of: "wrong shapes").count == 1)
    #expect(text.contains("its process \(exit ?? "failed")"))
  }

  /// Two workers have diverged at step 2, and all others were stopped then. Server-0 was just starting again.
  @Test func stepsOfADivergedRun() throws {
    let topology = try shortRun()
    func end(_ node: NodeID, _ outcome: Outcome, after steps: Int) throws {
      let record = try NodeRecord(of: node, in: topology, directory: directory)
      for step in 0..<steps {
        record.note(
          node.role == .worker
            ? .estimated(step: step, loss: 1, contributors: [])
            : .updated(step: step + 1, parameters: Vector([1, 2, 3, 4]), contributors: [], selected: []))
      }
      _ = try record.finish(outcome, reason: "so it was", traffic: TrafficCounters())
    }
    for server in 0..<5 { try end(.server(server), .interrupted, after: server == 0 ? 0 : 2) }
    for worker in 0..<4 { try end(.worker(worker), worker < 2 ? .diverged : .interrupted, after: 2) }
    let run = try directory.summarize(topology)
    #expect(run.outcome == .diverged && run.steps == 2 && run.lost == [])
    #expect(run.text(directory: directory).hasPrefix("diverged: 2 steps"))
  }

  /// No server has a summary, but their metrics show the step.
  @Test func stepsOfARunThatLostAllServers() throws {
    let topology = try shortRun()
    for server in 0..<5 {
      let record = try NodeRecord(of: .server(server), in: topology, directory: directory)
      record.note(
        .updated(step: server == 4 ? 3 : 2, parameters: Vector([1, 2, 3, 4]), contributors: [], selected: []))
    }
    let run = try directory.summarize(topology)
    #expect(run.outcome == .failed && run.steps == 2 && run.lost.count == 9)
  }

  @Test func aFailureThatNeverHappenedIsAWarning() throws {
    let topology = try Topology(yaml: shortRun().yaml, file: "test.yaml", faults: ["worker-0-2=pause:step=2"])
    try directory.makeDirectories(for: topology)
    directory.record(StatusEvent(.injected, at: 100, failure: topology.failures[0]), of: .worker(1))
    let warnings = build(topology, in: directory, launchedAt: 0).warnings.filter { $0.contains("never happened") }
    #expect(warnings == ["the failure pause:step=2 never happened to worker-0, worker-2"])
  }

  @Test(arguments: [(NodeID.worker(0), true), (NodeID.worker(3), false), (NodeID.server(0), false)])
  func aLostNodeBesideAnAttackerOfItsRoleIsAWarning(lost: NodeID, warns: Bool) throws {
    let topology = try Topology(yaml: shortRun().yaml, file: "test.yaml", faults: ["worker-3=reversed"])
    try directory.makeDirectories(for: topology)
    let warnings = build(topology, in: directory, launchedAt: 0, lost: [lost]).warnings
    #expect(warnings.count { $0.contains("exceeds the bounds") } == (warns ? 1 : 0))
  }

  /// Only those of honest workers.
  @Test func lostGradientsAreCounted() throws {
    let topology = try Topology(
      yaml: shortRun().yaml.replacing("faults: {}", with: "faults: {worker-3: mimic}"), file: "test.yaml")
    for worker in [1, 3] {
      let record = try NodeRecord(of: .worker(worker), in: topology, directory: directory)
      for step in 0..<3 {
        if step != 1 { record.note(.nonFinite(step: step)) }
        record.note(.estimated(step: step, loss: step == 1 ? 1 : .nan, contributors: []))
      }
      _ = try record.finish(.completed, reason: nil, traffic: TrafficCounters())
    }
    let run = try directory.summarize(topology)
    #expect(run.workers.map(\.nonfinite) == [nil, 2, nil, 2])
    let text = run.text(directory: directory)
    #expect(
      text.contains("worker-1: the loss or the gradient was not finite in 2 of") && !text.contains("worker-3: the"))
    let lines = try String(contentsOfFile: directory.metrics(of: .worker(1)), encoding: .utf8)
    #expect(lines.contains("\"nonfinite\":1}") && lines.contains("\"step\":1,\"loss\":null"))
  }

  /// The first process is killed, and the second one belongs to a resumed run.
  @Test func fallbacksAreOfAllProcesses() throws {
    let topology = try Topology(yaml: shortRun().yaml, file: "test.yaml")
    for step in 0..<2 {
      let record = try NodeRecord(of: .worker(1), in: topology, directory: directory, isContinued: step > 0)
      var sample = GradientSample(gradient: Vector([0]), loss: 0, skippedExamples: 5 - step)
      sample.resets = 2
      sample.warnings = ["a\u{1B}[2J", "a\u{1B}[2J"]
      record.note(detailsOf: sample)
      record.note(.nonFinite(step: step))
      record.note(.estimated(step: step, loss: .nan, contributors: []))
      if step > 0 { _ = try record.finish(.interrupted, reason: nil, traffic: TrafficCounters()) }
      let worker = try directory.summarize(topology).workers[1]
      #expect(worker.unusableExamples == 5 && worker.resets == 2 * (step + 1) && worker.nonfinite == step + 1)
    }
    #expect(
      try directory.summarize(topology).text(directory: directory).contains("worker-1: its optimizer was reset in 4"))
    let warnings = try directory.summarize(topology).warnings.filter { $0.hasPrefix("the program of worker-1: a") }
    #expect(warnings.count == 1 && !warnings[0].contains("\u{1B}"))
  }

  /// JSON has no infinity, which would make writing the summary fail.
  @Test(arguments: [(0.0, 1e-308), (5.0, 5.0)]) func ratesAreFinite(first: Double, last: Double) throws {
    try directory.makeDirectory(of: .server(0))
    let summary = summary(of: .server(0), step: 11, first: first, last: last, accuracy: 0.5)
    try JSON.write(summary, to: directory.summary(of: .server(0)))
    let run = build(try topology(), in: directory, launchedAt: 0)
    #expect(run.steps == 11 && run.stepsPerSecond == nil)
    #expect(throws: Never.self) { try JSON.text(of: run) }
  }

  @Test func lastStepsBeforeTheFirstAreInvalid() throws {
    let summary = summary(of: .server(0), step: 11, first: 2, last: 1, accuracy: 0.5)
    #expect(summary.objection(of: .server(0), in: try topology()) == "its last step before its first")
  }

  /// Messages of unknown peers are counted by address.
  @Test(arguments: [
    ("192.0.2.7", true), ("2001:db8::7", true), ("fe80::1%eth0", true), ("unknown", true), ("worker-3", true),
    ("worker-4", false), ("192.0.2", false), ("192.0.2.7\u{1B}", false), ("", false), ("%x", false),
  ]) func unknownPeersAreListedByAddress(peer: String, isGood: Bool) throws {
    var summary = summary(of: .server(0), step: 11, first: 1, last: 2, accuracy: 0.5)
    summary.dropped = [peer: ["handshake": 3]]
    #expect((summary.objection(of: .server(0), in: try topology()) == nil) == isGood)
  }
}

@Suite struct ShownPathTests {
  @Test func pathsBelowTheCurrentDirectoryAreRelative() {
    let here = FileManager.default.currentDirectoryPath
    #expect(RunDirectory.shown("\(here)/runs/a") == "runs/a")
    #expect(RunDirectory.shown("\(here)-other/runs/a") == "\(here)-other/runs/a")
    #expect(RunDirectory.shown("/nowhere/a") == "/nowhere/a")
  }
}
