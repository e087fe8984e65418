// ByzSwarm searches for bugs in the protocol by simulating many small random runs, called scenarios. `Swarm` generates
// a scenario's nodes, faults and network from a seed, and runs it in ByzSimulation. If an invariant fails, it shrinks
// the scenario for as long as the same one fails. `SwarmTest` runs a range of seeds for `byzsgd-bench swarm`.
//
// Scenarios are as hostile as their declared bounds permit. The same seed and options give the same scenario, so one
// command replays a failure. Some scenarios run twice, to check that the simulator is deterministic.

import ByzHistory
import ByzNode
import ByzProtocol
import ByzSimulation
import ByzTopology

/// Swarm tests: many small random runs, as hostile as the declared bounds permit.
package enum Swarm {
  /// A scenario that violates an invariant.
  package struct Finding: Sendable {
    package let seed: UInt64
    package let topology: Topology
    package let violations: [Violation]

    /// Whether this is the known stall of the protocol. It is possible if q_ps < 3 f_ps + 1 and a server is faulty,
    /// or if a synchronous run has too few servers to catch up (see `Quorums.warnings`).
    package var isKnownStall: Bool {
      // While Delta holds and faulty nodes treat all others alike, no server falls behind.
      if Simulation.holdsDelta(topology) { return false }
      // Signed models can be forwarded, so that servers can always catch up.
      if topology.areVectorsSigned { return false }
      let servers = topology.quorums.servers
      let forgetful = topology.schedule.restarts.filter { !$0.hasDisk }.map(\.node)
      let faulty = topology.quorums.nodeIDs.filter(topology.countsAsFaulty) + forgetful
      let isPossible = faulty.contains { $0.role == .server } || !topology.quorums.canCatchUp
      return servers.quorum < 3 * servers.byzantine + 1 && isPossible
        && violations.allSatisfy { $0.invariant == .liveness }
    }
  }

  /// One of this many scenarios runs twice, to check that runs are deterministic.
  private static let repeatedScenarios: UInt64 = 50

  package enum Kind: String, CaseIterable, Encodable, Sendable {
    /// Seven of ten scenarios are `agreed`, and one each is `paper`, `synchronous` and `hostile`. In a tenth of
    /// them, disks fill.
    case mixed
    /// The two protocols of the paper.
    case paper, synchronous
    /// The agreed protocol, mostly on a timely network, where it promises most.
    case agreed
    /// The agreed protocol on the networks of `paper` scenarios, often with the fewest servers.
    case hostile
    /// Four sites with the settings of `byzsgd init`. One is hostile, and another reboots around the last step.
    case sites
    /// A scenario of any protocol in which nodes fail at certain steps, as with `--fault`.
    case failures
    /// A scenario of any protocol in which the disks of servers fill, and stay full.
    case disks

    /// The command that runs one scenario of this kind.
    func command(seed: UInt64, steps: Int?, servers: Int? = nil) -> String {
      "byzsgd-bench swarm 1 --kind \(rawValue) --seed \(seed)" + (steps.map { " --steps \($0)" } ?? "")
        + (servers.map { " --servers \($0)" } ?? "")
    }
  }

  /// - Parameters:
  ///   - servers: n_ps of an `agreed` or `hostile` scenario; drawn if nil.
  ///   - precisions: those from which such a scenario draws.
  static func scenario(
    of kind: Kind, seed: UInt64, steps: Int? = nil, servers: Int? = nil, precisions: [Precision] = Precision.allCases
  ) -> Topology {
    var draw = Draw(seed: seed).stream(.length)
    switch kind {
    case .synchronous: return synchronousScenario(seed: seed, steps: steps)
    case .agreed: return agreeingScenario(seed: seed, steps: steps, servers: servers, precisions: precisions)
    case .sites: return sitesScenario(seed: seed, steps: steps)
    case .failures: return failuresScenario(seed: seed, steps: steps ?? draw.length(), precisions: precisions)
    case .disks: return disksScenario(seed: seed, steps: steps ?? draw.length(), precisions: precisions)
    case .paper: return scenario(seed: seed, steps: steps)
    case .hostile:
      var topology = scenario(seed: seed, steps: steps ?? draw.length(), isAgreed: true, servers: servers)
      draw.drawPrecision(of: &topology, from: precisions)
      return topology
    case .mixed:
      let kind: Kind = draw.happens(0.7) ? .agreed : draw.pick([.paper, .synchronous, .hostile])
      let topology = scenario(of: kind, seed: seed, steps: steps ?? draw.length())
      return draw.happens(0.1) ? fillingDisks(in: topology) : topology
    }
  }

  /// What has become of a scenario.
  package struct Verdict {
    let topology: Topology
    /// Nil unless it violates an invariant.
    let finding: Finding?
    /// Nil unless it has stalled as the protocol permits.
    let excusedStall: StallExcuse?
  }

  /// Runs the scenario of `seed`.
  package static func test(
    _ kind: Kind = .paper, seed: UInt64, steps: Int? = nil, servers: Int? = nil,
    precisions: [Precision] = Precision.allCases, hooks: Simulation.Hooks = .identity
  ) -> Verdict {
    let topology = scenario(of: kind, seed: seed, steps: steps, servers: servers, precisions: precisions)
    func search() -> Simulation.Result { run(topology, hooks: hooks, endsAtViolation: true) }
    let result = search()
    var violations = result.violations
    if violations.isEmpty, seed % repeatedScenarios == 0, search().digest != result.digest {
      violations.append(
        Violation(
          invariant: .determinism, time: result.end, node: nil,
          message: "a second run with the same seed had other events"))
    }
    let finding = violations.isEmpty ? nil : Finding(seed: seed, topology: topology, violations: violations)
    let excuse = finding?.isKnownStall == true ? .knownStall : result.excusedStall
    return Verdict(topology: topology, finding: excuse == .knownStall ? nil : finding, excusedStall: excuse)
  }

  package static func run(
    _ topology: Topology, hooks: Simulation.Hooks = .identity, endsAtViolation: Bool = false,
    observe: ((TraceEvent) -> Void)? = nil
  ) -> Simulation.Result {
    do {
      let simulation = try Simulation(
        of: topology, hooks: hooks, observer: observe, gradients: { try GradientPlan.source(of: $0, in: topology) })
      simulation.checksInvariants = true
      simulation.endsAtViolation = endsAtViolation
      return try simulation.run()
    } catch {
      preconditionFailure("analytic gradients cannot fail: \(error)")
    }
  }
}
