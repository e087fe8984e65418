import ByzAdversary
import ByzProtocol
import ByzSchema
import Testing

@testable import ByzTopology

/// How a topology and its options give faults to nodes, and which of these count towards f.
@Suite struct FailureTests {
  private static let sites = """
    model: {analytic: quadratic}
    training: {steps: 40}
    servers:
      byzantine: 1
      nodes: [{id: server-0, site: a}, {id: server-1, site: b}, {id: server-2, site: c}, {id: server-3, site: d}]
    workers:
      byzantine: 1
      nodes: [{id: worker-0, site: a}, {id: worker-1, site: b}, {id: worker-2, site: c}, {id: worker-3, site: d}]

    """

  private func faults(_ section: String, set: [String] = [], options: [String] = []) throws -> [NodeID: String] {
    try Examples.read(Self.sites + "faults: \(section)", set: set, faults: options).faults.mapValues(\.description)
  }

  @Test func aServerOfASiteNeedsAnAddressOnlyIfItHasAHost() throws {
    let topology = try Examples.read(Self.sites, faults: ["a=restart:step=3", "a=zero"])
    #expect(try Examples.read(topology.yaml) == topology)
    let problems = Examples.problems(Self.sites, set: ["servers.nodes.0.host=alpha"])
    #expect(problems.joined().contains("servers.nodes.0.address: missing"))
  }

  @Test func theEntriesOfAFileAddUp() throws {
    let found = try faults("{a: restart, server-0-1: pause, b: zero, worker-1: none}")
    #expect(found == [.server(0): "restart + pause", .server(1): "pause + zero", .worker(0): "restart"])
  }

  @Test func optionsAddUpAndReplaceTheEntriesOfTheFile() throws {
    let found = try faults("{a: restart}", options: ["worker-0=reversed", "worker-0=slow"])
    #expect(found == [.server(0): "restart", .worker(0): "reversed + slow"])
  }

  @Test func anAssignmentReplacesTheEntriesOfTheFile() throws {
    let found = try faults("{a: restart}", set: ["faults.worker-0=slow"])
    #expect(found == [.server(0): "restart", .worker(0): "slow"])
  }

  @Test func anAssignmentAlsoReplacesLaterEntries() throws {
    let found = try faults("{worker-0: zero, a: restart}", set: ["faults.worker-0=slow"])
    #expect(found == [.server(0): "restart", .worker(0): "slow"])
  }

  @Test func theLastStepIsNotBeyondTheRun() {
    #expect(Examples.problems(Self.sites, faults: ["a=crash:step=40"]).isEmpty)
  }

  @Test(arguments: [
    ("e=crash", "such as worker-5-9, or of a site: a, b, c, d"), ("a=mimic", "'mimic' is not for servers"),
    ("a=crash:step=41", "'step' of 'crash' is 41, but the run has only 40 steps"),
    ("a=zero:from=41", "'from' of 'zero' is 41, but the run has only 40 steps"),
    ("a=slow:ms=5+drop", "join several faults with ' + '"), ("worker-0=zero+drop", "join several faults with ' + '"),
  ])
  func mistakes(option: String, message: String) {
    let problems = Examples.problems(Self.sites, faults: [option])
    #expect(problems.count == 1)
    #expect(problems.joined().contains(message), "\(problems)")
  }

  @Test(
    arguments: [
      (["worker-0-3=restart + pause + partition + slow + drop:for_ms=5", "worker-3=zero"], nil),
      (["worker-0=crash"], nil), (["worker-0-1=flood"], "2 workers attack, but workers.byzantine is 1"),
      (["worker-0-1=crash"], "2 workers fail in a way that counts as faulty, but"),
      (["server-0-1=restart:lose_checkpoints=1"], "2 servers fail in a way"),
      (["worker-0=zero", "worker-1=drop"], "1 worker attacks and 1 worker fails in a way"),
    ] as [([String], String?)])
  func onlyAttacksAndLastingFailuresCountTowardsTheBounds(options: [String], start: String?) throws {
    let topology = try Examples.read(Self.sites, faults: options)
    #expect(topology.isBeyondBounds == (start != nil))
    if let start { #expect(topology.warnings.contains { $0.hasPrefix(start) }) }
  }

  @Test func aRestartCountsIfTheServersCannotBeginAGeneration() throws {
    let fields = ["protocol=synchronous", "servers={count: 3, byzantine: 1}"]
    let topology = try Examples.read(Examples.analytic, set: fields, faults: ["server-0=restart", "server-1=pause"])
    #expect(topology.attackers.isEmpty)
    #expect(topology.countsAsFaulty(.server(0)))
    #expect(!topology.countsAsFaulty(.server(1)))
  }

  @Test func anArgumentIsWrittenAsInATopology() throws {
    let failure = try InjectedFailure(argument: "pause:step=3,ms=20")
    #expect(failure == InjectedFailure(.pause, ["step": 3, "ms": 20]))
  }

  @Test(arguments: [
    ("reversed", "this is an attack"), ("pause + crash", "give one failure"), ("none", "give one failure"),
    ("kill", "did you mean 'crash'?"), ("pause:ms=0", "'ms' of 'pause' must be from 1"),
  ])
  func anArgumentMustBeOneValidFailure(argument: String, message: String) {
    let error = #expect(throws: TopologyError.self) { try InjectedFailure(argument: argument) }
    let problems = error?.problems ?? []
    #expect(problems.joined().contains(message), "\(problems)")
  }
}
