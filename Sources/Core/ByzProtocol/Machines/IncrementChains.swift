import ByzNumerics

/// How a worker of a quantized run gets the servers' models from their increments.
///
/// A server sends the hash of its model, and the *chain* of increments that leads to it from a *base*, an earlier model
/// of the worker. The result counts as that server's model only if it has that hash. So a false increment is at most a
/// false model, and a wrong base costs a request for the whole model.
///
/// The base is the model of the worker's last gradient, or a server's own model if that was another one. Otherwise an
/// honest server that differs from the rest after a restart would have to send every model whole.
struct IncrementChains {
  private struct Base {
    let step: Int
    let model: Vector
  }

  /// A base is dropped if a chain fails from it, which bounds the work that a Byzantine server can cause.
  private struct Server {
    var increments: [Int: Vector] = [:]
    /// The model of the worker's last gradient.
    var common: Base?
    /// The server's last model, unless the worker has used that very model.
    var own: Base?
  }

  private let configuration: ProtocolConfiguration
  private var servers: [NodeID: Server] = [:]

  init(_ configuration: ProtocolConfiguration) {
    self.configuration = configuration
    for server in configuration.quorums.serverIDs where configuration.isQuantized { servers[server] = Server() }
  }

  /// Keeps `increment`, in place of the oldest if `server` has sent too many.
  mutating func take(_ increment: Vector, of step: Int, from server: NodeID) -> Rejection? {
    guard var increments = servers[server]?.increments, increments[step] == nil else { return .duplicate }
    guard increment.isFinite else { return .nonFinite }
    increments[step] = increment
    if increments.count > configuration.retainedIncrements, let oldest = increments.keys.min() {
      increments[oldest] = nil
    }
    servers[server]?.increments = increments
    return nil
  }

  /// Records a whole model as the base for this server's increments. On a slow link, the step may end before a quorum
  /// arrives, so this cannot wait for `rebase`.
  mutating func note(_ model: Vector, of step: Int, from server: NodeID) {
    servers[server]?.own = Base(step: step, model: model)
  }

  /// Makes `parameters`, the median of the `models` of `step`, the base for later increments.
  mutating func rebase(on parameters: Vector, of step: Int, from models: [(sender: NodeID, vector: Vector)]) {
    for (id, var server) in servers {
      server.common = Base(step: step, model: parameters)
      if let model = models.first(where: { $0.sender == id })?.vector {
        server.own = model == parameters ? nil : Base(step: step, model: model)
      }
      if step - (server.own?.step ?? step) >= configuration.maxIncrementsInReply { server.own = nil }
      let oldest = min(step, server.own?.step ?? step)
      server.increments = server.increments.filter { $0.key >= oldest }
      servers[id] = server
    }
  }

  /// Whether the last increment before the model of `step` has arrived.
  func hasIncrement(before step: Int, from server: NodeID) -> Bool { servers[server]?.increments[step - 1] != nil }

  /// Requests the model of `step` from `peers`, as increments where the worker has a base.
  func request(_ step: Int, from peers: [NodeID]) -> [Action] {
    let byBase = Dictionary(grouping: peers) { peer in
      [servers[peer]?.own, servers[peer]?.common].compactMap { $0?.step }.first { $0 < step }
    }
    return byBase.sorted { $0.value[0] < $1.value[0] }.map { base, peers in
      .send(base.map { .incrementRequest(step: step, base: $0) } ?? .request(.model, step: step), to: peers)
    }
  }

  enum Outcome {
    case model(Vector)
    /// No chain is complete.
    case incomplete
    /// A chain has led to another model, and its base is dropped.
    case mismatch
  }

  /// Follows the increments of `server` to its model of `step`, which has `hash`.
  mutating func follow(_ server: NodeID, to step: Int, hash: Statement.Hash) -> Outcome {
    var outcome = Outcome.incomplete
    for path in [\Server.own, \.common] {
      guard let base = servers[server]?[keyPath: path],
        (1...configuration.maxIncrementsInReply).contains(step - base.step)
      else { continue }
      let chain = (base.step..<step).compactMap { servers[server]?.increments[$0] }
      guard chain.count == step - base.step else { continue }
      let model = chain.reduce(base.model) { configuration.applying($1, to: $0) }
      if model.hash == hash, model.isFinite { return .model(model) }
      servers[server]?[keyPath: path] = nil
      outcome = .mismatch
    }
    return outcome
  }
}
