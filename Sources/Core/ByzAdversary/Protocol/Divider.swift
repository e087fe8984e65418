import ByzNumerics
import ByzProtocol

/// A server that tries to keep restarted servers from agreeing on the step at which they resume. It lures each to a
/// different step, for which only a few servers have a checkpoint.
///
/// 1. In generation 0 it trains like an honest server, and stores the others' signed models.
/// 2. It does not help restarted servers to resume, and complains, so that generation 1 begins while an honest server
///    is still away. The stored models then count as checkpoints.
/// 3. It offers each server steps that hardly any other has, and replays the models of these. Otherwise it is silent
///    from then on.
struct Divider: Fault {
  private struct Stored {
    let model: Vector
    let signed: SignedStatement
  }

  private static let maxStoredSteps = 64

  private let servers: [NodeID]
  private let checkpointEvery: Int
  /// By step and author.
  private var stored: [Int: [NodeID: Stored]] = [:]
  private var isReplaying = false
  /// For each server, the saved steps in its first vote of this generation, without those of periodic checkpoints. Only
  /// servers that were stopped near these steps have saved them.
  private var rareSteps: [NodeID: Set<Int>] = [:]

  init(of node: NodeID, in configuration: ProtocolConfiguration) {
    servers = configuration.quorums.serverIDs.filter { $0 != node }
    checkpointEvery = configuration.settings.checkpointEvery
  }

  mutating func enterGeneration() {
    isReplaying = true
    rareSteps = [:]
  }

  func rewrite(_ action: Action) -> [Action] {
    switch action {
    case .send(.generation(let vote), let receivers):
      return [.send(.generation(GenerationVote(vote.record, isComplaining: !isReplaying)), to: receivers)]
    case .send(.resumption, _), .send(.vector(.checkpoint, _, _), _), .forward:
      return []
    case .send where isReplaying:
      return []
    case .report(.updated(let step, _, _, _, _)) where !isReplaying:
      return [action, .send(.request(.model, step: step - 1), to: servers)]
    default:
      return [action]
    }
  }

  mutating func intercept(_ event: Event) -> Interception {
    switch event {
    case .received(.vector(.model, let step, let model), let author, let signed?) where !isReplaying:
      stored[step, default: [:]][author] = Stored(model: model, signed: signed)
      if stored.count > Self.maxStoredSteps, let oldest = stored.keys.min() { stored[oldest] = nil }
    case .received(.resumption(let vote), let server, _) where isReplaying && vote.isWaiting:
      if rareSteps[server] == nil { rareSteps[server] = vote.saved.filter { !$0.isMultiple(of: checkpointEvery) } }
      return Interception(actions: [.send(.resumption(ResumeVote(saved: offer(to: server))), to: [server])])
    case .received(.request(.checkpoint, let step), let server, _)
    where isReplaying && offer(to: server).contains(step):
      return Interception(actions: replay(step, to: server))
    default: break
    }
    return Interception(events: [event])
  }

  /// The steps that this node claims to have saved when it answers `server`: that server's rare steps or, if it has
  /// none, a step that only one other server has. The choice is deterministic, so accomplices make the same.
  private func offer(to server: NodeID) -> Set<Int> {
    guard let rank = servers.filter({ rareSteps[$0] == [] }).firstIndex(of: server) else {
      return rareSteps[server] ?? []
    }
    let unique = rareSteps.values.joined().filter { step in rareSteps.values.count { $0.contains(step) } == 1 }
    return Set(unique.sorted(by: >).dropFirst(rank).prefix(1))
  }

  private func replay(_ step: Int, to server: NodeID) -> [Action] {
    servers.filter { $0 != server }.compactMap { author in
      stored[step]?[author].map {
        .forward(.forwarded(.model, step: step, $0.model, of: author), $0.signed, to: [server])
      }
    }
  }
}
