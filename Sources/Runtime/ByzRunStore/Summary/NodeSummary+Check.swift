import ByzMetrics
import ByzProtocol
import ByzSystem
import ByzTopology
import Foundation

extension NodeSummary {
  /// - Throws: if `node` cannot have written `data` as its summary in a run of `topology`.
  package init(_ data: Data, of node: NodeID, in topology: Topology) throws(Failure) {
    guard let summary = try? JSON.value(NodeSummary.self, in: data) else {
      throw Failure(description: "it is not a node's summary")
    }
    if let objection = summary.objection(of: node, in: topology) {
      throw Failure(description: "it is invalid: \(objection)")
    }
    self = summary
  }

  /// Why `node` cannot have written this summary in a run of `topology`; nil if it can.
  ///
  /// An untrusted host may have written it. A summary that passes may still be false, but its numbers can be summed,
  /// and its names are valid.
  func objection(of node: NodeID, in topology: Topology) -> String? {
    let ids = Set(topology.quorums.nodeIDs.map(\.description))
    let steps = 0...topology.training.steps
    let tests: [(String, Bool)] = [
      ("it is that of another node", id == "\(node)"),
      ("it is of a run of another topology", topologyDigest == topology.digestText && seed == topology.seed),
      ("its steps", [step, firstStep ?? 0, evaluatedStep ?? 0].allSatisfy(steps.contains)),
      ("its restarts", Bounds.isCount(restarts)),
      (
        "it completed before the last step",
        outcome != .completed || step == topology.training.steps
      ),
      (
        "it left or stopped in a run without scripts",
        topology.simulatedLoop.mayEndEarly || ![.left, .stopped].contains(outcome)
      ),
      ("it left, but is not a worker", outcome != .left || node.role == .worker),
      ("its times", [startedAt, firstStepAt ?? 0, lastStepAt ?? 0].allSatisfy(Bounds.isTime)),
      ("its last step before its first", lastStepAt.map { $0 >= firstStepAt ?? $0 } ?? true),
      ("its accuracy", accuracy.map((0...1).contains) ?? true),
      ("its loss", loss.map(Bounds.isMetric) ?? true),
      ("its initial loss", initialLoss.map(Bounds.isMetric) ?? true),
      ("its ledger's total", 0...1e300 ~= ledgerEpsilon ?? 0),
      (
        "its metrics",
        Bounds.areNames((metrics ?? [:]).keys) && (metrics ?? [:]).values.allSatisfy(Bounds.isMetric)
      ),
      ("its deviations", (deviations ?? [:]).allSatisfy { ids.contains($0.key) && $0.value.isWithinBounds }),
      ("its suppressed tensors", Self.areShares(suppressed ?? [:], of: Set(topology.model.tensors.map(\.name)))),
      ("its identical workers", ids.isSuperset(of: identical ?? [])),
      ("its momentums", momentums?.isPossible(in: topology.training.steps) ?? true),
      ("its agreements", agreement?.isPossible(in: topology) ?? true),
      ("its waits", (waited ?? [:]).allSatisfy { ids.contains($0.key) && 0...1e10 ~= $0.value }),
      ("its forgeries", forged.map { steps.contains($0.overheard) && steps.contains($0.estimated) } ?? true),
      ("its examples", Bounds.isCount(trainingExamples ?? 0)),
      ("its warnings", hasBoundedWarnings),
      (
        "its pulls",
        (pulled ?? [:]).allSatisfy { ModelSource(rawValue: $0.key) != nil && steps.contains($0.value) }
          && steps.contains((pulled ?? [:]).values.reduce(0, +))
      ),
      ("its rejections", (rejected ?? [:]).allSatisfy { Self.areRejections($0.value, of: $0.key, in: topology) }),
      ("its counts of messages dropped", dropped.allSatisfy { Self.areDrops($0.value, of: $0.key, in: ids) }),
      ("its missing lines", Bounds.isCount(missingLines ?? 0) && lastLines?.count ?? 0 <= 8),
      ("its use of the machine", Self.isUsage(usage, steps: steps)),
    ]
    return tests.first { !$0.1 }?.0
  }

  /// Whether a worker can have rejected these models of `server`, at most one per step and reason.
  private static func areRejections(_ reasons: [String: Rejections], of server: String, in topology: Topology) -> Bool {
    topology.quorums.serverIDs.contains { "\($0)" == server } && Bounds.areNames(reasons.keys)
      && reasons.values.allSatisfy { rejections in
        (0...topology.training.steps).contains(rejections.models)
          && [rejections.meanExcess, rejections.maxExcess].allSatisfy { $0.map { $0 >= 0 && $0 < 1e300 } ?? true }
      }
  }

  private static func areShares(_ shares: [String: Double], of ids: Set<String>) -> Bool {
    shares.allSatisfy { ids.contains($0.key) && (0...1).contains($0.value) }
  }

  private static func areDrops(_ reasons: [String: Int], of peer: String, in ids: Set<String>) -> Bool {
    (peer == "unknown" || ids.contains(peer) || isAddress(peer)) && Bounds.areNames(reasons.keys)
      && reasons.values.allSatisfy(Bounds.isCount)
  }

  private static func isAddress(_ text: String) -> Bool {
    var bytes = in6_addr()
    let address = text.prefix { $0 != "%" }
    return text.utf8.count <= 64 && text.utf8.allSatisfy { (0x21...0x7E).contains($0) }
      && (inet_pton(AF_INET, String(address), &bytes) == 1 || inet_pton(AF_INET6, String(address), &bytes) == 1)
  }

  private static func isUsage(_ usage: [ResourceUsage], steps: ClosedRange<Int>) -> Bool {
    usage.count <= 3
      && usage.allSatisfy { usage in
        steps.contains(usage.step) && Bounds.isCount(usage.residentBytes)
          && Bounds.isCount(usage.proportionalBytes)
          && CPUTime.parts.allSatisfy { abs(usage.cpu[keyPath: $0.path]) < 1e12 }
      }
  }
}
