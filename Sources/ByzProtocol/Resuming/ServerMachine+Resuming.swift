import ByzAggregation
import ByzNumerics

/// Resuming: a restarted server continues from a checkpoint if the servers agree on one, and otherwise from the
/// others' step. Until then it serves no other node, since its models may be old.
extension ServerMachine {
  var isResuming: Bool { if case .resuming = phase { true } else { false } }

  mutating func startResuming() -> [Action] {
    wait = waitPolicy.wait(for: .model, step: 0)
    return retryResuming()
  }

  /// Continues after this server has resumed, as long as the servers may agree on a later step.
  mutating func retryResuming() -> [Action] {
    resumption.isRetrying = isResuming || resumption.isOpen
    guard resumption.isRetrying else { return [] }
    resumption.noteRetry()
    if isResuming { wait.requestCount += 1 }
    if isResuming, resumption.retries >= Resumption.requestsForNewest { addConfirmedCheckpoints() }
    _ = resumption.updateReady()
    let warning = isResuming ? resumption.warningOfWait.map { [Action.warn($0)] } : nil
    return negotiateResumption() + (warning ?? [])
      + [.schedule(.resume, afterMilliseconds: configuration.settings.retryMilliseconds)] + resumeFromAgreedStep()
  }

  /// As a last resort, takes the median of fewer than 2 f_ps + 1 checkpoints, if in every coordinate f_ps + 1 of them
  /// are at most the median, and f_ps + 1 at least. Then it is between honest values.
  /// `Documentation/concepts/recovery.md` shows that no weaker condition is safe.
  ///
  /// The step must be later than this server's own checkpoints. Otherwise one that had fallen behind and f_ps Byzantine
  /// ones could turn the run back.
  private mutating func addConfirmedCheckpoints() {
    let needed = configuration.quorums.servers.byzantine + 1
    for step in peerCheckpoints.steps(heldFrom: needed) where step > resumption.newestOnDisk && resumption[step] == nil
    {
      let models = peerCheckpoints.vectors(of: step).map(\.vector)
      let median = coordinatewiseMedian(of: models)
      let isConfirmed = (0..<median.count).allSatisfy { index in
        models.count { $0[index] <= median[index] } >= needed && models.count { $0[index] >= median[index] } >= needed
      }
      if isConfirmed { resumption.add(Checkpoint(step: step, model: median)) }
    }
  }

  /// Sends this server's vote, and requests the votes, models and checkpoints of others.
  ///
  /// - Parameter peer: the only receiver; nil for all other servers.
  mutating func negotiateResumption(with peer: NodeID? = nil) -> [Action] {
    let peers = peer.map { [$0] } ?? others
    guard !peers.isEmpty else { return [] }
    var actions = [Action.send(.resumption(resumption.vote(isWaiting: true)), to: peers)]
    // Replies to a request for models include the checkpoints that a server can forward.
    if isResuming || (resumption.forwardsCheckpoints && resumption.wanted != nil) {
      let first = isResuming ? 0 : step + 1
      actions += [.send(.request(.model, step: first), to: peers)] + requestFromWorker(modelsFrom: first)
    }
    return actions + requestCheckpoints(from: peers)
  }

  private mutating func requestCheckpoints(from peers: [NodeID]) -> [Action] {
    guard let wanted = resumption.wanted else { return [] }
    resumption.noteRequest(for: wanted)
    let missing = resumption.servers(with: wanted).filter {
      peers.contains($0) && !peerCheckpoints.holds(wanted, from: $0)
    }
    return missing.isEmpty ? [] : [.send(.request(.checkpoint, step: wanted), to: missing)]
  }

  mutating func receive(_ vote: ResumeVote, from server: NodeID) -> [Action] {
    let isReadyForMore = resumption.note(vote, from: server)
    // Only servers that wait get a reply, and only from those that have resumed. So no reply causes another one.
    let reply = isReadyForMore ? sendVote(to: others) : vote.isWaiting && !isResuming ? sendVote(to: [server]) : []
    let resumed = resumeFromAgreedStep()
    return reply + resumed + (!resumption.isRetrying && awaited != nil ? retryResuming() : [])
  }

  /// Includes a new checkpoint in this server's vote. Without it, the vote on the newest step of restarted servers
  /// could need a Byzantine server, which would then choose an older one.
  mutating func claim(_ checkpoint: Checkpoint) -> [Action] {
    resumption.noteSaved(checkpoint)
    return resumption.updateReady() && !others.isEmpty ? sendVote(to: others) : []
  }

  func sendVote(to servers: [NodeID]) -> [Action] {
    [.send(.resumption(resumption.vote(isWaiting: isResuming)), to: servers)]
  }

  mutating func resumeFromAgreedStep() -> [Action] {
    guard !lingering.hasBegun, let newest = resumption.agreedStep,
      isResuming || newest > step, let checkpoint = resumption[newest], let model = checkpoint.model
    else { return [] }
    // A server that has kept running is still ready for step 0, and with f_ps attackers it makes all others ready.
    guard newest > 0 || !resumption.delaysStart else { return [] }
    return resume(from: checkpoint, model)
  }

  mutating func serve(_ server: NodeID, checkpointOf step: Int) -> [Action] {
    resumption[step]?.model.map { answer(server, with: .checkpoint, step, $0) } ?? []
  }

  /// When enough checkpoints of a step have arrived, this server has one, too: its own, or their median.
  mutating func receive(checkpoint: Vector, of step: Int, from server: NodeID) -> [Action] {
    guard resumption.hasRequested(step) else { return [.reject(from: server, .late)] }
    if let rejection = peerCheckpoints.take(checkpoint, step: step, from: server) {
      return [.reject(from: server, rejection)]
    }
    let models = peerCheckpoints.vectors(of: step)
    guard models.count >= configuration.adoptionQuorum else { return [] }
    if resumption[step] == nil {
      resumption.add(Checkpoint(step: step, model: coordinatewiseMedian(of: models.map(\.vector))))
    }
    if resumption.forwardsCheckpoints { resumption.noteSignedCheckpoints(of: step) }
    _ = resumption.updateReady()
    return sendVote(to: others) + resumeFromAgreedStep()
  }

  /// This server's checkpoint of `step` with the signed ones of 2 f_ps + 1 others; nil if it has not fetched them.
  func signedCheckpoints(of step: Int) -> KeptQuorum? {
    guard resumption.forwardable.contains(step), let own = resumption[step]?.model else { return nil }
    var quorum = KeptQuorum()
    quorum.keep([(sender: id, vector: own)] + peerCheckpoints.vectors(of: step), of: step, as: .checkpoint)
    return quorum
  }

  /// The newest signed checkpoints of a step that this server has not reached. They do not replace `keptQuorum`, since
  /// the servers may never agree on that step.
  var fetchedQuorum: KeptQuorum? { resumption.forwardable.max().flatMap(signedCheckpoints) }
}
