import ByzAdversary
import ByzProtocol
import ByzTopology
import TestSupport
import Testing

@testable import ByzSimulation
@testable import ByzSimulationTests
@testable import ByzSwarm

@Suite(.slow) struct ScenarioTests {
  private static let scenarios = (0..<2000).map { Swarm.scenario(seed: $0) }

  @Test func everyScenarioKeepsToTheDeclaredBounds() {
    for topology in Self.scenarios {
      let quorums = topology.quorums
      #expect(quorums.violations(under: topology.rule, in: .paper).isEmpty, "seed \(topology.seed)")
      for (role, group) in [(Role.server, quorums.servers), (.worker, quorums.workers)] {
        #expect(topology.faults.keys.count { $0.role == role } <= group.byzantine, "seed \(topology.seed)")
      }
      for (node, fault) in topology.faults {
        #expect(quorums.contains(node), "seed \(topology.seed)")
        #expect(FaultCatalogue.violation(of: fault, on: node) == nil, "seed \(topology.seed)")
      }
    }
  }

  @Test func everyScenarioIsReadBackFromItsFile() throws {
    for topology in Self.scenarios {
      #expect(try Topology(yaml: topology.yaml, file: "scenario.yaml") == topology, "seed \(topology.seed)")
    }
  }

  @Test func theSeedDecides() {
    for seed in 0..<50 as Range<UInt64> { #expect(Swarm.scenario(seed: seed) == Self.scenarios[Int(seed)]) }
    #expect(Set(Self.scenarios.map { $0.yaml.split(separator: "\n").dropFirst(2).joined() }).count > 1990)
  }

  @Test func stepsCanBeGiven() {
    #expect((0..<50).allSatisfy { Swarm.scenario(seed: $0, steps: 7).training.steps == 7 })
    let steps = Set(Self.scenarios.map(\.training.steps))
    #expect(steps.subtracting([100]).isSubset(of: 1...20) && steps.count == 21)
    // One of ten scenarios, within six deviations.
    #expect((120...280).contains(Self.scenarios.count { $0.training.steps < 100 }))
  }

  @Test func allSizesOccur() {
    func values(_ value: (Topology) -> Int) -> Set<Int> { Set(Self.scenarios.map(value)) }
    let servers = values { $0.quorums.servers.count }
    let workers = values { $0.quorums.workers.count }
    #expect(servers == Set([1] + (2...14)))
    #expect(workers == Set(1...20))
    #expect(values { $0.quorums.servers.byzantine } == Set(0...4))
    #expect(values { $0.quorums.workers.byzantine } == Set(0...6))
    let gathers = values { $0.training.gatherEvery }
    #expect(gathers.min() == 1 && gathers.max() == 50)
    #expect(values { $0.settings.retainedSteps } == [2, 3, 5])
    #expect(Set(Self.scenarios.map(\.aggregation.description)) == ["guarded-mda", "mda", "median"])
    // The smallest quorums, the largest, and between.
    let slack = values { $0.quorums.servers.quorum - 2 * $0.quorums.servers.byzantine - 2 }
    #expect(slack.contains(0) && slack.contains(1) && slack.contains(2))
  }

  /// The story of the last step once knew only five servers, and so missed a stall of eight.
  @Test func storiesHaveAllSmallSizes() {
    let scenarios = (0..<4000).map { Swarm.scenario(of: .hostile, seed: $0, steps: 5) }
    let stories: [(Topology) -> Bool] = [
      { $0.settings.lingerMilliseconds <= 5000 }, { $0.faults.values.contains { $0.contains("wedge") } },
      { $0.faults.values.contains { $0.contains("divide") } },
    ]
    for isStory in stories {
      #expect(Set(scenarios.filter(isStory).map(\.quorums.servers.count)).isSuperset(of: 4...9))
    }
  }

  @Test(arguments: [Swarm.Kind.agreed, .hostile]) func theNumberOfServersCanBeChosen(kind: Swarm.Kind) {
    let servers = Set((0..<300).map { Swarm.scenario(of: kind, seed: $0, steps: 3, servers: 7).quorums.servers })
    #expect(servers == [Group(count: 7, byzantine: 2)])
  }

  @Test func everythingThatCanGoWrongOccurs() {
    let schedules = Self.scenarios.map(\.schedule)
    let names = Set(Self.scenarios.flatMap { $0.faults.values.flatMap { $0.parts.map(\.name) } })
    #expect(
      names == [
        "reversed", "random", "crash", "partial", "little-is-enough", "arbitrary", "complain", "rollback", "silent",
      ])
    #expect(Self.scenarios.contains { Set($0.schedule.restarts.map(\.node)).count == $0.quorums.nodeIDs.count })
    #expect(schedules.contains { $0.late != nil })
    #expect(schedules.contains { $0.loss != nil })
    #expect(schedules.contains { !$0.slow.isEmpty })
    let cuts = schedules.flatMap(\.cuts)
    for direction in Schedule.Cut.Direction.allCases {
      for isLossy in [true, false] {
        #expect(cuts.contains { $0.direction == direction && $0.isLossy == isLossy })
      }
    }
    #expect(Set(schedules.flatMap(\.restarts).map(\.node.role)) == Set(Role.allCases))
    let adversaries = schedules.compactMap(\.adversary)
    #expect(Set(adversaries.map(\.delays)) == Set(Schedule.NetworkAdversary.DelayedNodes.allCases))
    let silences = Set(adversaries.map(\.silence))
    #expect(silences == Set([nil] + (1...6).map { .gap($0) } + (1...4).map { .catchUps($0) }))
    // Some scenarios have no disturbance.
    #expect(schedules.contains { $0.cuts.isEmpty && $0.restarts.isEmpty && $0.adversary == nil && $0.late == nil })
  }
}
