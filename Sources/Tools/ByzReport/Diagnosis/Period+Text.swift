import ByzHistory
import ByzProtocol
import ByzRunStore
import ByzText
import ByzTransport
import Foundation

extension NodeState {
  var label: String { rawValue.replacing("_", with: " ") }
}

/// Incidents in words. A period may come from another organisation's summary, and have any numbers.
extension Period {
  /// What follows the node's name, such as `was paused for 10 s`.
  ///
  /// - Parameter isLive: whether the run still continues.
  private func predicate(isLive: Bool) -> String {
    let isPresent = isOpen && isLive
    let length = "for \(durationText(seconds))"
    switch state {
    case .computing: return "\(isPresent ? "has " : "")computed in its program \(length)"
    case .waiting: return "says that it \(isPresent ? "has " : "")waited \(durationText(seconds)) for \(awaitedText)"
    default:
      let words = [.unknown: "out of sight", .unableToWrite: "unable to write its files"][state] ?? state.label
      return isPresent ? "is \(words)" : "was \(words)\(isOpen ? "" : " \(length)")"
    }
  }

  var awaitedText: String { peers.isEmpty ? "a quorum" : nodeRanges(peers) }

  /// Without directories, which differ between nodes.
  fileprivate var shortError: String? { error?.sanitized(atMost: 400).withShortPaths }

  /// Why the node is in this state, and who says so; nil if there is nothing to add.
  var cause: String? {
    if state == .unreachable {
      // A connection stays open for a while after its host has lost power, so `connected` says nothing.
      let failure = link == .connected ? nil : link
      return "no messages, according to \(nodeRanges(peers))" + (failure.map { "; it \($0.text)" } ?? "")
    }
    if state == .unknown { return isIncident ? "its records do not arrive here" : nil }
    // The quotes keep a node from passing its words off as ours.
    let report = shortError.map { "\"\($0.replacing("\"", with: "'"))\"" }
    if let fault, report == nil { return fault.sanitized(atMost: 200) }
    switch (exit?.sanitized(atMost: 80), report) {
    case (let exit?, let report?): return "its process \(exit), and reports \(report)"
    case (let exit?, nil): return "its process \(exit)"
    case (nil, let report?): return state == .restarting ? "its program failed with \(report)" : "it reports \(report)"
    case (nil, nil) where state == .down: return "its process has ended, and no record says why"
    case (nil, nil): return nil
    }
  }

  func stepsText(isLive: Bool) -> String {
    if isOpen { return isLive ? "since step \(firstStep)" : "from step \(firstStep) to the end" }
    return firstStep == lastStep ? "at step \(firstStep)" : "from step \(firstStep) to \(lastStep)"
  }

  /// For example `was paused for 10 s (from step 32 to 150, injected)`, with the cause and the nodes that wait.
  ///
  /// - Parameter steps: when it happened; nil to leave that out.
  func text(isLive: Bool, steps: String?, withCause: Bool = true) -> String {
    var text = predicate(isLive: isLive)
    let remarks = [steps, isInjected ? "injected" : nil].compactMap(\.self)
    if !remarks.isEmpty { text += " (\(remarks.joined(separator: ", ")))" }
    if withCause, let cause { text += ": \(cause)" }
    if !waiters.isEmpty { text += "; \(nodeRanges(waiters)) \(isOpen && isLive ? "must" : "had to") wait" }
    return text
  }
}

/// Incidents that one sentence describes: the same has happened to several nodes at once, or to one node many times.
struct IncidentGroup {
  /// Not empty, and in the order of time.
  private(set) var incidents: [Period]

  /// Incidents are simultaneous if they begin within so many seconds, or within more if the run makes no step.
  private static let sameTimeSeconds = 0.5
  private static let sameStepSeconds = 3.0
  /// From so many on, a node's incidents of one state share a sentence, so that they cannot push out other nodes'.
  private static let minRepeats = 3

