import ByzProtocol
import ByzRunStore

/// Finds the incidents that have begun or ended since it last looked, so that a terminal shows each change once.
struct IncidentAnnouncer {
  private struct Topic: Hashable {
    let node: NodeID
    let state: NodeState
  }

  /// For each topic, the last incident as it was last seen.
  private var seen: [Topic: Period] = [:]
  /// The topics whose last incident was announced as open.
  private var open: Set<Topic> = []
  private var counts: [Topic: Int] = [:]

  /// After so many incidents of a topic, only the 16th, the 32nd and so on are announced: an attacker can cause any
  /// number.
  private static let maxRepeats = 8

  /// Marks `incidents` as known.
  mutating func skip(_ incidents: [Period]) {
    for incident in incidents { seen[Topic(node: incident.node, state: incident.state)] = incident }
  }

  /// A line for each change. `incidents` are all of a diagnosis.
  mutating func news(in incidents: [Period]) -> [String] {
    var begun: [Period] = []
    var ended: [Period] = []
    // The launcher itself announces that it has lost a host or a node, and adds the node's log.
    for incident in incidents where incident.state != .unknown && (incident.state != .down || incident.isInjected) {
      let topic = Topic(node: incident.node, state: incident.state)
      let previous = seen[topic]
      // Further witnesses may move the start of an incident, but not past its known end.
      if let previous, incident.start < previous.end || incident.start == previous.start {
        guard incident.end > previous.start || incident.start == previous.start else { continue }
        if !incident.isOpen, open.remove(topic) != nil { ended.append(incident) }
      } else if isWorthALine(incident, of: topic, after: previous) {
        begun.append(incident)
        if incident.isOpen { open.insert(topic) }
      }
      seen[topic] = incident
    }
    return IncidentGroup.groups(of: ended).map { $0.sentence(isLive: true, withCause: false) }
      + IncidentGroup.groups(of: begun).map { group in
        let count = counts[Topic(node: group.first.node, state: group.first.state)] ?? 0
        return group.sentence(isLive: true) + (count > Self.maxRepeats ? " (\(count) times so far)" : "")
      }
  }

  private mutating func isWorthALine(_ incident: Period, of topic: Topic, after previous: Period?) -> Bool {
    let count = counts[topic, default: 0] + 1
    counts[topic] = count
    if count > Self.maxRepeats { return count.nonzeroBitCount == 1 }
    // A node that fails again for the same cause may name another step or size.
    guard count > 1, let error = incident.error, let earlier = previous?.error else { return true }
    return error.filter { !$0.isNumber } != earlier.filter { !$0.isNumber }
  }
}
