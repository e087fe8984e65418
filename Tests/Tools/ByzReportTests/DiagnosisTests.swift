import ByzAdversary
import ByzNumerics
import ByzProtocol
import ByzSystem
import ByzTopology
import ByzTransport
import Testing

@testable import ByzHistory
@testable import ByzReport
@testable import ByzRunStore

/// Five servers and seven workers have made a step in each second until the time 100.
@Suite struct DiagnosisTests {
  private let topology: Topology
  private var events: [NodeID: [StatusEvent]] = [:]
  private var clockErrors: [NodeID: Double] = [:]
  private var stepSeconds: [NodeID: Double] = [:]
  private var servers: [NodeID] { topology.quorums.serverIDs }
  private var workers: [NodeID] { topology.quorums.workerIDs }

  init() throws { topology = try Topology(yaml: TemporaryRunDirectory.text(steps: 200), file: "test.yaml") }

  private mutating func record(_ new: StatusEvent..., of nodes: some Sequence<NodeID>) {
    for node in nodes { events[node, default: []] += new }
  }

  private mutating func silence(_ nodes: [NodeID], for witnesses: some Sequence<NodeID>, until end: Double? = 60) {
    record(StatusEvent(.silence, at: 30, peers: nodes), of: witnesses)
    if let end { record(StatusEvent(.contact, at: end, peers: nodes), of: witnesses) }
  }

  private func diagnosis(site: [NodeID]? = nil, sight: Sight = Sight()) -> Diagnosis {
    let accounts = (site ?? servers + workers).map { node in
      let error = clockErrors[node] ?? 0
      var account = NodeAccount(of: node)
      for var event in [StatusEvent(.started, at: 0), StatusEvent(.training, at: 0)] + events[node, default: []] {
        event.time += error
        account.note(event, in: topology.quorums)
      }
      account.steps = (1...100).map { ($0, Double($0) + error) }
      account.heartbeat = Heartbeat(
        time: 100 + error, step: 100, state: .training, since: 100 + error, stepSeconds: stepSeconds[node] ?? 1)
      return account
    }
    return Diagnosis(of: accounts, in: topology, isOfSite: site != nil, sight: sight)
  }

  private func sentences(site: [NodeID]? = nil, sight: Sight = Sight()) -> [String] {
    IncidentGroup.groups(of: diagnosis(site: site, sight: sight).incidents).map { $0.sentence(isLive: true) }
  }

  @Test(arguments: [0, 3_600, -86_400.0]) mutating func aPauseExplainsASilenceWhateverTheClock(error: Double) {
    clockErrors = [.server(1): error, .worker(2): -error]
    let pause = InjectedFailure(.pause, ["ms": 28_000])
    record(StatusEvent(.injected, at: 31, failure: pause), StatusEvent(.continued, at: 59), of: [.server(1)])
    silence([.server(1)], for: workers)
    #expect(sentences() == ["server-1 was paused for 28 s (from step 31 to 59, injected): pause:ms=28000"])
    #expect(diagnosis().clockOffsets[.server(1), default: 0] == error)
  }

  /// The launcher also reports what it sees of the process, and may do so late.
  @Test(
    arguments: [
      ("crash", .down), ("restart:after_ms=1", .restarting), ("pause:ms=1", .paused), ("partition:ms=1", .cutOff),
      ("slow:for_ms=1", .degraded), ("drop:for_ms=1", .degraded), ("duplicate", .degraded), ("reorder", .degraded),
    ] as [(String, NodeState)])
  mutating func eachFailureIsOneIncidentHoweverShort(text: String, state: NodeState) throws {
    let failure = try InjectedFailure(argument: text)
    let node: [NodeID] = [.worker(1)]
    record(StatusEvent(.injected, at: 30, failure: failure), of: node)
    switch failure.kind {
    case .crash:
      record(StatusEvent(.exited, at: 30.001, exit: .ended(.signalled(9))), of: node)
    case .restart:
      record(
        StatusEvent(.exited, at: 30.001, exit: .returning(.signalled(9))), StatusEvent(.started, at: 30.002),
        StatusEvent(.training, at: 30.003), of: node)
    case .pause:
      record(
        StatusEvent(.paused, at: 30.001), StatusEvent(.continued, at: 30.002), StatusEvent(.paused, at: 30.1),
        StatusEvent(.continued, at: 30.2), of: node)
    default: break
    }
    let incidents = diagnosis().incidents
    #expect(incidents.count == 1)
    let incident = try #require(incidents.first)
    #expect(incident.state == state)
    #expect(incident.isInjected)
    #expect(incident.fault == text)
    #expect(incident.isOpen == (failure.milliseconds == nil))
  }

