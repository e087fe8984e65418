/// The sizes and thresholds of one instance of `InputAgreement`.
struct InputShape: Equatable {
  /// n and f of the servers.
  let servers, byzantine: Int
  /// How many nodes may send a vector, and how many vectors a decision needs.
  let senders, quorum: Int
  /// How many vectors a server may fetch: one of each sender that may be Byzantine, and at least one.
  let maxFetched: Int
  /// Whether a slot for each server's memory follows those of the senders.
  let comparesMemory: Bool
  /// tau: how many votes put an entry into the decision.
  var inclusion: Int
  /// c: how many votes decide at once if they are equal. Then tau of them are honest, and no other entry can have tau
  /// votes.
  var fastQuorum: Int
  /// f + 1: the vote, and f rounds of relays.
  var rounds: Int

  init(servers: Int, byzantine: Int, senders: Int, quorum: Int, maxFetched: Int = 1, comparesMemory: Bool = false) {
    self.servers = servers
    self.byzantine = byzantine
    self.senders = senders
    self.quorum = quorum
    self.maxFetched = maxFetched
    self.comparesMemory = comparesMemory
    inclusion = min(servers - 2 * byzantine, (servers + 1) / 2)
    fastQuorum = servers + byzantine + 1 - inclusion
    rounds = byzantine + 1
  }

  var slots: Int { senders + (comparesMemory ? servers : 0) }

  /// n - f: from how many servers an answer can be expected.
  var responsive: Int { servers - byzantine }

  /// A server asks f + 1 others for a vector.
  var maxRequests: Int { senders * (byzantine + 1) }

  /// The length of a table of `InputBallot.rounds`.
  func relays(inRound round: Int) -> Int { (0..<round).reduce(1) { count, _ in count * servers } }

  /// The length of the longest valid ballot.
  var maxBytes: Int {
    let entry = 33
    let views = 2 + (0..<rounds).map(relays).reduce(0, +)
    return 2 + entry + views * (1 + slots * entry) + 8 * maxRequests
  }
}

extension Quorums {
  /// Why the servers of a run in `mode` cannot agree on their inputs; nil if they can.
  public func obstacleToAgreement(in mode: TrainingMode) -> String? {
    if servers.byzantine == 0 { return "no server may be Byzantine" }
    if mode.isSynchronous { return "the run is synchronous" }
    if servers.byzantine > 2 { return "with more than two Byzantine servers, it would take too many messages" }
    if servers.quorum != servers.count - servers.byzantine { return "quorum.servers is below n_ps - f_ps" }
    return nil
  }
}

extension ProtocolConfiguration {
  /// Whether servers agree on the inputs of each step and gather (`InputAgreement`).
  public var agreesOnInputs: Bool { settings.agreesOnInputs && quorums.obstacleToAgreement(in: training.mode) == nil }

  /// The Delta of that agreement: `delta_ms`, but at least the time in which a busy server passes over the momentums of
  /// a step, since it handles no ballot meanwhile.
  public var agreementDeltaMilliseconds: Int {
    max(settings.delay.milliseconds, milliseconds(ofVectors: quorums.workers.count, atBytesPerSecond: 50e6))
  }

  /// By how many steps a server can lag and still get its inputs. A fetch takes a round trip, in which the others may
  /// make more than R steps if the model is small.
  package var agreementReach: Int { settings.retainedSteps + InputInstance.extraSteps(dimension: dimension) }

  /// How much longer the grace period is after a dispute. Honest servers, and the workers that need their models, can
  /// then be late by the deadlines of all rounds, and by a request and its reply.
  var disputeMilliseconds: Int { 2 * quorums.servers.byzantine * agreementDeltaMilliseconds }

  /// How long a server in a gather waits for support before it votes anyway. At 8 Mbit/s, that is enough for a server
  /// whose model differs to send it to all others.
  var supportMilliseconds: Int {
    disputeMilliseconds + milliseconds(ofVectors: quorums.servers.count, atBytesPerSecond: 1e6)
  }

  /// W: how long a server with n - f votes waits for the decision.
  var decisionMilliseconds: Int { disputeMilliseconds + 2 * agreementDeltaMilliseconds }

  /// How long a server waits for the vectors that it has requested. At 8 Mbit/s, that is enough for f + 1 copies of
  /// those of all Byzantine workers, behind the holder's models for the workers.
  var fetchMilliseconds: Int {
    let vectors = quorums.workers.byzantine * (quorums.servers.byzantine + 1) + quorums.workers.count
    return decisionMilliseconds + milliseconds(ofVectors: vectors, atBytesPerSecond: 1e6)
  }

  /// The waits that attackers can add to a step or a gather while Delta holds; 0 without agreement.
  public var maxAgreementDelayMilliseconds: Int {
    agreesOnInputs ? 2 * disputeMilliseconds + agreementDeltaMilliseconds : 0
  }

  /// The longest time until a server gives an agreement up; 0 without agreement.
  package var agreementTimeoutMilliseconds: Int { agreesOnInputs ? decisionMilliseconds + fetchMilliseconds : 0 }

  /// The length of the longest valid ballot; 0 without agreement.
  public var maxBallotBytes: Int {
    guard agreesOnInputs else { return 0 }
    return max(shape(of: quorums.workers).maxBytes, shape(of: quorums.servers, comparesMemory: true).maxBytes)
  }

  private func milliseconds(ofVectors count: Int, atBytesPerSecond speed: Double) -> Int {
    Int(1000 * 4 * Double(dimension) * Double(count) / speed)
  }

  /// Nil if the run has no such instance.
  func shape(of instance: InputInstance) -> InputShape? {
    guard agreesOnInputs, 0..<training.steps ~= instance.step else { return nil }
    if instance.kind == .momentum { return shape(of: quorums.workers) }
    guard gathers(after: instance.step) else { return nil }
    return shape(
      of: quorums.servers, comparesMemory: isFirstGather(after: instance.step, in: settings.memoryCheckEvery))
  }

  private func shape(of senders: Group, comparesMemory: Bool = false) -> InputShape {
    InputShape(
      servers: quorums.servers.count, byzantine: quorums.servers.byzantine, senders: senders.count,
      quorum: senders.quorum, maxFetched: max(1, senders.byzantine), comparesMemory: comparesMemory)
  }

  /// The number of steps after which even the memory of a single honest server is repaired.
  package var strictMemoryCheckEvery: Int { 10 * settings.memoryCheckEvery }

  /// Whether the gather after `step` is the first since the number of updates reached a multiple of `period`. That at
  /// the end of the run does not count.
  package func isFirstGather(after step: Int, in period: Int) -> Bool {
    step + 1 >= period && (step + 1) % period < training.gatherEvery && step + 1 < training.steps
  }
}
