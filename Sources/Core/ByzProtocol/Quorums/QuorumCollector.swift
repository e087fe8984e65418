/// Collects a quorum of vectors of one kind in each step.
struct QuorumCollector {
  private let kind: VectorKind
  private let quorums: Quorums
  private let mayWorkersLeave: Bool
  let peers: [NodeID]
  var inbox: Inbox
  var failureDetector: FailureDetector
  /// The peers proven to have equivocated. `failureDetector` excludes them.
  private(set) var convicted: Set<NodeID> = []

  init(of kind: VectorKind, by peers: [NodeID], wanting step: Int, in configuration: ProtocolConfiguration) {
    self.kind = kind
    quorums = configuration.quorums
    mayWorkersLeave = configuration.loop.mayEndEarly
    self.peers = peers
    inbox = Inbox(wanting: step)
    failureDetector = FailureDetector(of: peers, in: configuration.kind)
  }

  var wanted: Int { inbox.wanted }

  /// The newest step of each peer that has answered, in descending order.
  var newestSteps: [Int] {
    var steps: [Int] = []
    steps.reserveCapacity(peers.count)
    for peer in peers {
      let hashed = inbox.newestHashedStep(by: peer)
      if let step = inbox.newestStep(from: peer) ?? hashed { steps.append(max(step, hashed ?? step)) }
    }
    return steps.sorted(by: >)
  }

  /// How many vectors of a step are needed.
  var quorum: Int {
    switch kind {
    case .momentum: quorums.workers.quorum
    // The quorum of a gather includes the server's own model.
    case .gatherModel: quorums.servers.quorum - 1
    case .model, .checkpoint, .finalModel: quorums.servers.quorum
    }
  }

  /// How many vectors of `step` are needed, once some workers have left.
  func quorum(of step: Int, after departures: Departures) -> Int {
    guard kind == .momentum, mayWorkersLeave else { return quorum }
    let left = departures.unheard.union(absent(at: step, after: departures))
    return quorums.momentumQuorum(left: left.count)
  }

  /// Whether enough vectors of the wanted step are there.
  func hasQuorum(after departures: Departures) -> Bool {
    inbox.count(of: wanted) >= quorum(of: wanted, after: departures)
  }

  /// The workers that have left, and whose vector of `step` will therefore not arrive.
  func absent(at step: Int, after departures: Departures) -> [NodeID] {
    departures.of(.worker, at: step).keys.filter { !inbox.holds(step, from: $0) && !convicted.contains($0) }
  }

  /// The peers whose vector of `step` is missing and may still arrive.
  func missing(_ step: Int) -> [NodeID] { peers.filter { !inbox.holds(step, from: $0) && !convicted.contains($0) } }

  /// How many convicted peers have no vector of `step`. None will be accepted from them.
  func missingConvicted(at step: Int) -> Int { convicted.count { !inbox.holds(step, from: $0) } }

  /// Requests the vectors of the wanted step of which peers have sent only hashes. Of the f_ps + 1 that are asked for
  /// each, one is honest.
  ///
  /// - Parameter ask: makes the requests; nil for those of whole vectors.
  mutating func requestUnresolved(by ask: (([NodeID]) -> [Action])? = nil) -> [Action] {
    let asked = inbox.takePeersToAsk(quorums.servers.byzantine + 1, besides: convicted)
    guard !asked.isEmpty else { return [] }
    let requests = ask?(asked) ?? [.send(.request(kind, step: wanted), to: asked)]
    return requests + [.report(.inputs(step: wanted, .requested(asked.count)))]
  }

  mutating func exclude(_ peer: NodeID) {
    guard peers.contains(peer) else { return }
    convicted.insert(peer)
    failureDetector.exclude(peer)
  }
}
