import ByzHistory
import ByzProtocol
import ByzTopology
import Foundation
import TestSupport
import Testing

@testable import ByzSimulation
@testable import ByzSwarm

/// The swarm's scenarios, with all their faults, among nodes whose ids have gaps.
@Suite(.slow) struct GapSwarmTests {
  /// `BYZSGD_GAP_SCENARIOS=300` tries more of each kind.
  private static let count = ProcessInfo.processInfo.environment["BYZSGD_GAP_SCENARIOS"].flatMap { UInt64($0) } ?? 8

  @Test(arguments: [Swarm.Kind.paper, .hostile, .synchronous])
  func scenariosHoldAllInvariants(kind: Swarm.Kind) throws {
    for seed in 0..<Self.count {
      let drawn =
        Swarm.scenario(of: kind, seed: seed)
      // With the second numbering, no index is a valid position.
      let topology = try drawn.renumbered { seed.isMultiple(of: 2) ? $0 + ($0 + 1) / 2 : 60 + 4 * $0 }
      let violations = Swarm.run(topology, endsAtViolation: true).violations
      let finding = Swarm.Finding(seed: seed, topology: topology, violations: violations)
      #expect(violations.isEmpty || finding.isKnownStall, "seed \(seed): \(violations) in\n\(topology.yaml)")
    }
  }
}

extension Topology {
  /// Replaces the ids in the topology's text, so that faults and schedules follow.
  fileprivate func renumbered(_ index: (Int) -> Int) throws -> Topology {
    let listed = with {
      for node in quorums.nodeIDs { $0.nodes[node, default: NodePlacement()].address = "ipc:///\(node)" }
    }
    let text = listed.yaml.replacing(/(server|worker)-(\d+)/) { "\($0.1)-\(index(Int($0.2) ?? 0))" }
    return try Topology(yaml: text, file: "/gaps.yaml")
  }
}