  /// - Parameter ignoringTime: whether the sentences will not say when the incidents began.
  static func groups(of incidents: [Period], ignoringTime: Bool = false) -> [IncidentGroup] {
    let byNode = incidents.grouped { [$0.node.description, $0.state.rawValue, $0.fault ?? ""] }
    var groups: [IncidentGroup] = []
    for incident in byNode.filter({ $0.count < minRepeats }).joined().sorted(by: { $0.start < $1.start }) {
      if let index = groups.lastIndex(where: { $0.isAlike(incident, ignoringTime: ignoringTime) }) {
        groups[index].incidents.append(incident)
      } else {
        groups.append(IncidentGroup(incidents: [incident]))
      }
    }
    groups += byNode.filter { $0.count >= minRepeats }.map(IncidentGroup.init)
    return groups.sorted { $0.first.start < $1.first.start }
  }

  var first: Period { incidents[0] }
  var nodes: [NodeID] { Set(incidents.map(\.node)).sorted() }

  private func isAlike(_ other: Period, ignoringTime: Bool) -> Bool {
    let tolerance = other.firstStep == first.firstStep ? Self.sameStepSeconds : Self.sameTimeSeconds
    let isSimultaneous = other.start - first.start < tolerance && abs(other.end - first.end) < Self.sameStepSeconds
    // The nodes on a full disk notice that one after the other.
    let needsTime = first.state == .computing || !(ignoringTime || (first.state == .unableToWrite && first.isOpen))
    return (isSimultaneous || !needsTime)
      && (other.state, other.isOpen, other.fault) == (first.state, first.isOpen, first.fault)
      && (other.exit, other.shortError, other.link) == (first.exit, first.shortError, first.link)
      && (other.state != .waiting || other.peers == first.peers) && !incidents.contains { $0.node == other.node }
  }

  /// - Parameter isLive: whether the run still continues.
  func sentence(isLive: Bool, withSteps: Bool = true, withCause: Bool = true) -> String {
    var steps = withSteps ? first.stepsText(isLive: isLive) : nil
    if nodes.count > 1 {
      var common = first
      common.peers = incidents.flatMap(\.peers)
      common.waiters = incidents.flatMap(\.waiters)
      if incidents.contains(where: { abs(Double($0.firstStep) - Double(first.firstStep)) > 1 }) {
        steps = steps.map { "the first \($0)" }
      }
      return "each of \(nodeRanges(nodes)) \(common.text(isLive: isLive, steps: steps, withCause: withCause))"
    }
    let sentence = "\(first.node) \(first.text(isLive: isLive, steps: steps, withCause: withCause))"
    guard incidents.count > 1, let last = incidents.last else { return sentence }
    return "\(sentence); it was \(first.state.label) \(incidents.count - 1) more times, the last "
      + last.stepsText(isLive: isLive)
  }
}

/// For example `5 ms`, `0.4 s`, `45 s`, `12 min` or `3.2 h`.
func durationText(_ seconds: Double) -> String {
  switch seconds {
  case 7_200...: String(format: "%.1f h", min(seconds, 1e12) / 3_600)
  case 180...: String(format: "%.0f min", seconds / 60)
  case 3...: String(format: "%.0f s", seconds)
  case 0.0005..<0.0995: String(format: "%.0f ms", 1000 * seconds)
  default: String(format: "%.1f s", max(0, seconds))
  }
}

extension RunSummary {
  /// When something happened in this run: the time of day, or the virtual time of a simulation.
  func clockText(_ seconds: Double) -> String {
    traceDigest == nil ? ByzReport.clockText(seconds) : String(format: "%.3f s", seconds)
  }
}

/// The local time of day, for example `14:02:11`.
///
/// - Parameter seconds: since 1970.
func clockText(_ seconds: Double, format: String = "%H:%M:%S") -> String {
  localTime(time_t(min(max(seconds, 0), 1e11)), format: format)
}
