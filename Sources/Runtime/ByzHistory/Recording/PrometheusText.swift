import ByzRunStore
import ByzMetrics
import ByzProtocol

/// What a node's process has done so far.
package struct NodeSnapshot: Sendable {
  package let summary: NodeSummary
  let tally: Tally
  /// The nodes that `tally` counts.
  let peers: [NodeID]
  let sent: [String: TrafficCounters.Sent]

  /// By peer: the share of the steps that `counts`, a part of `tally`, has.
  fileprivate func shares(_ counts: [Double]) -> [String: Double]? {
    guard tally.steps > 0, !counts.isEmpty else { return nil }
    return Dictionary(uniqueKeysWithValues: peers.map { ("\($0)", counts[$0.index] / Double(tally.steps)) })
  }
}

/// A node's metrics in Prometheus' text format, with names and units as it recommends.
package struct PrometheusText {
  private let node: String
  package private(set) var text = ""

  /// - Parameters:
  ///   - usage: the process's resource usage.
  ///   - steps: the number of steps of the run.
  package init(of snapshot: NodeSnapshot, using usage: ResourceUsage, steps: Int) {
    let summary = snapshot.summary
    node = summary.id
    let labels = [
      ("role", String(summary.id.prefix { $0 != "-" })), ("fault", summary.fault ?? ""),
      ("topology", summary.topologyDigest), ("version", summary.version),
    ]
    add("info", "Role, injected fault, topology and version of the node.", [(labels, 1)])
    add("step", "Completed steps.", Double(summary.step))
    add("last_step", "Number of steps of the run.", Double(steps))
    add("restarts_total", "Restarts of the node.", Double(summary.restarts))
    add("accuracy_ratio", "Accuracy on the test set, at the last evaluation.", summary.accuracy)
    add("loss", "Loss on the test set, at the last evaluation.", summary.loss)
    add("measure", "Metrics of your program, at the last evaluation.", by: "name", summary.metrics)
    add(
      "selected_ratio", "Mean weight of a worker's momentum in the rule, over all steps.", by: "peer",
      snapshot.shares(snapshot.tally.used))
    add(
      "arrived_ratio", "Share of the steps in which a peer's vector arrived in time.", by: "peer",
      snapshot.shares(snapshot.tally.arrived.map(Double.init)))
    let fates = summary.momentums.map {
      ["early": Double($0.early), "grace": Double($0.grace), "late": Double($0.late), "used": $0.used]
    }
    add(
      "momentums_total", "Steps by what became of the worker's momentum: the median of its servers' counts.",
      by: "fate", fates)
    add("sent_messages_total", "Messages sent, by kind.", by: "kind", snapshot.sent.mapValues { Double($0.messages) })
    add("sent_bytes_total", "Bytes sent, by kind.", by: "kind", snapshot.sent.mapValues { Double($0.bytes) })
    add(
      "dropped_messages_total", "Dropped messages and rejected connections, by peer and reason.",
      summary.dropped.sorted { $0.key < $1.key }.flatMap { peer, reasons in
        reasons.sorted { $0.key < $1.key }.map { ([("peer", peer), ("reason", $0.key)], Double($0.value)) }
      })
    add(
      "cpu_seconds_total", "CPU time, by part of the program.", by: "part",
      Dictionary(uniqueKeysWithValues: CPUTime.parts.map { ($0.name, usage.cpu[keyPath: $0.path]) }))
    add("resident_memory_bytes", "Resident memory.", Double(usage.residentBytes))
    add("start_time_seconds", "Start of the node's process, since 1970.", summary.startedAt)
  }

  private mutating func add(_ name: String, _ help: String, _ value: Double?) {
    if let value { add(name, help, [([], value)]) }
  }

  private mutating func add(_ name: String, _ help: String, by label: String, _ values: [String: Double]?) {
    add(name, help, (values ?? [:]).sorted { $0.key < $1.key }.map { ([(label, $0.key)], $0.value) })
  }

  /// - Parameter values: one for each combination of labels; nothing is written for none.
  private mutating func add(_ name: String, _ help: String, _ values: [(labels: [(String, String)], value: Double)]) {
    guard !values.isEmpty else { return }
    let kind = name.hasSuffix("_total") ? "counter" : "gauge"
    text += "# HELP byzsgd_\(name) \(help)\n# TYPE byzsgd_\(name) \(kind)\n"
    for (labels, value) in values {
      let labels = ([("node", node)] + labels).map { "\($0.0)=\"\(Self.escaped($0.1))\"" }.joined(separator: ",")
      text += "byzsgd_\(name){\(labels)} \(value)\n"
    }
  }

  private static func escaped(_ text: String) -> String {
    text.replacing("\\", with: "\\\\").replacing("\"", with: "\\\"").replacing("\n", with: "\\n")
  }
}
