import ByzAggregation
import ByzNumerics

/// Resuming: a restarted server continues from a checkpoint if all servers were stopped, and otherwise from the others'
/// step. Until then it serves no other node, since its models may be old.
extension ServerMachine {
  var isResuming: Bool { if case .resuming = phase { true } else { false } }

  /// An empty store for others' checkpoints, with room for all of an honest server, and one that it computed from
  /// others': none may evict the only one that all servers have.
  static func noCheckpoints(in configuration: ProtocolConfiguration) -> PeerHistory {
    PeerHistory(steps: Checkpoint.maxCount + 1, commonTo: configuration.quorumOfForwarded)
  }

  mutating func startResuming() -> [Action] {
    wait = waitPolicy.wait(for: .model, step: 0)
    return retryResuming()
  }

  mutating func retryResuming() -> [Action] {
    resumption.noteRetry()
    if wait.requestCount >= Resumption.requestsForNewest { addConfirmedCheckpoints() }
    _ = resumption.updateReady()
    return negotiateResumption() + resumeFromAgreedStep()
  }

  /// As a last resort, takes the median of fewer than 2 f_ps + 1 checkpoints, if in every coordinate f_ps + 1 of them
  /// are at most the median, and f_ps + 1 at least. Then it is between honest values.
  /// `Documentation/concepts/signatures.md` shows that no weaker condition is safe.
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
    let wanted = wantedCheckpoint
    if peer == nil {
      wait.requestCount += 1
      if let wanted { resumption.noteRequest(for: wanted) }
    }
    let requests: [Action] =
      [
        .send(.resumption(resumption.vote(isWaiting: true)), to: peers),
        .send(.request(.model, step: 0), to: peers),
      ] + requestFromWorker(modelsFrom: 0) + (wanted.map { requestCheckpoints(of: $0, from: peers) } ?? [])
    return (peers.isEmpty ? [] : requests) + (peer == nil ? [waitPolicy.scheduleRetry(of: wait)] : [])
  }

  /// Requests the checkpoints of `step`. A peer whose newest checkpoint has not arrived yet is asked for that one: on a
  /// slow link it may still be in flight, and an older one would delay the run.
  private func requestCheckpoints(of step: Int, from peers: [NodeID]) -> [Action] {
    guard resumesFromSignedCheckpoints, let newest = resumption.newest, newest != step else {
      return [.send(.request(.checkpoint, step: step), to: peers)]
    }
    let sending = peers.filter { resumption.isSaved(newest, by: $0) && !peerCheckpoints.holds(newest, from: $0) }
    return [(newest, sending), (step, peers.filter { !sending.contains($0) })].filter { !$0.1.isEmpty }
      .map { .send(.request(.checkpoint, step: $0), to: $1) }
  }

  /// Whether this server resumes from 2 f_ps + 1 others' signed checkpoints, and not by agreement. There must be enough
  /// even if f_ps are missing.
  private var resumesFromSignedCheckpoints: Bool {
    configuration.areVectorsSigned && configuration.quorums.servers.quorum > configuration.adoptionQuorum
  }

  private var wantedCheckpoint: Int? {
    if resumesFromSignedCheckpoints { return resumption.wanted }
    // Usually all servers have a step in common.
    guard wait.requestCount > 0 else { return nil }
    let isEarly = wait.requestCount < Resumption.requestsForNewest
    let steps = isEarly ? resumption.steps(savedBy: configuration.adoptionQuorum) : resumption.obtainable
    let missing = steps.filter { resumption[$0] == nil }
    // Later in turns, since Byzantine servers may claim a checkpoint that they do not serve.
    return isEarly || missing.isEmpty ? missing.first : missing[wait.requestCount % missing.count]
  }

  mutating func receive(_ vote: ResumeVote, from server: NodeID) -> [Action] {
    let isReadyForMore = resumption.note(vote, from: server)
    // Only servers that wait get a reply, and only from those that do not. So no reply causes another one.
    return (isReadyForMore ? sendVote(to: others) : vote.isWaiting && !isResuming ? sendVote(to: [server]) : [])
      + resumeFromAgreedStep()
  }

  func sendVote(to servers: [NodeID]) -> [Action] {
    [.send(.resumption(resumption.vote(isWaiting: isResuming)), to: servers)]
  }

  mutating func resumeFromAgreedStep() -> [Action] {
    guard !resumesFromSignedCheckpoints, !lingering.hasBegun, let newest = resumption.agreedStep,
      isResuming || newest > step, let checkpoint = resumption[newest], let model = checkpoint.model
    else { return [] }
    return resume(from: checkpoint, model)
  }

  mutating func serve(_ server: NodeID, checkpointOf step: Int) -> [Action] {
    resumption[step]?.model.map { answer(server, with: .checkpoint, step, $0) } ?? []
  }

  /// A server that has already continued needs checkpoints only of later steps: the others may have continued from
  /// there, and then there may be too few models of that step.
  private func needsCheckpoints(of step: Int) -> Bool {
    if step == 0, resumesFromSignedCheckpoints, resumption.delaysStart { return false }
    if isResuming { return resumesFromSignedCheckpoints || resumption[step] == nil }
    return resumesFromSignedCheckpoints && step > self.step && mayAdopt
      && (wait.hasRequestedEarly || wait.requestCount > 0)
  }

  /// When enough checkpoints of a step have arrived, this server has one, too: its own, or their median.
  mutating func receive(checkpoint: Vector, of step: Int, from server: NodeID) -> [Action] {
    guard needsCheckpoints(of: step) else { return [.reject(from: server, .late)] }
    if let rejection = peerCheckpoints.take(checkpoint, step: step, from: server) {
      return [.reject(from: server, rejection)]
    }
    let models = peerCheckpoints.vectors(of: step)
    guard models.count >= configuration.adoptionQuorum else { return [] }
    peerCheckpoints = Self.noCheckpoints(in: configuration)
    if resumption[step] == nil {
      resumption.add(Checkpoint(step: step, model: coordinatewiseMedian(of: models.map(\.vector))))
    }
    if resumesFromSignedCheckpoints, let checkpoint = resumption[step], let model = checkpoint.model {
      keptQuorum.keep([(sender: id, vector: model)] + models, of: step, as: .checkpoint)
      return resume(from: checkpoint, model)
    }
    _ = resumption.updateReady()
    return sendVote(to: others) + resumeFromAgreedStep()
  }
}
