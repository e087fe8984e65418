import ByzNumerics
import ByzProtocol
import ByzRecord

/// Compares modes and kinds of links in runs without faults.
struct ModeReport: Codable, Sendable {
  /// How workers get models.
  enum Mode: String, CaseIterable, Codable, Sendable {
    case asynchronous, synchronous

    var training: TrainingMode { self == .synchronous ? .synchronous : .asynchronous }
  }

  /// The links between nodes.
  enum Links: String, CaseIterable, Codable, Sendable {
    case local = "on one host"
    case tcp = "over TCP"
    case protected = "over TCP, protected"
  }

  struct Row: Codable, Sendable {
    let links: Links
    let mode: Mode
    let stepsPerSecond: Timing
    /// The median ratio of the steps per second to those of the asynchronous run before; nil if the bounds permit no
    /// asynchronous run.
    let ratio: Double?
    /// Models that servers send per step, and bytes that honest nodes send.
    let modelsPerStep: Double
    let bytesPerStep: Int
    /// Per step, of all nodes together.
    let cpuSeconds: Double

    init(links: Links, mode: Mode, _ runs: [RunSummary], beside asynchronous: [RunSummary]) {
      self.links = links
      self.mode = mode
      stepsPerSecond = Timing(runs.map { $0.stepsPerSecond ?? 0 })
      ratio = median(of: zip(runs, asynchronous).map { ($0.stepsPerSecond ?? 0) / ($1.stepsPerSecond ?? 0) })
      modelsPerStep = median(of: runs.compactMap(\.modelsPerStep)) ?? 0
      bytesPerStep = Int(Timing(runs.map(\.bytesPerStep)).median)
      cpuSeconds = Timing(runs.map { $0.cpuSecondsPerStep["all"]?.total ?? 0 }).median
    }
  }

  let rows: [Row]

  var text: String {
    let rows = rows.map { row in
      [
        "\(row.mode.rawValue), \(row.links.rawValue)", fixed(row.stepsPerSecond.median, digits: 1),
        row.ratio.map { fixed($0) } ?? "", fixed(row.modelsPerStep), fixed(Double(row.bytesPerStep) / 1e6),
        milliseconds(row.cpuSeconds),
      ]
    }
    return table([["", "steps/s", "x asynchronous", "models/step", "MB/step", "CPU ms/step"]] + rows)
  }

  init(_ runs: [Links: [Mode: [RunSummary]]]) {
    rows = Links.allCases.flatMap { links in
      Mode.allCases.compactMap { mode in
        runs[links]?[mode].map { Row(links: links, mode: mode, $0, beside: runs[links]?[.asynchronous] ?? []) }
      }
    }
  }
}

extension RunSummary {
  var bytesPerStep: Double { Double(bytesSent.values.reduce(0, +)) / Double(max(steps, 1)) }
}
