import ByzProtocol
import ByzTopology
import Testing

@testable import ByzLaunch

/// A launcher's decisions, with hosts that restart, hang and lie.
@Suite struct LaunchMachineTests {
  /// One host lies, and may have an earlier launch, like the others. They restart and hang for a while.
  @Test(arguments: 0..<25 as Range<UInt64>) func honestHostsReachEachGoal(seed: UInt64) throws {
    var run = try DrawnHosts(seed: seed, isNew: true)
    run.hosts[4].lie = DrawnHosts.Lie.allCases[Int(seed) % DrawnHosts.Lie.allCases.count]
    for index in 0..<4 {
      run.hosts[index].login = 500 * (1 + run.generator.index(below: 10))
      if run.generator.index(below: 3) == 0 { run.hosts[index].facts = HostStatus(launchedAt: 1, phase: .running) }
    }
    run.settle(.running, disturbs: true)
    #expect(run.now <= run.machine.lastDeadline)
    run.run(for: 60_000, disturbs: true)
    run.run(for: 130_000)
    for host in run.hosts.prefix(4) {
      #expect(host.facts == HostStatus(launchedAt: DrawnHosts.launch, phase: .running) && host.preparations == 1)
    }
    for (goal, phase) in [(LaunchGoal.stopped, HostStatus.Phase.ended), (.removed, .absent)] {
      let starts = run.hosts.map(\.starts)
      run.settle(goal, disturbs: true)
      #expect(run.now <= run.machine.lastDeadline)
      for (host, view) in zip(run.hosts.prefix(4), run.machine.hosts) where view.reachedAt != nil {
        #expect(host.facts.phase == phase)
      }
      // The command is repeated when the hosts are back.
      run.run(for: 110_000)
      run.settle(goal)
      #expect(run.hosts.prefix(4).allSatisfy { $0.facts.phase == phase } && run.hosts.map(\.starts) == starts)
    }
  }

  /// It gets the time for a login, and little more than the others took.
  @Test(arguments: DrawnHosts.Lie.allCases, [LaunchGoal.known, .running, .stopped, .removed])
  func aLiarDelaysNoCommandForLong(lie: DrawnHosts.Lie, goal: LaunchGoal) throws {
    var run = try DrawnHosts(isNew: false)
    run.hosts[2].lie = lie
    #expect(run.settle(goal) <= (lie == .hangs ? 61_000 : 18_000))
    #expect(!run.machine.areTooMany { $0.reachedAt == nil })
  }

  @Test(arguments: DrawnHosts.Lie.allCases) func tooManyLiarsStillMeetADeadline(lie: DrawnHosts.Lie) throws {
    var run = try DrawnHosts(isNew: false)
    for index in 0..<3 { run.hosts[index].lie = lie }
    #expect(run.settle(.stopped) <= 135_000)
  }

  @Test func nodesAreStartedAfterEachRestartOfTheirHosts() throws {
    var run = try DrawnHosts(isNew: false)
    run.settle(.running)
    for count in 1...20 {
      for index in 0..<5 { run.reboot(index, for: 3_000 * count) }
      run.run(for: 3_000 * count + 15_000)
      #expect(run.hosts.allSatisfy { $0.facts.phase == .running && $0.starts == count && $0.preparations == 0 })
    }
  }

  /// Its nodes would start without the record of what they have signed.
  @Test func aHostThatDoesNotSeeItsFilesGetsNoSecondOrder() throws {
    var run = try DrawnHosts(isNew: true)
    run.settle(.running)
    run.reboot(0, for: 0)
    let facts = run.hosts[0].facts
    run.hosts[0].facts = HostStatus(phase: .absent)
    run.run(for: 60_000)
    run.hosts[0].facts = facts
    run.run(for: 12_000)
    #expect(run.hosts[0].preparations == 1 && run.hosts[0].facts.phase == .running)
  }

  /// Their directories are mounted later, or are gone for good.
  @Test func hostsThatDoNotSeeTheirFilesHaveNotSentThem() throws {
    var run = try DrawnHosts(isNew: false)
    for index in 0..<3 { run.hosts[index].facts = HostStatus(phase: .absent) }
    #expect(run.settle(.stopped) < 5_000)
    #expect(run.machine.hosts.map { $0.reachedAt != nil } == [false, false, false, true, true])
    run.hosts[0].facts = HostStatus(launchedAt: DrawnHosts.launch, phase: .down)
    run.run(for: 2_000)
    #expect(run.machine.hosts[0].reachedAt != nil)
    run.settle(.removed)
    #expect(run.machine.hosts.allSatisfy { $0.reachedAt != nil })
  }

