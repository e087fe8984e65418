import ByzNumerics
import ByzProtocol
import ByzTopology

@testable import ByzLaunch

/// A `LaunchMachine` with five hosts under virtual time. Each has a server and a worker, and one may be Byzantine.
struct DrawnHosts {
  enum Lie: CaseIterable {
    /// It never answers a login.
    case hangs
    /// It sends bytes all the time, and never a status.
    case chatters
    case alwaysRuns
    /// It answers, and closes the connection.
    case flaps
    case drawsStatuses
  }

  struct Host {
    var facts = HostStatus(phase: .absent)
    var lie: Lie?
    var login = 500
    /// The number of logins that are reset.
    var resets = 0
    /// Until when it rejects logins, and until when it says nothing.
    var downUntil = 0
    var hangsUntil = 0
    var preparations = 0
    var starts = 0
    var session: (answersAt: Int, hasOrder: Bool, desired: DesiredHostState?)?
    var attempts: [Int] = []
  }

  static let launch = 1_000.0
  static let tick = 500
  var hosts = [Host](repeating: Host(), count: 5)
  var machine: LaunchMachine
  var generator: SeededGenerator
  private(set) var now = 0

  static let topology = Result {
    try Topology(
      yaml: """
        model: {analytic: quadratic, dimension: 2}
        training: {steps: 100}
        servers: {count: 5, byzantine: 1}
        workers: {count: 5, byzantine: 1}
        """, file: "test.yaml")
  }

  /// - Parameter isNew: whether the launcher has an order. Otherwise the nodes run.
  init(seed: UInt64 = 0, isNew: Bool, hasPassed: Bool = true, isDetached: Bool = true) throws {
    generator = SeededGenerator(seed: seed)
    let views = (0..<5).map {
      HostView(nodes: [.server($0), .worker($0)], mayRun: !isNew, hasLaunch: !isNew, hasPassed: isNew && hasPassed)
    }
    machine = LaunchMachine(hosts: views, launchedAt: Self.launch, of: try Self.topology.get(), isDetached: isDetached)
    for index in hosts.indices where !isNew {
      hosts[index].facts = HostStatus(launchedAt: Self.launch, phase: .running)
    }
  }

  /// Returns how long it takes; it gives up after an hour.
  @discardableResult mutating func settle(_ goal: LaunchGoal, disturbs: Bool = false) -> Int {
    machine.pursue(goal, at: now)
    while !machine.isSettled(at: now) && now - machine.since < 3_600_000 { run(for: Self.tick, disturbs: disturbs) }
    return now - machine.since
  }

  /// - Parameter disturbs: whether hosts restart and hang at drawn times.
  mutating func run(for milliseconds: Int, disturbs: Bool = false) {
    for _ in 0..<milliseconds / Self.tick {
      while case let actions = machine.actions(at: now), !actions.isEmpty {
        for (index, action) in actions { perform(action, on: index) }
      }
      now += Self.tick
      for index in hosts.indices {
        if disturbs, generator.index(below: 60) == 0 { disturb(index) }
        if let event = work(index) { machine.note(event, of: index, at: now) }
      }
    }
  }

  private mutating func disturb(_ index: Int) {
    let time = generator.index(below: 40_000)
    if generator.index(below: 2) == 0 { reboot(index, for: time) } else { hosts[index].hangsUntil = now + time }
  }

  /// The connection just falls silent.
  mutating func reboot(_ index: Int, for milliseconds: Int) {
    hosts[index].session = nil
    hosts[index].downUntil = now + milliseconds
    if hosts[index].facts.hasNodes { hosts[index].facts.phase = hosts[index].facts.phase == .stopping ? .ended : .down }
  }

  private mutating func perform(_ action: LaunchMachine.Action, on index: Int) {
    switch action {
    case .connect(let withOrder):
      machine.note(.opened, of: index, at: now)
      hosts[index].attempts.append(now)
      hosts[index].resets -= 1
      guard now >= hosts[index].downUntil, hosts[index].resets < 0 else {
        return machine.note(.lost, of: index, at: now)
      }
      hosts[index].session = (now + hosts[index].login, withOrder, nil)
    case .apply(let desired):
      hosts[index].session?.desired = desired
      machine.note(.applied, of: index, at: now)
    case .close:
      hosts[index].session = nil
      machine.note(.lost, of: index, at: now)
    }
  }

  private mutating func work(_ index: Int) -> LaunchMachine.Event? {
    var host = hosts[index]
    defer { hosts[index] = host }
    guard let (answersAt, hasOrder, desired) = host.session, let desired, now >= max(answersAt, host.hangsUntil)
    else { return nil }
    if let lie = host.lie { return event(of: lie, isFirst: now <= answersAt) }
    var status = host.facts
    let step = desired.step(on: status, hasOrder: hasOrder)
    status.isSent = step == .nothing
    if desired.goal == .checked { status.preflight = PreflightReport() }
    switch step {
    case .nothing: if status.phase == .starting { host.facts.phase = .running }
    case .prepare:
      host.facts = HostStatus(launchedAt: desired.launchedAt, phase: .down)
      host.preparations += 1
    case .start:
      host.facts.phase = .starting
      host.starts += 1
    case .stop: host.facts.phase = status.phase == .running ? .stopping : .ended
    case .remove: host.facts = HostStatus(phase: .absent)
    case .refuse:
      host.session = nil
      return .refused
    }
    return .active(hasAnswered: true, status: status)
  }

  private mutating func event(of lie: Lie, isFirst: Bool) -> LaunchMachine.Event? {
    switch lie {
    case .hangs: return nil
    case .chatters: return .active(hasAnswered: true, status: nil)
    case .flaps: return isFirst ? .active(hasAnswered: true, status: nil) : .lost
    case .alwaysRuns:
      return .active(hasAnswered: true, status: HostStatus(launchedAt: Self.launch, phase: .running, isSent: true))
    case .drawsStatuses:
      let status = HostStatus(
        launchedAt: [nil, 1, Self.launch, 1e9][generator.index(below: 4)],
        phase: HostStatus.Phase.allCases[generator.index(below: HostStatus.Phase.allCases.count)],
        isSent: generator.index(below: 4) == 0)
      return .active(hasAnswered: true, status: status)
    }
  }
}