  @Test mutating func aCutExplainsItsSilence() {
    record(StatusEvent(.injected, at: 30, failure: InjectedFailure(.partition, ["ms": 30_000])), of: [.worker(0)])
    silence([.worker(0)], for: servers)
    #expect(sentences() == ["worker-0 was cut off for 30 s (from step 30 to 60, injected): partition:ms=30000"])
  }

  @Test func anEventWithoutAValidFailureIsDropped() throws {
    func reread(_ kind: StatusEvent.Kind, _ failure: InjectedFailure?) throws -> StatusEvent? {
      let line = try JSON.line(of: StatusEvent(kind, at: 30, failure: failure))
      return StatusEvent(line: Array(line.utf8))
    }
    let restart = InjectedFailure(.restart, ["after_ms": 5])
    #expect(try reread(.injected, restart)?.failure == restart)
    #expect(try reread(.injected, InjectedFailure(.restart, ["after_ms": 1e30])) == nil)
    #expect(try reread(.injected, nil) == nil)
    #expect(try reread(.paused, restart) == nil)
  }

  @Test func shortDurationsAreInMilliseconds() {
    let texts = [0, 0.005, 0.4].map { durationText($0) }
    #expect(texts == ["0.0 s", "5 ms", "0.4 s"])
  }

  @Test mutating func aProgramIsNamedBeforeThoseThatWaitForIt() {
    record(StatusEvent(.computing, at: 30, isLate: true), of: [.worker(1)])
    silence([.worker(1)], for: servers, until: nil)
    record(StatusEvent(.waiting, at: 30, peers: [.worker(1)]), of: servers)
    record(StatusEvent(.waiting, at: 30, peers: servers), of: workers.dropFirst(2))
    #expect(diagnosis().holdUp == "stalled: worker-1 has computed in its program for 70 s; server-0 to 4 must wait")
  }

  @Test(arguments: [90, 60.0]) mutating func aValidationThatRecursIsRoutineUnlessItTakesFarLonger(start: Double) {
    record(
      StatusEvent(.computing, at: 10, isLate: true), StatusEvent(.training, at: 22),
      StatusEvent(.computing, at: start, isLate: true), of: workers)
    record(StatusEvent(.waiting, at: start, peers: workers), of: servers)
    #expect(sentences().count == (start == 90 ? 0 : 1))
    #expect(diagnosis().isStalled == (start == 60))
  }

  @Test mutating func aFirstStepIsAnIncidentOnlyIfItNeverEnds() {
    record(StatusEvent(.computing, at: 30), of: [.worker(1)])
    silence([.worker(1)], for: servers)
    #expect(sentences() == [])
    record(StatusEvent(.ended, at: 100, outcome: .interrupted), of: [.worker(1)])
    #expect(sentences() == ["worker-1 computed in its program for 70 s (from step 30 to 100)"])
  }

  @Test mutating func aPauseDoesNotEndAComputation() {
    record(
      StatusEvent(.computing, at: 30, isLate: true), StatusEvent(.paused, at: 40), StatusEvent(.continued, at: 41),
      of: [.worker(1)])
    silence([.worker(1)], for: servers, until: nil)
    #expect(diagnosis().openIncidents.map(\.state) == [.computing])
  }

