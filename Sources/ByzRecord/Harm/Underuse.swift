import ByzProtocol
import Foundation

/// The workers whose momentums are rarely used, unlike most others', with the reason. Based on the median of the
/// servers' observations.
package struct UnderusedWorkers {
  package struct Finding {
    package let worker: NodeID
    /// Whether its momentums came too late. Otherwise the rule left them out.
    let isLate: Bool
    /// Without a full stop.
    package let sentence: String
  }

  package let findings: [Finding]

  /// After fewer steps, a short pause of a worker would look like a fault.
  static let fewestSteps = 50

  package init(_ run: RunHistory) {
    let workers = run.topology.quorums.workerIDs
    let shares = zip(workers, run.momentumShares).compactMap { worker, share in share.map { (id: worker, share: $0) } }
    let arrived = shares.map(\.share.arrived)
    func used(_ share: MomentumShare) -> Double? { share.arrived > 0 ? share.used / share.arrived : nil }
    let late = Set(
      shares.filter { _, share in
        share.steps >= Self.fewestSteps && Self.isFar(share.arrived, below: arrived, in: Double(share.steps))
      }.map(\.id))
    let unused = Set(
      shares.filter { id, share in
        guard !late.contains(id), let own = used(share) else { return false }
        return Self.isFar(own, below: shares.compactMap { used($0.share) }, in: Double(share.steps) * share.arrived)
      }.map(\.id))
    let others = shares.filter { !late.contains($0.id) && !unused.contains($0.id) }
    let needed = Dictionary(uniqueKeysWithValues: zip(workers, Self.needed(in: run))).compactMapValues(\.self)
    findings = shares.compactMap { id, share in
      if late.contains(id) {
        let seconds = needed[id]
        let usual = others.compactMap { needed[$0.id] }
        let start = "\(id) arrived in time in \(percent(share.arrived)) of the steps"
        // A worker that is as fast as the others was missing for a while.
        guard let seconds, let middle = median(of: usual), seconds > 1.1 * middle else {
          let range = range(of: others.map(\.share.arrived), percent)
          return Finding(
            worker: id, isLate: true, sentence: "\(start), the others in \(range): nothing arrived from it for a while")
        }
        let range = range(of: usual, Self.milliseconds)
        return Finding(
          worker: id, isLate: true,
          sentence: "\(start): it needs \(Self.milliseconds(seconds)) ms for a step, the others \(range)")
      }
      guard unused.contains(id), let own = used(share) else { return nil }
      return Finding(
        worker: id, isLate: false,
        sentence:
          "\(id) arrived in time in \(percent(share.arrived)) of the steps, and the rule used it in \(percent(own)) of "
          + "these, the others in \(range(of: others.compactMap { used($0.share) }, percent)): its momentums differ "
          + "from the others'\(run.attackAsCause == nil ? ", as they do if a site has other data" : "")")
    }
  }

  /// Whether `share` is less than half of the median worker's, and less than chance explains: rules exclude some
  /// momentums in every step.
  private static func isFar(_ share: Double, below all: [Double], in steps: Double) -> Bool {
    let expected = (median(of: all) ?? 0) * steps
    return share * steps < min(expected / 2, expected - 3 * expected.squareRoot())
  }

  /// By worker: the median of the seconds that it needs for a step; nil if unknown.
  private static func needed(in run: RunHistory) -> [Double?] {
    run.topology.quorums.workerIDs.enumerated().map { position, worker in
      let joinedAt = run.nodes[worker]?.joinedAt ?? 0
      return median(
        of: run.honestServers.compactMap { server in
          median(of: server.history.needed.values.compactMap { $0.key >= joinedAt ? $0.value[position] : nil })
        })
    }
  }

  private static func milliseconds(_ seconds: Double) -> String {
    String(format: seconds < 0.01 ? "%.1f" : "%.0f", 1000 * seconds)
  }
}

/// The range of `values`, for example `60 % to 75 %`.
package func range(of values: [Double], _ text: (Double) -> String) -> String {
  guard let minimum = values.min(), let maximum = values.max() else { return "none" }
  let low = text(minimum)
  let high = text(maximum)
  return low == high ? low : "\(low) to \(high)"
}
