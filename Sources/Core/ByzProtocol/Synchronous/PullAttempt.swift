import ByzNumerics

/// A worker's search for one server's model of a step: it tries one server after another.
struct PullAttempt {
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
  private var passed = 0
  /// Whether honest servers were known to have the model when the timeout began.
  private var wasModelKnown = false
  private var startTimes: [NodeID: Duration]
  private var moves = 0
  private var tried: Set<NodeID> = []
  /// The servers that have timed out. Perhaps no server has the model yet.
  private var late: Set<NodeID> = []
  private var rejected: [Rejected] = []

  init(step: Int, order: [NodeID], waitingInParts parts: [Int], at time: Duration) {
    self.step = step
    self.parts = parts
    self.order = order
    server = order[0]
    startTimes = [order[0]: time]
  }

  var timer: Timer { .pull(step: step, attempt: moves) }

  var isTimedOut: Bool { passed >= parts.count }

  var startTime: Duration? { startTimes[server] }

  var startPart: Action { .schedule(timer, afterMilliseconds: parts[passed]) }

  /// Ends a part of the timeout; returns whether there is another one.
  mutating func endPart() -> Bool {
    passed += 1
    return !isTimedOut
  }

  /// Restarts the timeout; false if honest servers were known to have the model when it began.
  mutating func restartTimeout(isModelKnown: Bool) -> Bool {
    if wasModelKnown { return false }
    passed = 0
    wasModelKnown = isModelKnown
    return true
  }

  mutating func noteLate() { late.insert(server) }

  mutating func takeLate() -> Set<NodeID> {
    defer { late = [] }
    return late
  }

  /// Moves to the next server that is not `suspected`; false if none is left.
  mutating func moveToNext(excluding suspected: Set<NodeID>, at time: Duration, isModelKnown: Bool) -> Bool {
    tried.insert(server)
    guard let next = order.first(where: { !tried.contains($0) && !suspected.contains($0) }) else { return false }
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
    return true
  }

  private mutating func move(to next: NodeID) {
    server = next
    moves += 1
    passed = 0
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
}
