import ByzProtocol

/// Tries to make the servers begin new generations, by claiming repeatedly that it was restarted and that the run has
/// stalled. A server also tells some servers that it is ready for later generations, and some workers that it has
/// entered the next one.
struct Complainer: Fault {
  let node: NodeID
  let peers: [NodeID]
  let milliseconds: Int
  private var generation = 0

  init(of node: NodeID, in configuration: ProtocolConfiguration) {
    self.node = node
    peers = configuration.quorums.peers(of: node)
    milliseconds = 4 * configuration.settings.retryMilliseconds
  }

  mutating func rewrite(_ action: Action) -> [Action] {
    guard case .send(.generation(let vote), let receivers) = action else { return [action] }
    generation = vote.record.entered
    return complain(to: receivers)
  }

  func intercept(_ event: Event) -> Interception {
    let actions = complain(to: peers) + [.schedule(.fault(0), afterMilliseconds: milliseconds)]
    return switch event {
    case .start: Interception(events: [event], actions: actions)
    case .timer(.fault): Interception(actions: actions)
    default: Interception(events: [event])
    }
  }

  private func complain(to receivers: [NodeID]) -> [Action] {
    receivers.map { peer in
      let lead = node.role == .server ? (peer.index + generation) % 3 : 0
      // A server counts a claim only if it is about its own generation.
      let entered = peer.role == .worker ? generation + lead / 2 : generation
      let record = GenerationRecord(entered: entered, ready: generation + 2 * lead)
      return .send(.generation(GenerationVote(record, isRestarted: true, isComplaining: true)), to: [peer])
    }
  }
}

/// Withholds a worker's momentum of each step until the next generation. If the servers await all workers, and the
/// worker also complains, that forces a generation in every step.
struct HoldingBack: Fault {
  /// The newest step whose momentum it has withheld in an earlier generation, and in any.
  private var released = -1
  private var withheld = -1

  mutating func rewrite(_ action: Action) -> [Action] {
    guard case .send(.vector(.momentum, let step, _), _) = action, step > released else { return [action] }
    withheld = max(withheld, step)
    return []
  }

  mutating func enterGeneration() { released = withheld }
}

/// Stores signed vectors, and replays them in later generations: as forwarded vectors, and beside their author's new
/// vector of the same step as a proof of equivocation.
struct Replay: Fault {
  let servers: [NodeID]
  private var stored: [(message: Message, signed: SignedStatement)] = []

  private static let maxStored = 256

  init(to servers: [NodeID]) { self.servers = servers }

  mutating func intercept(_ event: Event) -> Interception {
    guard case .received(let message, _, let signed?) = event else { return Interception(events: [event]) }
    let new = signed.statement
    let earlier = stored.filter {
      $0.signed.statement.subject == new.subject && $0.signed.statement.author == new.author
    }
    guard !earlier.contains(where: { $0.signed == signed }) else { return Interception(events: [event]) }
    stored = stored.suffix(Self.maxStored - 1) + [(message, signed)]
    return Interception(events: [event], actions: earlier.flatMap { replay($0.message, $0.signed, beside: signed) })
  }

  private func replay(_ message: Message, _ old: SignedStatement, beside new: SignedStatement) -> [Action] {
    let statement = old.statement
    let moved = Statement(by: statement.author, of: statement.subject, in: new.statement.generation, statement.hash)
    // A forged signature makes receivers ignore this node's statements, so the genuine ones come first.
    let versions = [old, SignedStatement(moved, signature: old.signature)]
    let accusations = versions.map { Action.send(.statements(.proof, [$0, new]), to: servers) }
    guard case .vector(let kind, let step) = statement.subject, kind == .model || kind == .checkpoint,
      let vector = message.vector
    else { return accusations }
    let forwarded = Message.forwarded(kind, step: step, vector, of: statement.author)
    return accusations + versions.map { .forward(forwarded, $0, to: servers) }
  }
}

/// Tries to make resuming servers continue from the oldest step that they have: it votes only for that step, requests
/// their checkpoints of it, and forwards these.
struct Rollback: Fault {
  let servers: [NodeID]
  private var oldest: [NodeID: Int] = [:]

  init(among servers: [NodeID]) { self.servers = servers }

  mutating func enterGeneration() { oldest = [:] }

  private var vote: Message {
    .resumption(ResumeVote(saved: Set(oldest.values), ready: Set(oldest.values)))
  }

  func rewrite(_ action: Action) -> [Action] {
    if case .send(.resumption, let receivers) = action { [.send(vote, to: receivers)] } else { [action] }
  }

  mutating func intercept(_ event: Event) -> Interception {
    switch event {
    case .received(.resumption(let theirs), let server, _):
      guard oldest[server] == nil, let step = theirs.saved.min() else { break }
      oldest[server] = step
      return Interception(
        events: [event], actions: [.send(vote, to: servers), .send(.request(.checkpoint, step: step), to: [server])])
    case .received(.vector(.checkpoint, let step, let model), let author, let signed?):
      let forwarded = Message.forwarded(.checkpoint, step: step, model, of: author)
      return Interception(events: [event], actions: [.forward(forwarded, signed, to: servers.filter { $0 != author })])
    default: break
    }
    return Interception(events: [event])
  }
}

extension FaultCatalogue {
  /// Attacks on how a run continues after restarts.
  static let recoveries = [
    FaultDescription(
      "complain", [], isTimed: true, traits: [.sendsHonestVectors],
      summary: "claims that it has restarted and the run has stalled",
      details: "The aim is that the servers keep beginning new generations."
    ) { Complainer(of: $0.node, in: $0.configuration) },
    FaultDescription(
      "hold-back", of: [.worker], [], traits: [.sendsHonestVectors],
      summary: "sends each momentum only in the next generation",
      details: "With `complain`, that forces a new generation in every step of a run with `quorum.workers: all`."
    ) { _ in HoldingBack() },
    FaultDescription(
      "replay", [],
      summary: "reuses signed vectors of earlier generations",
      details: "It presents them as new vectors, and as proofs of equivocation."
    ) { setting in Replay(to: setting.configuration.quorums.serverIDs.filter { $0 != setting.node }) },
    FaultDescription(
      "rollback", of: [.server], [],
      summary: "votes to continue from the oldest checkpoints",
      details: "It also forwards these checkpoints to the other servers."
    ) { setting in Rollback(among: setting.configuration.quorums.serverIDs.filter { $0 != setting.node }) },
    FaultDescription(
      "divide", of: [.server], [],
      summary: "tries to keep restarted servers from agreeing on a step",
      details: "It stores signed models, and after an outage shows each server those of a different step."
    ) { Divider(of: $0.node, in: $0.configuration) },
  ]
}
