import ByzAdversary
import ByzProtocol

extension Schedule {
  /// The section `simulation`, without fields that have no value.
  var yaml: [String] {
    var lines = ["delay_ms: {from: \(delay.lowerBound), to: \(delay.upperBound)}"] + Self.fields.yaml(of: self)
    if let late { lines.append("late: {share: \(late.share), up_to_ms: \(late.upTo)}") }
    if let loss { lines.append("loss: {share: \(loss.share), again_ms: \(loss.again)}") }
    lines += Self.mapping("slow_ms", slow) + Self.mapping("worker_gradient_ms", workerGradients)
    lines += Self.list("slow_links", slowLinks.map(\.yaml))
    lines += Self.list("cuts", cuts.map(\.yaml)) + Self.list("restarts", restarts.map(\.yaml))
    lines += Self.list("outages", outages.map(\.yaml))
    lines += Self.mapping("leaves", leaves) + Self.mapping("full_disks_ms", fullDisks)
    if let adversary { lines.append("adversary: \(adversary.yaml)") }
    return lines
  }

  private static func mapping(_ key: String, _ values: [NodeID: some Numeric]) -> [String] {
    let entries = values.sorted { $0.key < $1.key }.map { "\($0.key): \($0.value)" }
    return values.isEmpty ? [] : ["\(key): {\(entries.joined(separator: ", "))}"]
  }

  private static func list(_ key: String, _ items: [String]) -> [String] {
    items.isEmpty ? [] : ["\(key):"] + items.map { "  - \($0)" }
  }
}

extension Schedule.SlowLinks {
  package var yaml: String { "{from: \(senders.sorted()), to: \(receivers.sorted()), delay_ms: \(delay)}" }
}

extension Schedule.Cut {
  fileprivate var yaml: String {
    let names = nodes.sorted().map(\.description).joined(separator: ", ")
    return "{nodes: [\(names)], from_ms: \(from), to_ms: \(to), direction: \(direction.rawValue), lossy: \(isLossy)}"
  }
}

extension Schedule.Outage {
  fileprivate var yaml: String {
    "{at_ms: \(at), after_ms: \(after), orderly: "
      + "\(isOrderly)\(joining.isEmpty ? "" : ", joining: \(joining.sorted())")}"
  }
}

extension Schedule.Restart {
  fileprivate var yaml: String { "{node: \(node), at_ms: \(at), after_ms: \(after)\(hasDisk ? ", disk: true" : "")}" }
}

extension Schedule.NetworkAdversary {
  fileprivate var yaml: String {
    let condition =
      switch silence {
      case .gap(let gap)?: ", silent_at_gap: \(gap)"
      case .catchUps(let number)?: ", silent_after_catch_ups: \(number)"
      case nil: ""
      }
    return "{delays: \(delays.rawValue), hold_ms: \(hold)\(condition)}"
  }
}