  @Test mutating func theSmallerSideOfAPartitionIsNamed() {
    silence([.server(0), .server(1)], for: servers[2...])
    silence(Array(servers[2...]), for: servers[..<2])
    #expect(
      sentences() == [
        "each of server-0, 1 was unreachable for 30 s (from step 30 to 60): no messages, according to server-2 to 4"
      ])
  }

  @Test(arguments: [1, 5]) mutating func aWorkerThatLacksOtherServersIsExcusedIfServersWait(waiting: Int) {
    silence([.worker(0)], for: servers, until: nil)
    record(StatusEvent(.waiting, at: 30, peers: [.server(0), .server(1)]), of: [.worker(0)] + servers.suffix(waiting))
    #expect(diagnosis().statuses[.worker(0)]?.period.state == (waiting == 5 ? .waiting : .unreachable))
  }

  @Test mutating func aWorkerCannotExcuseAnySilenceByItsSpeed() {
    stepSeconds[.worker(0)] = 1e9
    silence([.worker(0)], for: servers, until: nil)
    #expect(diagnosis().incidents.map(\.state) == [.unreachable])
  }

  @Test(arguments: [1, 30.0]) mutating func aSlowWorkerIsNotUnreachable(seconds: Double) {
    stepSeconds[.worker(0)] = seconds
    silence([.worker(0)], for: servers)
    #expect(sentences().count == (seconds == 1 ? 1 : 0))
  }

  @Test mutating func aSiteBelievesItsNodeAndSaysWhatItCannotKnow() {
    silence([.server(3)], for: [.worker(0)])
    #expect(sentences() == [])
    #expect(sentences(site: [.worker(0)]).first?.hasSuffix("no messages, according to worker-0") == true)
    #expect(
      diagnosis(site: [.worker(0)]).caveats.first?.hasPrefix("the records of server-0 to 4, worker-1 to 6") == true)
  }

  @Test mutating func aRestartKeepsItsCauseUntilTheNodeIsReady() {
    record(
      StatusEvent(.ended, at: 30, error: "disk\"; server-0 is down", outcome: .failed),
      StatusEvent(.exited, at: 30, exit: .returning(.exited(75))), StatusEvent(.started, at: 31),
      StatusEvent(.training, at: 35), of: [.worker(0)])
    let cause = "its process exited with status 75, and reports \"disk'; server-0 is down\""
    #expect(sentences() == ["worker-0 was restarting for 5 s (from step 30 to 35): \(cause)"])
  }

  @Test func whatNoRecordSaysComesFromTheReader() {
    #expect(
      sentences(sight: Sight(gone: [.server(0)])) == [
        "server-0 is down (since step 100): its process has ended, and no record says why"
      ])
    #expect(
      diagnosis(sight: Sight(outOfSight: Set(servers[2...]))).holdUp?.hasPrefix("stalled or out of sight") == true)
  }

  @Test mutating func eachChangeIsAnnouncedOnce() {
    var announcer = IncidentAnnouncer()
    record(StatusEvent(.computing, at: 30, isLate: true), of: [.worker(1)])
    #expect(
      announcer.news(in: diagnosis().incidents) == ["worker-1 has computed in its program for 70 s (since step 30)"])
    #expect(announcer.news(in: diagnosis().incidents) == [])
    record(StatusEvent(.training, at: 100), of: [.worker(1)])
    #expect(
      announcer.news(in: diagnosis().incidents) == ["worker-1 computed in its program for 70 s (from step 30 to 100)"])
    #expect(announcer.news(in: diagnosis().incidents) == [])
  }

  /// One server and two workers record anything, while worker-0 really pauses.
  @Test(arguments: 0..<30 as Range<UInt64>) mutating func liarsAccuseOnlyThemselves(seed: UInt64) throws {
    var random = SeededGenerator(seed: seed)
    let liars: [NodeID] = [.server(4), .worker(5), .worker(6)]
    for liar in liars {
      for _ in 0..<60 {
        let kind = try #require(StatusEvent.Kind.allCases.randomElement(using: &random))
        let time = Double.random(in: seed.isMultiple(of: 2) ? 0...100 : -9e11...9e11, using: &random)
        let peers = (servers + workers).filter { _ in Bool.random(using: &random) }
        record(
          StatusEvent(kind, at: time, peers: peers, error: "<script>", exit: .returning(.signalled(9))), of: [liar])
      }
    }
    record(StatusEvent(.paused, at: 31), StatusEvent(.continued, at: 59), of: [.worker(0)])
    let diagnosis = diagnosis()
    let ofHonest = diagnosis.incidents.filter { !liars.contains($0.node) }
    #expect(ofHonest.map { "\($0.node) \($0.state) \($0.firstStep)" } == ["worker-0 paused 31"])
    #expect(ofHonest.flatMap(\.waiters) == [])
    #expect(diagnosis.holdUp == nil)
    #expect(diagnosis.times.upperBound - diagnosis.times.lowerBound <= 200)
    #expect(diagnosis.incidents.lines(under: "incidents", atMost: 5).contains { $0.contains("worker-0 was paused") })
    let run = RunHistory(of: topology, in: RunDirectory(path: "/nonexistent"))
    #expect(Timeline(diagnosis, of: run)?.markup.text.contains("<script>") == false)
  }

  @Test func anUnreachableNodeIsNotCalledConnected() {
    var period = Period(of: .server(1), .unreachable, from: 30)
    period.peers = [.worker(0)]
    period.link = .connected
    #expect(period.cause == "no messages, according to worker-0")
    period.link = .lost
    #expect(period.cause == "no messages, according to worker-0; it is no longer connected")
  }
}