  @Test(arguments: [1, 5]) func loginsThatAreResetAfterAPreflightLoseNoNode(resets: Int) throws {
    var run = try DrawnHosts(isNew: true)
    for index in 0..<5 { run.hosts[index].resets = resets }
    run.machine.pursue(.running, at: 0)
    while !run.machine.isSettled(at: run.now) {
      run.run(for: DrawnHosts.tick)
      #expect(!run.machine.hosts.contains { run.machine.isLost($0, at: run.now) })
    }
    #expect(run.hosts.allSatisfy { $0.facts.phase == .running })
  }

  @Test(arguments: [LaunchGoal.running, .stopped, .removed]) func eachCommandWaitsForASlowLogin(goal: LaunchGoal) throws
  {
    var run = try DrawnHosts(isNew: false)
    run.hosts[3].login = 55_000
    run.settle(goal)
    #expect(run.machine.hosts.allSatisfy { $0.reachedAt != nil })
  }

  @Test(arguments: [LaunchGoal.running, .stopped, .removed], [HostStatus.Phase.running, .down, .ended])
  func aLaterLaunchIsLeftAlone(goal: LaunchGoal, phase: HostStatus.Phase) throws {
    var run = try DrawnHosts(isNew: false)
    let later = HostStatus(launchedAt: DrawnHosts.launch + 1, phase: phase)
    for index in 0..<5 { run.hosts[index].facts = later }
    run.settle(goal)
    run.run(for: 5_000)
    #expect(run.hosts.allSatisfy { $0.facts == later } && run.machine.areTooMany(run.machine.isSuperseded))
  }

  @Test(arguments: [(false, 8_000), (true, 300_000)]) func pausesBetweenAttemptsGrow(isNew: Bool, maxPause: Int) throws
  {
    var run = try DrawnHosts(isNew: isNew, hasPassed: false)
    run.hosts[0].resets = .max
    run.machine.pursue(.running, at: 0)
    while run.hosts[0].attempts.count < (isNew ? 12 : 8) { run.run(for: DrawnHosts.tick) }
    let pauses = zip(run.hosts[0].attempts.dropFirst(), run.hosts[0].attempts).map { $0 - $1 }
    #expect(pauses.prefix(3) == [500, 1_000, 2_000] && pauses.last == maxPause)
  }

  /// Closing a connection of Slurm would end the nodes.
  @Test(arguments: [true, false]) func aSilentConnectionIsReplaced(isDetached: Bool) throws {
    var run = try DrawnHosts(isNew: true, isDetached: isDetached)
    run.settle(.running)
    run.hosts[0].hangsUntil = .max
    run.run(for: 70_000)
    #expect(run.machine.hosts[0].isUnreachable(at: run.now) && (run.hosts[0].attempts.count > 1) == isDetached)
  }

  /// Servers 0 to 2 have sent these steps, unless they are unfinished. The run has 100 steps.
  @Test(
    arguments: [
      // One host is dead, or never ends its transfer.
      (10, [10], [4], false), (nil, [], [4], false),
      // It may have the third copy of the only model, or of a newer one.
      (nil, [11], [4], true), (10, [10, 11], [4], true),
      // Two hosts may have the other copies of step 11, but not three of any later step.
      (10, [10, 11], [3, 4], true), (10, [10], [3, 4], false),
      (10, [10], [2, 3, 4], true), (nil, [], [0, 1, 2, 3, 4], true), (100, [100], [2, 3, 4], false),
    ] as [(Int?, Set<Int>, [Int], Bool)])
  func whenARemovalMayLoseTheModel(model: Int?, steps: Set<Int>, unfinished: [Int], isRefused: Bool) throws {
    let common = Set([model].compactMap(\.self))
    let copies = ModelCopies(
      modelStep: model, fetched: [.server(0): steps, .server(1): steps, .server(2): common],
      unfinished: Set(unfinished.map(NodeID.server)))
    #expect(copies.mayLackNewestModel(in: try DrawnHosts.topology.get()) == isRefused)
  }

  @Test(arguments: [nil, 10], [10, 11]) func aModelOfThreeServersNeedsThemAll(model: Int?, step: Int) throws {
    let topology = try Topology(
      yaml: """
        model: {analytic: quadratic, dimension: 2}
        protocol: synchronous
        training: {steps: 100}
        servers: {count: 3, byzantine: 1}
        workers: {count: 5, byzantine: 1}
        """, file: "test.yaml")
    let copies = ModelCopies(
      modelStep: model, fetched: [.server(0): [step], .server(1): [step]], unfinished: [.server(2)])
    #expect(copies.mayLackNewestModel(in: topology) == (step != model))
  }
}
