import ByzHistory
import ByzProtocol
import ByzRunStore
import ByzSystem
import ByzTopology
import TestSupport
import Testing

@testable import ByzSimulation

/// The standing in whole runs, and what attackers do about it. The last two of seven workers attack.
@Suite(.slow) struct StandingRunTests {
  private struct Run {
    let summary: RunSummary
    /// By step: what server-0 has made of the momentums.
    var selections: [Int: Selection] = [:]
    /// In the last checkpoint of server-0: the opinion of worker-5 of each other worker.
    let opinions: [Int: Float]

    init(_ attack: String, besides faults: [String] = [], set fields: [String] = []) throws {
      let text = """
        model: {analytic: logistic}
        training: {steps: 120, evaluate_every: 120}
        servers: {count: 4, byzantine: 1}
        workers: {count: 7, byzantine: 2}
        """
      let topology = try Topology(
        yaml: text, file: "/t.yaml", overriding: fields, faults: ["worker-5-6=\(attack)"] + faults)
      let temporary = TemporaryDirectory()
      defer { withExtendedLifetime(temporary) {} }
      let directory = RunDirectory(path: temporary["run"])
      var selections: [Int: Selection] = [:]
      summary = try SimulatedRun(topology, directory: directory, display: Display(isQuiet: true)).run { event in
        guard event.node == .server(0), case .reported(.updated(let step, _, _, let selected, _)) = event.what else {
          return
        }
        selections[step] = selected
      }
      self.selections = selections
      let records = try directory.checkpoints(of: .server(0), in: topology).found.last?.ruleRecords ?? [:]
      opinions = records.compactMapValues { record in
        stride(from: 1, to: record.count, by: 4).first { record[$0] == 5 }.map { record[$0 + 1] }
      }
    }

    var demotedSteps: Int { selections.values.count { $0.demoted.contains(.worker(6)) } }
  }

  @Test func harmfulWorkersAreNamed() throws {
    let findings = try Run("fang").summary.findings
    #expect(findings.map(\.node) == [.worker(5), .worker(6)])
    #expect(findings.allSatisfy { $0.sentence(in: nil).contains("lost its standing") })
  }

  @Test func aRestartOfAllServersKeepsTheStanding() throws {
    let run = try Run("fang", besides: ["server-0-3=restart:step=75"], set: ["checkpoint.every=20"])
    #expect(run.selections[76]?.demoted == [.worker(5), .worker(6)])
  }

  @Test func throttledAttackersKeepMostOfTheirStanding() throws {
    #expect(try Run("fang:throttle=1").demotedSteps < 30)
  }

  @Test func skippingEveryOtherStepEscapesNoJuror() throws {
    let run = try Run("fang:skip=1")
    #expect(run.summary.workers[6].arrived == 0.5)
    #expect(run.demotedSteps > 40)
  }

  @Test func attackersDoNotSkipIfServersNeedThem() throws {
    #expect(try Run("fang:skip=1", set: ["quorum.workers=all"]).summary.workers[6].arrived == 1)
  }

  @Test func aLateStrikeHasTheFullStanding() throws {
    #expect(try Run("fang:strike=1").demotedSteps == 0)
  }

  @Test func liarsFavourTheirAccompliceOverTheirVictims() throws {
    let opinions = try Run("fang:strike=1,lie=1").opinions
    #expect(opinions[6, default: 0] > 3, "\(opinions)")
    #expect([0, 1].allSatisfy { opinions[$0, default: 0] < -3 }, "\(opinions)")
  }

  @Test func flatterersPraiseFPlusOneHonestWorkers() throws {
    let opinions = try Run("fang:strike=1,lie=1,flatter=1").opinions
    #expect(opinions.sorted { $0.value > $1.value }.prefix(3).map(\.key).sorted() == [0, 1, 2], "\(opinions)")
  }
}
