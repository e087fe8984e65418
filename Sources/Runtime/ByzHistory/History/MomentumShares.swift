import ByzMetrics
import ByzNumerics
import ByzProtocol
import Foundation

/// How often a worker's momentums arrived and how much they counted, as shares of some steps: the median of the
/// servers' reports.
package struct MomentumShare {
  /// The mean weight in the rule, with 0 for the steps without its momentum.
  package let used: Double
  /// Includes momentums that the rule did not use.
  package let arrived: Double
  /// The number of steps with reports.
  package let steps: Int
  /// The steps in which it had lost its standing.
  package var demoted = 0.0

  /// The mean weight of the momentums that arrived in time; nil if none did.
  package var weight: Double? { arrived > 0 ? min(1, used / arrived) : nil }
}

extension RunHistory {
  /// Each worker's shares in each part of `steps`; nil for a part without reports.
  ///
  /// - Parameters:
  ///   - steps: the steps to divide.
  ///   - parts: the number of parts, at most that of the steps.
  ///   - count: the number of workers, counted from the first.
  package func momentumShares(
    in steps: ClosedRange<Int>, parts: Int, ofFirst count: Int = .max
  ) -> [[MomentumShare?]] {
    let servers = honestServers.map { server -> [[(step: Int, tally: Tally)]] in
      var sorted = [[(step: Int, tally: Tally)]](repeating: [], count: parts)
      for (step, tally) in server.history.tallies.values where steps ~= step {
        sorted[(step - steps.lowerBound) * parts / steps.count].append((step, tally))
      }
      return sorted
    }
    return topology.quorums.workerIDs.prefix(count).map { worker in
      let joinedAt = joiningStep(of: worker)
      return (0..<parts).map { part in
        let shares = servers.compactMap { server -> MomentumShare? in
          var steps = 0
          var arrived = 0
          var used = 0.0
          var demoted = 0
          for (step, tally) in server[part] where step >= joinedAt {
            steps += tally.steps
            arrived += tally.arrived[worker.index]
            // The tallies come in any order, which must not change a digit.
            used = Selection.rounded(used + tally.used[worker.index])
            demoted += tally.demoted[worker.index]
          }
          guard steps > 0 else { return nil }
          return MomentumShare(
            used: used / Double(steps), arrived: Double(arrived) / Double(steps), steps: steps,
            demoted: Double(demoted) / Double(steps))
        }
        guard let used = median(of: shares.map(\.used)), let arrived = median(of: shares.map(\.arrived)) else {
          return nil
        }
        return MomentumShare(
          used: used, arrived: max(used, arrived), steps: shares.map(\.steps).upperMedian ?? 0,
          demoted: median(of: shares.map(\.demoted)) ?? 0)
      }
    }
  }

  /// Each worker's shares in the whole run; nil without reports.
  package var momentumShares: [MomentumShare?] {
    let reported = momentumShares(in: 1...max(1, topology.training.steps), parts: 1).map(\.[0])
    return zip(topology.quorums.workerIDs, reported).map { worker, share in
      guard var counted = countedShare(of: worker) else { return share }
      counted.demoted = share?.demoted ?? 0
      return counted
    }
  }

  /// The number of steps in which a robust rule had fewer than 3 f_w + 1 momentums: the median of the honest servers.
  package var stepsWithFewInputs: Int {
    guard topology.maxLiars(of: .worker) > 0 else { return 0 }
    return honestServers.map { $0.history.tallies.values.values.reduce(0) { $0 + $1.fewInputs } }.upperMedian ?? 0
  }

  /// What all servers have told one site's own `worker`. That site has the reports of only its own servers.
  ///
  /// The counts begin anew when the run is resumed or enters a generation, so those reports cover the earlier steps.
  private func countedShare(of worker: NodeID) -> MomentumShare? {
    guard site != nil, nodes[worker] != nil, let position = topology.quorums.position(of: worker) else { return nil }
    let counts = directory.readSummary(of: worker, in: topology)?.momentums ?? MomentumCounts()
    let first = max(1, joiningStep(of: worker))
    let last = step - counts.steps
    let earlier = first <= last ? momentumShares(in: first...last, parts: 1)[position][0] : nil
    let earlierSteps = earlier == nil ? 0 : last - first + 1
    let steps = earlierSteps + counts.steps
    guard steps > 0 else { return nil }
    let attended = Double(earlierSteps) * attendance(of: [worker] + honestServers.map(\.id), until: last)
    let used = (counts.used + attended * (earlier?.used ?? 0)) / Double(steps)
    let arrived = (Double(counts.inTime) + attended * (earlier?.arrived ?? 0)) / Double(steps)
    return MomentumShare(used: used, arrived: arrived, steps: steps)
  }

  /// The largest share of the steps up to `last` that one of `group` has made, if all were restarted; otherwise 1.
  ///
  /// A sender and its observer that were down together have no record of the steps that they missed.
  private func attendance(of group: [NodeID], until last: Int) -> Double {
    let shares = group.map { node -> Double in
      let first = max(1, joiningStep(of: node))
      guard let history = nodes[node], history.processes.hasSeveral, first <= last else { return 1 }
      let made = history.tallies.values.filter { $0.key <= last }.values.reduce(0) { $0 + $1.steps }
      return min(1, Double(made) / Double(last - first + 1))
    }
    return shares.max() ?? 1
  }

  /// By server: the share of the steps since it joined in which `worker` used its model.
  func modelShares(of worker: NodeID) -> [String: Double] {
    var shares: [String: Double] = [:]
    let last = step
    for server in topology.quorums.serverIDs {
      let joinedAt = joiningStep(of: server)
      var steps = 0
      var arrived = 0
      for (step, tally) in nodes[worker]?.tallies.values ?? [:] where step >= joinedAt {
        steps += tally.steps
        arrived += tally.arrived[server.index]
      }
      guard steps > 0 else { continue }
      shares["\(server)"] = Double(arrived) / Double(steps) * attendance(of: [worker, server], until: last)
    }
    return shares
  }
}

/// For example `98 %` and `0.3 %`.
package func percent(_ share: Double) -> String {
  let percent = 100 * share
  if percent > 0 && percent < 0.001 { return "less than 0.001 %" }
  return String(format: percent != 0 && percent < 1 ? "%.1g %%" : "%.0f %%", percent)
}

/// For example `0.93`.
package func weightText(_ weight: Double) -> String { String(format: "%.2f", weight) }
