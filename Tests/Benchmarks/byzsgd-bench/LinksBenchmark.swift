import ByzHistory
import ByzNumerics
import ByzRunStore
import ByzTopology
import Foundation

/// Measures a whole run in real processes over TCP: without protection, with CURVE, and with CURVE under attack by
/// peers without a key.
enum LinksBenchmark {
  /// The protection of the links.
  enum Way: String, CaseIterable, Codable, Sendable {
    case open, protected
    case attacked = "protected, attacked"
  }

  struct Results: BenchmarkReport {
    struct Row: Codable, Sendable {
      let way: Way
      let stepsPerSecond: Timing
      /// Per step, of all nodes together.
      let cpuSeconds: Timing
      let accuracy: Double?
      /// The highest proportional memory of a server.
      let serverBytes: Int?
      /// Connections and messages that servers rejected or dropped.
      let refused: Int

      init(_ way: Way, _ summaries: [RunSummary]) {
        self.way = way
        stepsPerSecond = Timing(summaries.map { $0.stepsPerSecond ?? 0 })
        cpuSeconds = Timing(summaries.map { $0.cpuSecondsPerStep["all"]?.total ?? 0 })
        accuracy = median(of: summaries.compactMap(\.accuracy))
        serverBytes = summaries.compactMap { $0.memory["server"]?.proportionalBytes }.max()
        refused = summaries.reduce(0) { $0 + $1.messagesDropped.values.reduce(0) { $0 + $1.values.reduce(0, +) } }
      }
    }

    let topology: String
    let cores: Int
    /// Connections that attackers open to each server.
    let hostileConnectionsPerSecond: Int
    let rows: [Row]
    /// The speeds of protected links relative to open ones, and of attacked links relative to protected ones.
    let protectedRatio: Double
    let attackedRatio: Double

    /// A table.
    var text: String {
      let head =
        "\(topology) without faults, over TCP on \(cores) cores; medians of \(rows[0].stepsPerSecond.count). Attacked: "
        + "at every server clients without a key\nopen \(hostileConnectionsPerSecond) connections a second\n"
      let lines = rows.map { row in
        [
          row.way.rawValue, fixed(row.stepsPerSecond.median, digits: 1), milliseconds(row.cpuSeconds.median),
          row.accuracy.map { fixed($0, digits: 4) } ?? "",
          row.serverBytes.map { fixed(Double($0) / 1e6, digits: 0) } ?? "", "\(row.refused)",
        ]
      }
      return head + table([["links", "steps/s", "CPU ms/step", "accuracy", "MB of a server", "dropped"]] + lines)
        + "\n\nprotected / open \(fixed(protectedRatio)); attacked / protected \(fixed(attackedRatio))"
    }
  }

  /// Measures all kinds of links.
  ///
  /// - Parameters:
  ///   - topology: the run; its faults and addresses are ignored.
  ///   - runs: the number of runs of each kind.
  ///   - hostileConnections: connections per second that attackers open to each server, approximately.
  ///   - executable: the program `byzsgd`.
  ///   - progress: shows the progress.
  /// - Throws: `Interrupted`, `Failure`, or errors of disk, sockets or data.
  static func run(
    _ topology: Topology, runs: Int, hostileConnections: Int, executable: String, showing progress: ProgressBar
  ) throws -> Results {
    let topology = topology.varied(name: topology.name) {
      if $0.areVectorsSigned { $0.settings.kind = .paper }
      $0.training.precision = .float32
    }
    let rounds = max(1, hostileConnections / HostilePeers.connectionsPerRound)
    var summaries: [Way: [RunSummary]] = [:]
    try progress.repeating(runs, Way.allCases, name: { "\(topology.name), \($0.rawValue)" }) { way in
      let summary = try measure(topology, over: way == .open ? .tcp : .protected, executable) { linked in
        let attackers = way == .attacked ? HostilePeers(to: linked, rounds: rounds) : nil
        return { attackers?.stop() }
      }
      summaries[way, default: []].append(summary)
    }
    let rows = Way.allCases.map { Results.Row($0, summaries[$0] ?? []) }
    return Results(
      topology: topology.name, cores: ProcessInfo.processInfo.activeProcessorCount,
      hostileConnectionsPerSecond: rounds * HostilePeers.connectionsPerRound, rows: rows,
      protectedRatio: rows[1].stepsPerSecond.median / rows[0].stepsPerSecond.median,
      attackedRatio: rows[2].stepsPerSecond.median / rows[1].stepsPerSecond.median)
  }
}
