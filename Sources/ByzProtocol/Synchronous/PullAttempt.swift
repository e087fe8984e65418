import ByzNumerics

/// A worker's search for one server's model of a step: it tries one server after another.
struct PullAttempt {
  enum Certification {
    /// f_ps + 1 distinct servers have the model, among them its sender.
    case certified
    /// f_ps + 1 distinct servers have another model.
    case contradicted
    /// The missing hashes can still certify or contradict the model.
    case undecided
    case impossible
  }

  struct Rejected {
    let model: Vector
    let reason: ModelRejection
    let gradient: (vector: Vector, loss: Double)?
    /// The servers that have sent this model.
    var holders: Set<NodeID>
  }

  let step: Int
  private let order: [NodeID]
  /// The server that is tried now.
  private(set) var server: NodeID
  /// The parts of the timeout for each server.
  private let parts: [Int]
  private(set) var passed = 0
  private var hasModelArrived = false
  private(set) var isTimedOut = false
  /// Whether honest servers were known to have the model when the timeout began.
  private var wasModelKnown = false
  private var startTimes: [NodeID: Duration]
  private(set) var areHashesTimedOut = false
  private var moves = 0
  private var tried: Set<NodeID> = []
  /// The servers that have timed out. Perhaps no server has the model yet.
  private var late: Set<NodeID> = []
  private var rejected: [Rejected] = []
  /// The hashes of models that have arrived.
  private var computed: [NodeID: Statement.Hash] = [:]

  init(step: Int, order: [NodeID], waitingInParts parts: [Int], at time: Duration) {
    self.step = step
    self.parts = parts
    self.order = order
    server = order[0]
    startTimes = [order[0]: time]
  }

  var timer: Timer { .pull(step: step, attempt: moves) }

  var startTime: Duration? { startTimes[server] }

  var startPart: Action { .schedule(timer, afterMilliseconds: parts[passed]) }

  /// Ends a part of the timeout; returns whether there is another one. After the last, `server` or the wait for hashes
  /// has timed out.
  mutating func endPart(isModelHere: Bool) -> Bool {
    passed += 1
    if passed < parts.count { return true }
    if isModelHere { areHashesTimedOut = true } else { isTimedOut = true }
    return false
  }

  /// Restarts the timeout; false if honest servers were known to have the model when it began.
  mutating func restartTimeout(isModelKnown: Bool) -> Bool {
    if wasModelKnown { return false }
    passed = 0
    isTimedOut = false
    wasModelKnown = isModelKnown
    return true
  }

  /// Records that the model of `server` has arrived; returns whether that is new.
  mutating func noteArrival() -> Bool {
    defer { hasModelArrived = true }
    return !hasModelArrived
  }

  mutating func noteLate() { late.insert(server) }

  mutating func takeLate() -> Set<NodeID> {
    defer { late = [] }
    return late
  }

  /// Moves to the next server: one of `preferred` if possible, else one that is not `suspected`; false if none is left.
  mutating func moveToNext(
    preferring preferred: Set<NodeID>, excluding suspected: Set<NodeID>, at time: Duration, isModelKnown: Bool
  ) -> Bool {
    tried.insert(server)
    let left = order.filter { !tried.contains($0) }
    guard let next = left.first(where: preferred.contains) ?? left.first(where: { !suspected.contains($0) }) else {
      return false
    }
    move(to: next)
    startTimes[next] = time
    wasModelKnown = isModelKnown
    return true
  }

  /// Moves back to a server that has timed out, and whose model has arrived since: if all servers wait for a slow
  /// worker, the next one's model arrives no sooner.
  mutating func moveBack(toOneOf holders: Set<NodeID>) -> Bool {
    guard let next = order.first(where: { late.contains($0) && holders.contains($0) }) else { return false }
    late.remove(next)
    move(to: next)
    // The delay was recorded at the timeout.
    hasModelArrived = true
    return true
  }

  private mutating func move(to next: NodeID) {
    server = next
    moves += 1
    passed = 0
    hasModelArrived = false
    isTimedOut = false
  }

  mutating func reject(_ model: Vector, _ reason: ModelRejection, gradient: (vector: Vector, loss: Double)?) {
    rejected.append(Rejected(model: model, reason: reason, gradient: gradient, holders: [server]))
  }

  /// Returns the earlier rejection of an equal model, and adds `server` to its holders.
  mutating func recall(_ model: Vector) -> Rejected? {
    guard let index = rejected.firstIndex(where: { $0.model == model }) else { return nil }
    rejected[index].holders.insert(server)
    return rejected[index]
  }

  /// Compares the `model` of `server` with others' hashes. Those of `convicted` servers are not waited for.
  mutating func certification(
    of model: Vector, _ hashes: [NodeID: Statement.Hash], besides convicted: Set<NodeID>,
    in configuration: ProtocolConfiguration
  ) -> Certification {
    let needed = configuration.quorums.servers.byzantine + 1
    if needed == 1 { return .certified }
    let own = model.hash
    computed[server] = own
    let holders = holders(hashes)
    if holders[own, default: []].count >= needed { return .certified }
    if holders.values.contains(where: { $0.count >= needed }) { return .contradicted }
    let known = holders.values.reduce(into: convicted) { $0.formUnion($1) }
    let maxHolders = holders.values.map(\.count).max() ?? 0
    return maxHolders + configuration.quorums.servers.count - known.count >= needed ? .undecided : .impossible
  }

  func certifiedHolders(
    _ hashes: [NodeID: Statement.Hash], in configuration: ProtocolConfiguration
  ) -> Set<NodeID> {
    let needed = configuration.quorums.servers.byzantine + 1
    return holders(hashes).values.filter { $0.count >= needed }.reduce(into: []) { $0.formUnion($1) }
  }

  /// The servers that have each model. A computed hash replaces the one that the server claims.
  private func holders(_ hashes: [NodeID: Statement.Hash]) -> [Statement.Hash: Set<NodeID>] {
    hashes.merging(computed) { $1 }.reduce(into: [:]) { $0[$1.value, default: []].insert($1.key) }
  }
}
