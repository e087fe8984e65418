import ByzNumerics
import ByzProtocol

/// The failures of one node: when each is due, and what happens to its messages meanwhile.
///
/// A real node and the simulator drive it alike, outside of the node's machine. They show it each action of the
/// machine, and pass messages through `transmit`. After the actions of an event, they take the failures that are due:
/// they end or pause the node themselves, and hand a failure of its links back to `begin`.
///
/// Messages are lost before the node's `Session` has seen them, since that relies on links that deliver everything.
package struct NodeFailures: Sendable {
  private let peers: [NodeID]
  /// The members of each group of a partition.
  private var groups: [Int: Set<NodeID>] = [:]
  /// Those that have not begun, in the order of their steps.
  private var planned: [InjectedFailure]
  private var completedSteps = 0
  /// The present failures of the links. One without an end lasts for ever.
  private var active: [(failure: InjectedFailure, end: Duration?)] = []
  /// The delayed messages, in the order in which they are due.
  private var held: [(due: Duration, sending: Action)] = []
  private var generator: SeededGenerator

  /// - Parameters:
  ///   - faults: those of all nodes of the run.
  ///   - seed: the run's seed, which decides what is lost or delayed.
  package init(of node: NodeID, faults: [NodeID: FaultSpecification], in quorums: Quorums, seed: UInt64) {
    peers = quorums.peers(of: node)
    planned = (faults[node]?.failures ?? []).sorted { $0.step < $1.step }
    for (member, fault) in faults {
      for group in fault.failures.compactMap(\.group) { groups[group, default: []].insert(member) }
    }
    generator = SeededGenerator(
      seed: seed, path: [RandomPurpose.links, node.role == .server ? 0 : 1, UInt64(node.index)])
  }

  /// Follows the node's progress in an action of its machine.
  package mutating func observe(_ action: Action) {
    switch action {
    case .report(.updated(let step, _, _, _, _)), .report(.adopted(let step, _, _)), .report(.resumed(let step, _)):
      completedSteps = step
    case .report(.estimated(let step, _, _, _, _)): completedSteps = step + 1
    case .notify(.finalModel), .persistResult: completedSteps = .max
    default: break
    }
  }

  /// Removes and returns the next failure whose step the node has reached or skipped.
  package mutating func takeDue() -> InjectedFailure? {
    guard let next = planned.first, next.step <= completedSteps else { return nil }
    return planned.removeFirst()
  }

  /// Records that an earlier process of the node has had `failure`, so that it does not happen again. Returns
  /// whether it was planned.
  @discardableResult package mutating func skip(_ failure: InjectedFailure) -> Bool {
    planned.firstIndex(of: failure).map { planned.remove(at: $0) } != nil
  }

  /// Forgets what a process loses when it is killed.
  package mutating func endProcess() {
    completedSteps = 0
    held = []
  }

  /// The peers from which `partition` separates the node.
  package func separatedPeers(by partition: InjectedFailure) -> [NodeID] {
    let members = partition.group.flatMap { groups[$0] } ?? []
    return peers.filter { !members.contains($0) }
  }
}

// MARK: - Links

extension NodeFailures {
  /// Applies a failure of the links from `time` on. Ignores those of the process.
  package mutating func begin(_ failure: InjectedFailure, at time: Duration) {
    guard failure.degradesLinks || failure.kind == .partition else { return }
    active.append((failure, failure.milliseconds.map { time + .milliseconds($0) }))
  }

  /// Whether all messages to and from `peer` are lost now.
  package func isCutOff(from peer: NodeID) -> Bool {
    active.contains { $0.failure.kind == .partition && separatedPeers(by: $0.failure).contains(peer) }
  }

  /// Returns what is sent now in place of `sending`, an action that sends a message, and keeps what is delayed.
  package mutating func transmit(_ sending: Action, at now: Duration) -> [Action] {
    guard !active.isEmpty, let (message, receivers) = sending.transmission else { return [sending] }
    var immediate: [NodeID] = []
    var copies: [Action] = []
    for receiver in receivers where !isCutOff(from: receiver) {
      var delays = [0]
      for (failure, _) in active where failure.kind != .drop || !message.isIntroduction {
        delays = delays.flatMap { delay in draw(failure).map { delay + $0 } }
      }
      for (copy, delay) in delays.enumerated() {
        if delay > 0 {
          hold(sending.addressed(to: [receiver]), until: now + .milliseconds(delay))
        } else if copy > 0 {
          copies.append(sending.addressed(to: [receiver]))
        } else {
          immediate.append(receiver)
        }
      }
    }
    return (immediate.isEmpty ? [] : [sending.addressed(to: immediate)]) + copies
  }

  /// The delay in milliseconds of each copy into which `failure` turns a message.
  private mutating func draw(_ failure: InjectedFailure) -> [Int] {
    let isHit = failure["share"].map { Double(generator.uniform()) < $0 } ?? true
    guard isHit, failure.degradesLinks else { return [0] }
    switch failure.kind {
    case .drop: return []
    case .duplicate: return [0, 0]
    default: return [Int(failure["ms"] ?? 0) + generator.index(below: Int(failure["spread_ms"] ?? 0) + 1)]
    }
  }

  private mutating func hold(_ sending: Action, until due: Duration) {
    held.insert((due, sending), at: held.lastIndex { $0.due <= due }.map { $0 + 1 } ?? 0)
  }

  /// When `advance` next has something to do; nil for never.
  package var nextTime: Duration? { (active.compactMap(\.end) + held.prefix(1).map(\.due)).min() }

  /// Ends the failures that are over. Returns the messages that are due, and the peers that are reachable again.
  package mutating func advance(to now: Duration) -> (due: [Action], reconnected: [NodeID]) {
    guard let nextTime, nextTime <= now else { return ([], []) }
    let unreachable = peers.filter(isCutOff)
    active.removeAll { $0.end.map { $0 <= now } ?? false }
    let due = held.prefix { $0.due <= now }.map(\.sending)
    held.removeFirst(due.count)
    return (withoutCutOff(due), unreachable.filter { !isCutOff(from: $0) })
  }

  /// Removes and returns all delayed messages. A node sends them before it exits, and before it enters a generation, in
  /// which it would sign them as vectors of that generation.
  package mutating func takeHeld() -> [Action] { withoutCutOff(exchange(&held, with: []).map(\.sending)) }

  private func withoutCutOff(_ actions: [Action]) -> [Action] {
    actions.flatMap { action in action.restricted { !isCutOff(from: $0) } }
  }
}

extension Message {
  /// Whether a new node asks with it if it may sign, or gets the answer. Unlike the messages of a step, these are sent
  /// again only when a link reconnects, which is the only way in which a real link loses a message.
  fileprivate var isIntroduction: Bool {
    switch self {
    case .statements(.incarnation, _), .statements(.firstStatement, _): true
    default: false
    }
  }
}
