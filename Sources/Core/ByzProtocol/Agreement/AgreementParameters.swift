/// The sizes and thresholds of one `InputAgreement`. All servers derive them from the topology, so that they count
/// votes alike, and can reject a message of another size.
struct AgreementParameters {
  /// Amounts to subtract from the thresholds, so that tests can show that none of them can be lower.
  struct Hooks {
    var inclusion = 0, fastQuorum = 0, rounds = 0
  }

  /// n and f of the servers.
  let servers, byzantine: Int
  /// How many nodes may send a vector, and how many vectors a decision needs.
  let senders, quorum: Int
  /// How many vectors a server may fetch: one of each sender that may be Byzantine, and at least one.
  let maxFetched: Int
  /// Whether a slot for each server's memory follows those of the senders.
  let comparesMemory: Bool
  /// Whether servers report the vectors that they mean to use, and wait for n - f such reports (`GatherWitnesses`).
  var needsWitnesses = false
  var hooks = Hooks()

  /// tau: how many votes put an entry into the decision.
  var inclusion: Int { min(servers - 2 * byzantine, (servers + 1) / 2) - hooks.inclusion }

  /// c = n + f + 1 - tau: how many votes decide at once if they are equal. Then tau of them are honest, and no other
  /// entry can have tau votes.
  var fastQuorum: Int { max(3 * byzantine, servers / 2 + byzantine) + 1 - hooks.fastQuorum }

  /// f + 1: the vote, and f rounds of relays.
  var rounds: Int { byzantine + 1 - hooks.rounds }

  var slots: Int { senders + (comparesMemory ? servers : 0) }

  /// n - f: from how many servers an answer can be expected.
  var responsive: Int { servers - byzantine }

  /// A server asks f + 1 others for a vector.
  var maxRequests: Int { senders * (byzantine + 1) }

  /// Whether `hashes` stand for enough vectors for a step or a gather.
  func hasQuorum(_ hashes: HashVector) -> Bool { hashes.prefix(senders).count(where: \.isHash) >= quorum }

  /// The length of a table of `AgreementMessage.rounds`.
  func relays(inRound round: Int) -> Int { (0..<round).reduce(1) { count, _ in count * servers } }

  /// The length of the longest valid message.
  var maxBytes: Int {
    let entry = 33
    let hashVector = 1 + slots * entry
    let report = needsWitnesses ? hashVector : 1
    return 2 + entry + (2 + (0..<rounds).map(relays).reduce(0, +)) * hashVector + report + 8 * maxRequests
  }
}

extension ProtocolConfiguration {
  /// The Delta of an agreement: `delta_ms`, but at least the time in which a busy server passes over the momentums of
  /// a step, since it handles no message meanwhile.
  package var agreementDeltaMilliseconds: Int {
    max(settings.deltaMilliseconds, milliseconds(ofVectors: quorums.workers.count, atBytesPerSecond: 50e6))
  }

  /// By how many steps a server can lag and still get its inputs. A fetch takes a round trip, in which the others may
  /// make more than R steps if the model is small.
  package var agreementReach: Int { settings.retainedSteps + InstanceID.extraSteps(dimension: dimension) }

  /// The waits that attackers can add to a step or a gather while Delta holds; 0 without agreement.
  package var maxAgreementDelayMilliseconds: Int { waits.dispute + waits.decision }

  /// The longest time until a server gives an agreement up; 0 without agreement.
  package var agreementTimeoutMilliseconds: Int { waits.decision + waits.fetch + waits.witnesses }

  /// The length of the longest valid message; 0 without agreement.
  package var maxAgreementMessageBytes: Int {
    guard agreesOnInputs else { return 0 }
    return max(parameters(of: quorums.workers).maxBytes, gatherParameters(comparingMemory: true).maxBytes)
  }

  /// The time for `count` vectors that are as long as those of a gather, which may include optimizer state.
  func milliseconds(ofVectors count: Int, atBytesPerSecond speed: Double) -> Int {
    Int(1000 * 4 * Double(length(of: .gatherModel)) * Double(count) / speed)
  }

  /// Nil if the run has no such instance.
  func agreementParameters(of instance: InstanceID) -> AgreementParameters? {
    guard agreesOnInputs, 0..<training.steps ~= instance.step else { return nil }
    if instance.kind == .momentum { return parameters(of: quorums.workers) }
    guard gathers(after: instance.step) else { return nil }
    return gatherParameters(comparingMemory: isFirstGather(after: instance.step, in: settings.memoryCheckEvery))
  }

  private func gatherParameters(comparingMemory: Bool) -> AgreementParameters {
    var gather = parameters(of: quorums.servers, comparesMemory: comparingMemory)
    gather.needsWitnesses = hasFewServers && hooks.awaitsWitnesses
    return gather
  }

  private func parameters(of senders: Group, comparesMemory: Bool = false) -> AgreementParameters {
    AgreementParameters(
      servers: quorums.servers.count, byzantine: quorums.servers.byzantine, senders: senders.count,
      quorum: senders.quorum, maxFetched: max(1, senders.byzantine), comparesMemory: comparesMemory)
  }

  /// The number of steps after which even the memory of a single honest server is repaired: that of ten comparisons,
  /// or of as many as fit into a fifth of the run. In a run of fewer than 50 steps, they must fit into ten steps.
  package var strictMemoryCheckEvery: Int {
    let fitting = max(10, training.steps / 5) / settings.memoryCheckEvery
    return min(10, max(1, fitting)) * settings.memoryCheckEvery
  }

  /// Whether the gather after `step` is the first since the number of updates reached a multiple of `period`. That at
  /// the end of the run does not count.
  package func isFirstGather(after step: Int, in period: Int) -> Bool {
    step + 1 >= period && (step + 1) % period < training.gatherEvery && step + 1 < training.steps
  }
}
