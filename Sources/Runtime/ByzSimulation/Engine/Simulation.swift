// ByzSimulation runs all nodes of a topology in one process, in virtual time. `Simulation` drives the same machines as
// real nodes do. It takes the next event from an `EventQueue`, and `SimulatedNetwork` decides when each message
// arrives. `SimulatedRun` wraps it, and writes the same run directory as a real run.
//
// The same topology gives the same run, bit for bit, so no decision may depend on a real clock or on unseeded
// randomness. `TraceDigest` hashes all events, which lets tests compare two runs. `Checker` watches the honest nodes
// without trusting their machines, and reports each broken invariant as a `Violation`.

import ByzAdversary
import ByzAggregation
import ByzModels
import ByzNode
import ByzProtocol
import ByzRunStore
import ByzTopology

/// A complete run in one process, in virtual time. It drives the same state machines as real nodes over a simulated
/// network, and checks invariants.
///
/// The topology determines everything: the same topology gives the same run, bit for bit.
///
/// ```swift
/// let simulation = try Simulation(of: topology) { try GradientPlan.source(of: $0, in: topology) }
/// let result = try simulation.run()
/// for violation in result.violations { print(violation) }
/// ```
///
/// This is a class because the compiler would copy a struct in some calls, once per message.
package final class Simulation {
  /// The result of a simulated run.
  package struct Result: Sendable {
    /// The violated invariants.
    package let violations: [Violation]
    /// Why honest nodes lack a result although no invariant is violated; nil unless they do.
    package let excusedStall: StallExcuse?
    /// The last step that each node reported.
    package let steps: [NodeID: Int]
    /// The digest of all events.
    package let digest: String
    /// The time of the last event.
    package let end: VirtualTime
    package let events: Int
  }

  /// Receives all events in order.
  package typealias Observer = (TraceEvent) throws -> Void

  enum SimulationEvent {
    case event(Event, node: Int, incarnation: Int)
    case timer(Timer, node: Int, incarnation: Int, generation: Int)
    case gradient(Gradients.Promise, step: Int, draw: Int, node: Int, incarnation: Int, generation: Int)
    case delivery(Delivery)
    /// A link reconnects after a lossy cut.
    case reconnection(of: Int, at: Int)
    /// A node gets new links after a cut of all its links, like a restarted process.
    case newLinks(of: Int)
    case stop(Int)
    case start(Int, hasDisk: Bool)
    case outage(Int)
    /// A cut of the schedule begins.
    case cut(Int)
    case continuation(of: Int)
    /// A delayed message of the node may be due.
    case dueMessages(of: Int)

    /// The node that handles the event, if a pause of that node postpones it.
    var pausableNode: Int? {
      switch self {
      case .event(_, let node, _), .timer(_, let node, _, _), .gradient(_, _, _, let node, _, _),
        .reconnection(_, let node):
        node
      case .delivery(let delivery): delivery.receiver
      case .newLinks, .stop, .start, .outage, .cut, .continuation, .dueMessages: nil
      }
    }
  }

  struct Delivery {
    let envelope: Envelope
    let sender: Int
    /// The sender that the message claims. Links do not trust it.
    let claimed: Int
    let receiver: Int
    let incarnation: Int
  }

  /// The state of a simulated node. It is a class so that reading one property does not copy the others.
  final class Node {
    enum Condition { case running, down, ended }

    var machine: any Machine
    var session: Session
    var condition = Condition.running
    var incarnation = 0
    var honestAgainAt: Int?
    var step = 0
    var disk = Disk()
    var diskLosses = 0
    /// The step of the last saved checkpoint, if that may not have been synced to disk yet.
    var unsyncedStep: Int?
    /// Whether the node has sent a vector yet. In a signed run, a restarted node sends none at first.
    var hasSentVector = false
    /// Whether the run no longer waits for the node: it has its result, or has left, stopped or ended.
    var isSettled = false
    var hasLeft = false
    /// When its present process got the result, and when it ended.
    var resultAt: VirtualTime?
    var endedAt: VirtualTime?
    /// Whether it is a server that has made all steps in one process, and so gives up without a certificate.
    var hasDeadline = false
    var hasGivenUp = false
    /// Nil unless its faults include failures.
    var failures: NodeFailures?
    var pausedUntil = VirtualTime.start
    /// The time of the next `dueMessages` event, if that is in the future.
    var messagesDueAt = VirtualTime.start
    /// Whether only its process was killed last time, and its host has kept running.
    var wasKilled = false

    init(machine: any Machine, session: Session) {
      self.machine = machine
      self.session = session
    }
  }

  let topology: Topology
  let configuration: ProtocolConfiguration
  let hooks: Hooks
  let roster: Roster
  /// False for attackers, and for a node from its injected crash on.
  var isHonest: [Bool]
  let faultPlan: FaultPlan
  /// The faulty workers whose attack reads the honest workers' momentums.
  let informedNodes: [Int]
  let observer: Observer?
  let mayResume: Bool
  var nodes: [Node] = []
  var queue = EventQueue<SimulationEvent>()
  var now = VirtualTime.start
  var network: SimulatedNetwork
  var links: LinkQueues<Message.Slot, SimulationEvent>
  var checker: Checker
  var recovery: RecoveryChecker
  var digest = TraceDigest()
  var lastProgress = VirtualTime.start { didSet { eventsAtProgress = events } }
  var areFaultyNodesSilent = false
  var catchUps = 0
  let quietTime: VirtualTime
  /// `quietTime` without the long grace periods that follow a slow start or a planned failure.
  let usualQuietTime: VirtualTime
  /// When the last failure that is known so far is over, and the grace period of step 0 after it.
  var planEnd: VirtualTime
  var fingerprints: Fingerprints
  var signatures: IdealSignatures
  /// Detects redundant messages. Nil if links are lossy, since nodes must then retransmit.
  var duplicateDetector: DuplicateDetector?
  /// Checks that equivocating nodes are convicted. Nil if messages may be lost or very late.
  var equivocations: EquivocationChecker?
  /// Checks the agreement on inputs. Nil unless it is enabled and votes arrive in time.
  var agreement: AgreementChecker?
  /// Checks the results of honest nodes. Nil in a run without certificates.
  var certificates: CertificateChecker?
  /// When an honest server first signed a final model.
  var firstSignedAt: VirtualTime?
  var outages = 0
  /// Whether a server has ended because its disk had no room for the final model.
  var hasLostServerToDisk = false
  var unfinishedNodes: Int
  var gradients: Gradients
  private var events = 0
  private var eventsAtProgress = 0
  /// Whether to check the machines' own invariants, too. This is slow for many nodes.
  package var checksInvariants = false
  /// Whether to stop at the first safety violation, and early in a stall. Otherwise, a run can take very long to end.
  package var endsAtViolation = false

  /// Prepares a run.
  ///
  /// - Parameters:
  ///   - topology: the run, with its faults and the schedule of its network.
  ///   - hooks: changes to all nodes, for tests of the checker.
  ///   - observer: receives all events. If it throws an error, the run ends.
  ///   - threads: the number of threads that compute gradients; 0 is fastest for small models.
  ///   - gradients: returns the gradient source of a worker.
  /// - Throws: errors of `gradients`, or of a program that sets the initial parameters.
  package init(
    of topology: Topology, hooks: Hooks = .identity, observer: Observer? = nil, threads: Int = 0,
    gradients: (NodeID) throws -> any GradientSource
  ) throws {
    self.topology = topology
    let training = topology.training
    let needNorms = training.gradientClip != nil && training.weightDecay == 0 && training.localSteps == 1
    self.gradients = Gradients(threads: threads, needNorms: needNorms)
    self.observer = observer
    mayResume = Self.mayResume(topology)
    var configuration = topology.protocolConfiguration
    configuration.loop = topology.simulatedLoop
    configuration.resources.distanceCache = DistanceCache()
    configuration.resources.sharedModel = { [last = LastModel()] in last.shared($0) }
    self.configuration = configuration
    self.hooks = hooks
    let roster = Roster(configuration.quorums)
    self.roster = roster
    let isHonest = roster.all.map { topology.isHonest(roster.id($0)) }
    self.isHonest = isHonest
    let faultPlan = topology.faultPlan(channel: .omniscience)
    self.faultPlan = faultPlan
    informedNodes = roster.all.filter { faultPlan.usesHonestMomentums(roster.id($0)) }
    let failures = topology.failures
    network = SimulatedNetwork(
      topology.schedule.scaled(forLocalSteps: training.localSteps), roster: roster, seed: topology.seed,
      injectedDelay: topology.faults.values.map { $0.failures.map(\.maxDelayMilliseconds).reduce(0, +) }.max() ?? 0)
    links = LinkQueues(nodes: roster.all.count, capacity: 2 * configuration.settings.retainedSteps)
    checker = Checker(
      configuration, isHonest: isHonest, initialParameters: try InitialModel(of: topology).parameters(),
      holdsDelta: Self.holdsDelta(topology))
    let planEnd = Self.planEnd(topology.schedule, configuration.settings)
    self.planEnd = planEnd
    let injectedTime = VirtualTime(milliseconds: Double(failures.compactMap(\.milliseconds).reduce(0, +)))
    quietTime = Self.quietTime(network, configuration, after: planEnd + injectedTime)
    usualQuietTime = Self.quietTime(network, configuration, after: .start)
    recovery = RecoveryChecker(
      configuration, isHonest: isHonest, settlingTime: Self.settlingTime(network, configuration), quietTime: quietTime,
      planEnd: planEnd)
    fingerprints = Fingerprints(nodes: roster.all.count)
    signatures = IdealSignatures(isHonest: isHonest, roster: roster, signsGenerations: hooks.signsGenerations)
    equivocations = Self.equivocations(topology, network, configuration)
    agreement = AgreementChecker(topology, configuration, planEnd: planEnd)
    certificates = CertificateChecker(configuration, isHonest: topology.isHonest)
    if topology.schedule.keepsLinks, !topology.hasPassingFailures {
      duplicateDetector = DuplicateDetector(nodes: roster.all.count, retaining: configuration.settings.retainedSteps)
    }
    unfinishedNodes = isHonest.count { $0 }
    for number in roster.all {
      nodes.append(Node(machine: try newMachine(of: number, resuming: nil), session: newSession(of: number)))
      let id = roster.id(number)
      if topology.faults[id]?.failures.isEmpty == false {
        nodes[number].failures = NodeFailures(
          of: id, faults: topology.faults, in: topology.quorums, seed: topology.seed)
      }
      if !roster.isServer(number) { self.gradients.add(try gradients(id), of: number) }
    }
  }

  func newMachine(
    of node: Int, resuming checkpoints: [Checkpoint]?, after previous: Node? = nil
  ) throws -> any Machine {
    var machineConfiguration = configuration
    hooks.configure(&machineConfiguration)
    let machine = try topology.machine(
      of: roster.id(node), resuming: checkpoints, after: previous?.disk.promised, in: machineConfiguration,
      faultPlan: faultPlan,
      signing: signing(node, after: previous), initialParameters: InitialModel(of: topology).parameters)
    return hooks.machine(machine, configuration.quorums, signatures.signer)
  }

  func newSession(of node: Int, in generation: Int = 0) -> Session {
    var session = Session(
      of: roster.id(node), in: configuration,
      signingBy: configuration.areVectorsSigned ? signatures.signer : nil,
      isHonest: isHonest[node] && hooks.hasHonestLinks)
    session.enter(generation: generation)
    return session
  }

  private func signing(_ node: Int, after previous: Node?) -> Signing? {
    guard configuration.areVectorsSigned else { return nil }
    let incarnation = Statement.Hash(SIMD4(UInt64(node), UInt64(previous?.diskLosses ?? 0), UInt64(outages), 1))
    let disk = previous?.disk ?? Disk()
    // The reservation interval is short, since a simulated step takes only a few milliseconds.
    var signing = Signing(
      by: hooks.signer(signatures.signer), in: disk.promised?.generations.entered ?? 0, reserved: disk.reserved,
      incarnation: incarnation, persistedStatements: disk.statements, proofs: disk.proofs,
      reservingEvery: .milliseconds(50))
    signing.mayHaveLostRecords = disk.isReplacement
    return signing
  }

  func checkpoint(of node: NodeID) -> Checkpoint? { nodes[roster.number(node)].machine.checkpoints.last }

  func hasFinished(_ node: NodeID) -> Bool { nodes[roster.number(node)].resultAt != nil }

  /// The digest of all events so far, as hexadecimal digits.
  package var traceDigest: String { digest.text }

  /// The invariants that were violated so far.
  package var violations: [Violation] { checker.violations }

  /// Runs until every honest node has its result or has given up, or the run has stalled.
  ///
  /// If a gradient source throws an error, its worker ends and the others continue.
  ///
  /// - Throws: errors of the observer.
  package func run() throws -> Result {
    // A gradient that is never due must not outlive the run, since its source may refer to the caller's objects.
    defer { gradients.drain() }
    for number in roster.all { queue.insert(.start(number, hasDisk: false), at: .start) }
    schedulePlans()
    while unfinishedNodes > 0, let (time, event) = queue.next() {
      now = time
      if isStalled || awaitsLostWorker || isSearchInVain { break }
      events += 1
      try handle(event)
      if isCutShort { break }
    }
    let lacksResults = !nodesWithoutResult.isEmpty
    let excuse = !isCutShort && lacksResults ? excuseForStall : nil
    if !isCutShort {
      if lacksResults, excuse == nil { reportStall() }
      reportUnconvicted()
      if let flaw = agreement?.lastingDifference { checker.report(.agreement, nil, flaw) }
    }
    let steps = Dictionary(uniqueKeysWithValues: roster.all.map { (roster.id($0), nodes[$0].step) })
    return Result(
      violations: violations, excusedStall: excuse, steps: steps, digest: traceDigest, end: now, events: events)
  }

  private var isCutShort: Bool { endsAtViolation && violations.contains { $0.invariant != .liveness } }

  /// Whether a search for violations has spent enough on a run whose stall a faulty worker would excuse anyway. Retries
  /// could otherwise fill hours until a late restart, and through the ever longer generations after it.
  private var isSearchInVain: Bool {
    endsAtViolation && events == eventsAtProgress + 1_000_000 && excuseForStall == .awaitedWorker
  }

  private func handle(_ event: SimulationEvent) throws {
    if let node = event.pausableNode, nodes[node].pausedUntil > now {
      queue.insert(event, at: nodes[node].pausedUntil)
      return
    }
    switch event {
    case .event(let event, let node, let incarnation):
      guard nodes[node].incarnation == incarnation else { return }
      try feed(event, to: node)
    case .timer(let timer, let node, let incarnation, let generation):
      guard nodes[node].incarnation == incarnation, nodes[node].session.generation == generation else { return }
      try feed(.timer(timer), to: node)
    case .gradient(let promise, let step, let draw, let node, let incarnation, let generation):
      guard nodes[node].incarnation == incarnation, nodes[node].condition == .running,
        nodes[node].session.generation == generation || configuration.kind.reusesGradients
      else { return }
      let sample: GradientSample
      do { sample = try promise.wait() } catch {
        try trace(.failed("the gradient of step \(step) failed: \(error)"), at: node)
        return try end(node, .crashed)
      }
      let hasLeft = draw == 0 && (sample.hasLeft || step >= topology.schedule.leaves[roster.id(node)] ?? .max)
      if hasLeft { agreement?.promptWorkers.remove(roster.id(node)) }
      for event in hasLeft ? [.left(step: step)] : sample.events(step: step, draw: draw) { try feed(event, to: node) }
    case .delivery(let delivery):
      try deliver(delivery)
    case .reconnection(let peer, let node):
      guard !(nodes[peer].hasLeft && nodes[peer].condition == .ended) else { return }
      nodes[node].session.reconnect(roster.id(peer))
      try feed(.reconnected(roster.id(peer)), to: node)
    case .newLinks(let node):
      nodes[node].session = newSession(of: node, in: nodes[node].session.generation)
    case .stop(let plan):
      try stop(plan)
    case .start(let node, let hasDisk):
      try start(node, hasDisk: hasDisk)
    case .outage(let plan):
      try stopAll(plan)
    case .cut(let plan):
      let cut = topology.schedule.cuts[plan]
      let partition = InjectedFailure(.partition, ["ms": max(1, (cut.to - cut.from).rounded())])
      for node in cut.nodes.sorted() { try announce(partition, of: roster.number(node)) }
    case .continuation(let node):
      try endPause(of: node)
    case .dueMessages(let node):
      try sendDueMessages(of: node)
      scheduleDueMessages(of: node)
    }
  }

  private func deliver(_ delivery: Delivery) throws {
    links.arrive(from: delivery.sender, at: delivery.receiver)
    // When faulty nodes fall silent, their messages in flight are lost.
    let isWithheld = areFaultyNodesSilent && !isHonest[delivery.sender]
    guard nodes[delivery.receiver].incarnation == delivery.incarnation, !isWithheld,
      nodes[delivery.receiver].condition == .running
    else { return try lose(delivery) }
    let envelope = delivery.envelope
    let node = delivery.receiver
    duplicateDetector?.arrive(envelope, from: delivery.sender, to: node)
    let sender = roster.id(delivery.sender)
    let claimed = roster.id(delivery.claimed)
    let owner = hooks.authenticatesPeers ? sender : claimed
    // If the link rejects a spoofed sender, the attacker resends the message under its own name, so the attempt costs
    // it nothing.
    let speaker = Session.sender(of: envelope.message, claiming: claimed, over: owner) ?? sender
    guard case .success(let event) = nodes[node].session.receive(envelope, from: speaker) else {
      return try lose(delivery)
    }
    if let statement = envelope.signed?.statement, isHonest[node], !isHonest[roster.number(statement.author)] {
      equivocations?.received(statement, by: node, at: nodes[node].step)
    }
    let author = roster.number(envelope.message.author(sentBy: sender))
    try feed(hooks.received(event), to: node, author: author)
  }

  /// Stops waiting for `node`.
  func settle(_ node: Int) {
    if isHonest[node], !nodes[node].isSettled { unfinishedNodes -= 1 }
    nodes[node].isSettled = true
  }

  func insert(_ event: Event, for node: Int, afterMilliseconds delay: Double) {
    queue.insert(
      .event(event, node: node, incarnation: nodes[node].incarnation), at: now + VirtualTime(milliseconds: delay))
  }

  func end(_ node: Int, _ end: TraceEvent.End) throws {
    // Messages to this node are lost from now on, so reports of equivocation may not arrive.
    if isHonest[node] { reportUnconvicted() }
    settle(node)
    nodes[node].condition = .ended
    nodes[node].endedAt = now
    agreement?.promptWorkers.remove(roster.id(node))
    if end != .finished { checker.lose(node) }
    try trace(.ended(end), at: node)
  }

  /// Reports equivocating nodes that were not convicted in time. Later calls report nothing.
  func reportUnconvicted() {
    checker.now = now
    for node in equivocations?.unconvicted(at: now) ?? [] {
      checker.report(
        .accountability, nil, "\(node) sent two honest nodes different vectors and was not convicted in time")
    }
    equivocations = nil
  }

  func trace(_ what: TraceEvent.What, at node: Int) throws {
    digest.add(now.microseconds)
    digest.add(node)
    digest.add(what)
    try observer?(TraceEvent(time: now, node: roster.id(node), what: what))
  }
}
