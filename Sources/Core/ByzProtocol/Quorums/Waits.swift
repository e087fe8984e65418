/// The timeouts of a protocol, in milliseconds.
///
/// Each wait ends as soon as the expected messages arrive. If it were shorter than what it must cover, attackers could
/// exclude an honest node. The list uses these times:
///
/// - Q is the time from the beginning of the step until the server has its quorum: about that of a gradient. At most
///   twice the usual time of a step counts. If a new generation has interrupted the step, a part of the time before
///   counts, too.
/// - R is the longest round trip to another server, but at most Delta. Servers measure it by pings. They ignore a
///   server whose last three votes were late or missing.
/// - V is the time to transfer one vector at 8 Mbit/s: 0.3 s for the network of `topologies/mnist.yaml`. It is up to
///   twice that with momentum at the servers. There are w workers, of which f_w may be Byzantine.
///
/// 1. A worker, for the last models of the first step. Begins when: it has a quorum. Lasts: `start_grace_ms`. Must
///    cover: the start of the last server.
/// 2. A worker, for the last models of later steps. Begins when: it has a quorum, but no model has a majority, or f + 1
///    servers are a step ahead. Lasts: an eighth of its wait so far, and of its gradient at most; Delta in the second
///    case. Must cover: nothing; neither case applies to a prompt worker.
/// 3. A server's grace period for momentums. Begins when: it has a quorum. Lasts: `grace_share` x Q + R; if any worker
///    has a home server, also R and a tenth of the last step, or Delta if that is less. Must cover: a prompt worker
///    that needs the farthest server's model, after it has waited for its home server.
/// 4. The same in the first step. Begins when: it has a quorum. Lasts: `start_grace_ms` + `grace_share` x Q + Delta.
///    Must cover: wait 1, and then a prompt worker.
/// 5. Its grace period in a gather. Begins when: it has a quorum of models. Lasts: an eighth of the step so far. Must
///    cover: nothing.
/// 6. An addition to waits 3 and 5. Begins when: a vote of the previous step differed or is missing. Lasts: 2f Delta +
///    the time for this quorum. Must cover: waits 9 and 11, and a fetch, at another server.
/// 7. An addition to wait 3 for a straggler. Begins when: wait 3 has ended. Lasts: as long as the straggler began late,
///    at most Q + wait 3. Must cover: the straggler's gradient.
/// 8. In a gather, for n - f equal announcements. Begins when: the server has announced. Lasts: 2f Delta + n V; while a
///    live server's model is missing, also w V + wait 12. Must cover: waits 9, 11 and 12 at another server.
/// 9. For the last votes. Begins when: n - f votes have come. Lasts: Delta; with f = 2, 3 Delta for the relays. Must
///    cover: two messages between servers for each round.
/// 10. For the decision. Begins when: n - f votes have come. Lasts: (2f + 2) Delta. Must cover: wait 9 at all servers.
/// 11. For a decided vector from its sender. Begins when: the server has decided. Lasts: a quarter of the usual Q, at
///     most w V. Must cover: nothing; it saves traffic.
/// 12. For a fetched vector. Begins when: wait 11 has ended. Lasts: wait 10 + (f_w (f + 1) + w) V. Must cover: a round
///     trip, and the transfer.
/// 13. In a gather with n <= 4f, for witnesses. Begins when: the server has the decided models. Lasts: wait 10 + Delta.
///     Must cover: wait 10 at another server, and a message.
/// 14. For progress, before a new generation. Begins when: a step has ended or the gather of step 0 has begun, and a
///     node claims a restart. Lasts: T = 4 usual steps + (8f + 4) Delta. With a quorum of momentums, and at most f
///     complaints: (1 + `grace_share` / 2) T, and at least T + waits 3 to 7. Must cover: waits 3 to 11 of a step and
///     its gather.
/// 15. For the peers, at the end of the run. Begins when: the node has its result, and n - f servers are done. Lasts:
///     `linger_ms`, and at least four usual steps. Must cover: the reboot of a host, and the transfer of the model.
///
/// `quorum.grace_ms` limits each grace period with its additions, apart from `start_grace_ms`. When wait 10, 12 or 13
/// ends, the server gives up on the agreement. In a gather with n <= 4f, it then waits without a limit for witnesses of
/// its own models. Its log and `byzsgd status` name the servers for which it waits.
///
/// The last two waits are in `StallTimeout` and `Ending`.
struct Waits {
  /// The length of a grace period: a fixed time, or `share` times the time that the step took to reach its quorum,
  /// whichever is longer. Peers that always send at the last moment therefore slow a run by a fixed factor, on fast and
  /// slow links alike.
  struct Grace {
    var fixed = 0
    var share: Double?
    /// Whether a server waits for the sum of both times instead.
    var isSum = false
    /// Whether the time that `share` multiplies is capped at the worker's last gradient time, instead of two usual
    /// steps.
    var isLimitedByGradient = false
  }

