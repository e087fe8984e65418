import Foundation

/// How often a worker's momentums arrived and were used, as shares of some steps: the median of the servers' reports.
package struct MomentumShare {
  package let used: Double
  /// Includes momentums that the rule did not use.
  package let arrived: Double
  /// The number of steps with reports.
  package let steps: Int
}

extension RunHistory {
  /// Each worker's shares in each part of `steps`; nil for a part without reports.
  ///
  /// - Parameters:
  ///   - steps: the steps to divide.
  ///   - parts: the number of parts, at most that of the steps.
  ///   - count: the number of workers, counted from worker-0.
  package func momentumShares(
    in steps: ClosedRange<Int>, parts: Int, ofFirst count: Int = .max
  ) -> [[MomentumShare?]] {
    let servers = honestServers.map { server -> [[(step: Int, fates: [NodeHistory.Fate])]] in
      var sorted = [[(step: Int, fates: [NodeHistory.Fate])]](repeating: [], count: parts)
      for (step, value) in server.history.steps.values where steps ~= step {
        sorted[(step - steps.lowerBound) * parts / steps.count].append((step, value.fates))
      }
      return sorted
    }
    return topology.quorums.workerIDs.prefix(count).map { worker in
      let joinedAt = nodes[worker]?.joinedAt ?? 0
      return (0..<parts).map { part in
        let members = servers.map { $0[part].filter { $0.step >= joinedAt } }
        let shares = members.filter { !$0.isEmpty }.map { values in
          let count = Double(values.count)
          return MomentumShare(
            used: Double(values.count { $0.fates[worker.index] == .used }) / count,
            arrived: Double(values.count { $0.fates[worker.index] != .absent }) / count, steps: values.count)
        }
        guard let used = median(of: shares.map(\.used)), let arrived = median(of: shares.map(\.arrived)) else {
          return nil
        }
        return MomentumShare(used: used, arrived: max(used, arrived), steps: shares.map(\.steps).sorted().middle ?? 0)
      }
    }
  }

  /// Each worker's shares in the whole run; nil without reports. Long runs are sampled.
  package var momentumShares: [MomentumShare?] {
    momentumShares(in: 1...max(1, topology.training.steps), parts: 1).map(\.[0])
  }
}

/// For example `98 %` and `0.3 %`.
package func percent(_ share: Double) -> String {
  let percent = 100 * share
  return String(format: percent != 0 && percent < 1 ? "%.1g %%" : "%.0f %%", percent)
}
