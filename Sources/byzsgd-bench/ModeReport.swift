import ByzNumerics
import ByzProtocol
import ByzRecord

/// Compares protocols and kinds of links in runs without faults.
struct ModeReport: Codable, Sendable {
  /// The links between nodes.
  enum Links: String, CaseIterable, Codable, Sendable {
    case local = "on one host"
    case tcp = "over TCP"
    case protected = "over TCP, protected"
  }

  struct Row: Codable, Sendable {
    let links: Links
    let kind: ProtocolKind
    let stepsPerSecond: Timing
    /// The median ratio of the steps per second to those of the `paper` run of the same round; nil if the bounds
    /// permit no such run.
    let ratio: Double?
    /// Models that servers send per step, and bytes that honest nodes send.
    let modelsPerStep: Double
    let bytesPerStep: Int
    /// Per step, of all nodes together.
    let cpuSeconds: Double

    init(links: Links, kind: ProtocolKind, _ runs: [RunSummary], beside paper: [RunSummary]) {
      self.links = links
      self.kind = kind
      stepsPerSecond = Timing(runs.map { $0.stepsPerSecond ?? 0 })
      ratio = median(of: zip(runs, paper).map { ($0.stepsPerSecond ?? 0) / ($1.stepsPerSecond ?? 0) })
      modelsPerStep = median(of: runs.compactMap(\.modelsPerStep)) ?? 0
      bytesPerStep = Int(Timing(runs.map(\.bytesPerStep)).median)
      cpuSeconds = Timing(runs.map { $0.cpuSecondsPerStep["all"]?.total ?? 0 }).median
    }
  }

  let rows: [Row]

  var text: String {
    let rows = rows.map { row in
      [
        "\(row.kind.rawValue), \(row.links.rawValue)", fixed(row.stepsPerSecond.median, digits: 1),
        row.ratio.map { fixed($0) } ?? "", fixed(row.modelsPerStep), fixed(Double(row.bytesPerStep) / 1e6),
        milliseconds(row.cpuSeconds),
      ]
    }
    return table([["", "steps/s", "x paper", "models/step", "MB/step", "CPU ms/step"]] + rows)
  }

  init(_ runs: [Links: [ProtocolKind: [RunSummary]]]) {
    rows = Links.allCases.flatMap { links in
      ProtocolKind.allCases.compactMap { kind in
        runs[links]?[kind].map { Row(links: links, kind: kind, $0, beside: runs[links]?[.paper] ?? []) }
      }
    }
  }
}

extension RunSummary {
  var bytesPerStep: Double { Double(bytesSent.values.reduce(0, +)) / Double(max(steps, 1)) }
}