  /// Wait 1: how long a worker with a quorum waits for more models in the first step, while processes are starting.
  var firstModels: Grace
  /// Wait 2: the same in later steps.
  var models: Grace
  /// Wait 2 in a synchronous run: how long a worker waits for one server's model.
  var pull = 0
  /// Wait 3: how long a server with a quorum waits for more momentums.
  var momentums: Grace
  /// Wait 4: the same in the first step.
  var firstMomentums: Grace
  /// Wait 5: how long a server with a quorum waits for more models in a gather.
  var gatherModels: Grace
  /// Wait 6: how much longer the grace period is after a dispute.
  var dispute = 0
  /// Wait 7: whether a server fits its grace period to nodes that have begun the step late, such as stragglers.
  var allowsForLateStarts: Bool
  /// Wait 8: how long a server in a gather waits for others to announce the same models before it votes anyway.
  var support = 0
  /// Wait 9: how long a server with n - f votes waits for the remaining ones.
  var votes = 0
  /// Wait 10: how long a server with n - f votes waits for the decision.
  var decision = 0
  /// Wait 11: the longest time for which a server puts off a fetch.
  var maxFetchDelay = 0
  /// Wait 12: how long a server waits for decided vectors that it has requested.
  var fetch = 0
  /// Wait 13: how long a server with the decided models of a gather waits for others to report the same ones.
  var witnesses = 0

  /// The gather of step 0 has no longer wait, since it comes after those that have given processes time to start.
  func grace(for kind: VectorKind, at step: Int) -> Grace {
    switch kind {
    case .model, .checkpoint, .finalModel: step == 0 ? firstModels : models
    case .momentum: step == 0 ? firstMomentums : momentums
    case .gatherModel: gatherModels
    }
  }
}

extension ProtocolConfiguration {
  /// Servers that have nothing to vote on wait as in the paper's protocol.
  var waits: Waits { agreesOnInputs ? agreedWaits : kind == .synchronous ? synchronousWaits : paperWaits }

  /// Each further momentum strengthens the rule. The models of honest servers are similar, and get a smaller share.
  private var paperWaits: Waits {
    Waits(
      firstModels: .init(fixed: startGraceMilliseconds),
      models: .init(share: 0.125),
      momentums: .init(share: settings.graceShare),
      // The first gradients differ in time as later ones do.
      firstMomentums: .init(fixed: startGraceMilliseconds, share: settings.graceShare),
      gatherModels: .init(share: 0.125),
      allowsForLateStarts: true)
  }

  private var agreedWaits: Waits {
    func transfer(of vectors: Int) -> Int { milliseconds(ofVectors: vectors, atBytesPerSecond: 1e6) }
    let delta = agreementDeltaMilliseconds
    let servers = quorums.servers
    let workers = quorums.workers
    var waits = paperWaits
    // Servers that agree on inputs have equal models, so a further one is worth little. Attackers can make a worker's
    // step long while the next is short for the servers, and a share of that step would keep the worker out.
    waits.models.isLimitedByGradient = true
    // A worker whose first model is withheld spends wait 1 before it begins its gradient.
    waits.firstMomentums.isSum = true
    // Honest servers, and the workers that need their models, can be late by the deadlines of all rounds, and by a
    // request and its reply.
    waits.dispute = 2 * servers.byzantine * delta
    // At 8 Mbit/s, this is enough for a server whose model differs to send it to all others.
    waits.support = waits.dispute + transfer(of: servers.count)
    waits.votes = delta
    waits.decision = waits.dispute + 2 * delta
    // The time to transfer all momentums of a step.
    waits.maxFetchDelay = transfer(of: workers.count)
    // Allows for f_ps + 1 copies of each Byzantine worker's vector, queued behind one model for every worker.
    waits.fetch = waits.decision + transfer(of: workers.byzantine * (servers.byzantine + 1) + workers.count)
    // The others began their wait for the decision at most Delta later.
    waits.witnesses = hasFewServers ? waits.decision + delta : 0
    return waits
  }

  /// Synchronous runs need larger shares. Servers that miss different momentums get different models, which costs more
  /// there. So do workers if the median of a quorum may not be that of an honest majority. A quarter is enough for
  /// other models, and keeps successive waits from growing.
  private var synchronousWaits: Waits {
    let delta = settings.deltaMilliseconds
    let models = Waits.Grace(fixed: delta, share: quorums.hasServerMajority ? 0.25 : 0.5)
    return Waits(
      firstModels: .init(fixed: startGraceMilliseconds),
      models: models,
      // Waits for f_ps servers and for the rest of a quorum take at most half of Delta together, so that a worker
      // which waited for silent servers is still in time for the other nodes.
      pull: max(1, delta / (2 * (quorums.servers.byzantine + 1))),
      momentums: .init(fixed: delta, share: 1),
      firstMomentums: .init(fixed: startGraceMilliseconds),
      gatherModels: models,
      // All servers must wait equally long.
      allowsForLateStarts: false)
  }
}
