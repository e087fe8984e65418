import ByzMetrics
import ByzModels
import ByzNumerics
import ByzProtocol
import ByzSystem
import ByzTopology
import Testing

@testable import ByzHistory
@testable import ByzReport
@testable import ByzRunStore

private func classifier(_ recalls: Double..., loss: Double = 0.6) -> Evaluation {
  let metrics = recalls.enumerated().map { (ClassRecall.name(of: $0), $1) }
  return Evaluation(accuracy: mean(of: recalls), loss: loss, metrics: Dictionary(uniqueKeysWithValues: metrics))
}

/// Runs of 60 steps that begin with a loss of 0.7.
@Suite struct ModelFindingsTests {
  private let good = classifier(0.9, 0.8)

  /// - Parameters:
  ///   - tests: the last result of each of three servers.
  ///   - validations: those of the first workers.
  private func run(
    tests: [Evaluation], validations: [Evaluation] = [], hasLocalLayers: Bool = false
  ) throws -> (summary: RunSummary, text: String, page: String) {
    let yaml = """
      model:
        python: m.py
        tensors: {w: [3], "\(hasLocalLayers ? "local:" : "")head": [1]}
        loss: CrossEntropyLoss
        classes: [benign, ill]
      training: {steps: 60, aggregation: average}
      servers: {count: 3}
      workers: {count: 4, byzantine: 1}
      """
    let fixture = try TemporaryRunDirectory(Topology(yaml: yaml, file: "t.yaml"))
    let workers = fixture.topology.quorums.workerIDs
    for node in fixture.topology.quorums.nodeIDs {
      let record = try NodeRecord(of: node, in: fixture.topology, directory: fixture.directory)
      if node.role == .server {
        record.note(initial: Evaluation(loss: 0.7))
        for step in 1...60 {
          record.note(
            .updated(
              step: step, parameters: Vector([1, 1, 1, 1]), contributors: workers, selected: Selection(workers),
              sample: nil))
        }
        record.note(tests[node.index], step: 60)
      } else if node.index < validations.count {
        record.note(validation: Evaluation(loss: 0.7), step: 0)
        record.note(validation: validations[node.index], step: 60)
      }
      _ = try record.finish(node.role == .server ? .completed : .interrupted, reason: nil, traffic: TrafficCounters())
    }
    let summary = try fixture.directory.summarize(fixture.topology, launchedAt: 0)
    return (summary, summary.text(directory: fixture.directory), ReportPage([try fixture.history()]).page)
  }

  @Test func aRisenLossIsInTheJSONTheTextAndThePage() throws {
    let risen = classifier(0.9, 0.8, loss: 1.5)
    let result = try run(tests: [risen, risen, good])
    let json = try JSON.line(of: result.summary.findings)
    #expect(json == #"[{"risen_loss":{"data":"test","initial":0.7,"last":1.5}}]"# + "\n")
    #expect(result.text.contains("warning: the test loss rose from 0.7 to 1.5\n  \(Finding.reference)\n"))
    #expect(result.page.contains("<h2>Warnings</h2><p>The test loss rose from 0.7 to 1.5."))
  }

  @Test(arguments: [[0.75, 0.75, 0.75], [9, 0.6, 0.6], [.nan, 0.6, 0.6]])
  func neitherASmallRiseNorOneServerIsAFinding(losses: [Double]) throws {
    #expect(try run(tests: losses.map { classifier(0.9, 0.8, loss: $0) }).summary.findings == [])
  }

  @Test func anEvaluationWithoutAResultIsNoRise() throws {
    let failed = Evaluation(loss: .nan)
    #expect(try run(tests: [failed, failed, good]).summary.findings == [.noFiniteLoss(data: .test, initial: 0.7)])
  }

  @Test func withLocalLayersTheSitesDecide() throws {
    func findings(test: Evaluation, _ validations: Evaluation...) throws -> [Finding] {
      try run(tests: [test, test, test], validations: validations, hasLocalLayers: true).summary.findings
    }
    let risen = classifier(0.9, 0.8, loss: 2)
    #expect(try findings(test: risen, good, good, risen) == [])
    #expect(try findings(test: good, risen) == [])
    #expect(try findings(test: good, risen, risen, good) == [.risenLoss(data: .validation, initial: 0.7, last: 2)])
  }

  @Test(arguments: [1, 2, 3]) func lossesCountOnlyFromAnHonestMajority(reporting: Int) throws {
    let yaml = "{model: {analytic: quadratic, dimension: 1}, servers: {count: 1}, workers: {count: 4, byzantine: 1}}"
    let fixture = try TemporaryRunDirectory(Topology(yaml: yaml, file: "t.yaml"))
    for worker in 0..<reporting {
      try fixture.write(
        (0...9).map { .estimated(step: $0, loss: $0 < 2 ? 0.1 : 100, servers: [.server(0)], source: .median) },
        of: .worker(worker))
    }
    let hasExploded = try fixture.history().modelFindings(servers: []).contains { $0.isExplodedLoss }
    #expect(hasExploded == (reporting == 3))
  }

  /// The findings of a Flower app whose first workers have these results, by round.
  private func findingsOfApp(_ results: [[Int: Evaluation]]) throws -> [Finding] {
    let yaml = """
      model: {flower: app, tensors: {w: [1]}}
      training: {steps: 3, evaluate_every: 1}
      servers: {count: 1}
      workers: {count: 4, byzantine: 1}
      """
    let fixture = try TemporaryRunDirectory(Topology(yaml: yaml, file: "t.yaml"))
    for (index, rounds) in results.enumerated() {
      let record = try NodeRecord(of: .worker(index), in: fixture.topology, directory: fixture.directory)
      for (round, result) in rounds.sorted(by: { $0.key < $1.key }) { record.note(validation: result, step: round) }
      _ = try record.finish(.interrupted, reason: nil, traffic: TrafficCounters())
    }
    return try fixture.history().modelFindings(servers: [])
  }

  private func central(_ loss: Double) -> Evaluation { Evaluation(loss: .nan, metrics: ["evaluate_fn/loss": loss]) }

  @Test func theLossOfEvaluateFnIsATestLoss() throws {
    let risen: [Int: Evaluation] = [0: central(0.5), 1: central(0.25), 3: central(40)]
    #expect(try findingsOfApp([risen, risen, risen]) == [.risenLoss(data: .test, initial: 0.5, last: 40)])
    #expect(try findingsOfApp([risen, risen]) == [])
    let recovered: [Int: Evaluation] = [0: central(0.5), 1: central(40), 3: central(0.25)]
    #expect(try findingsOfApp([recovered, recovered, recovered]) == [])
  }

  @Test func theLossOfMostClientsIsAValidationLoss() throws {
    let risen: [Int: Evaluation] = [1: Evaluation(loss: 0.5), 3: Evaluation(loss: 4)]
    let fallen: [Int: Evaluation] = [1: Evaluation(loss: 0.5), 3: Evaluation(loss: 0.25)]
    #expect(try findingsOfApp([risen, risen, fallen]) == [.risenLoss(data: .validation, initial: 0.5, last: 4)])
    #expect(try findingsOfApp([risen, fallen, fallen]) == [])
    let lost: [Int: Evaluation] = [1: Evaluation(loss: 0.5), 3: Evaluation(accuracy: 0.5, loss: .nan)]
    #expect(try findingsOfApp([lost, lost, lost]) == [.noFiniteLoss(data: .validation, initial: 0.5)])
  }

  @Test func neitherNoiseNorARoundWithoutAnEvaluationIsAFindingOfAnApp() throws {
    let noisy: [Int: Evaluation] = [1: Evaluation(loss: 0.001), 3: Evaluation(loss: 0.003)]
    #expect(try findingsOfApp([noisy, noisy, noisy]) == [])
    let alternating: [Int: Evaluation] = [0: central(0.5), 1: Evaluation(loss: 2), 3: central(0.25)]
    #expect(try findingsOfApp([alternating, alternating, alternating]) == [])
  }

  @Test func aSuppressedTensorComesWithARemedy() {
    let sentence = Finding.suppressedTensor(name: "table", discarded: 0.9).sentence(in: nil)
    #expect(sentence.hasSuffix("keep that tensor at the sites with local="))
  }

  @Test func classesHaveTheirNames() throws {
    let result = try run(tests: [good, good, good], validations: [good])
    #expect(result.text.ranges(of: "lowest recall 0.8000 (class 'ill')").count == 2)
    #expect(!result.page.contains("class 1"))
  }

  /// The median of the servers' lowest recalls would be 0.3.
  @Test func captionAndTableHaveTheSameLowestRecall() throws {
    let page = try run(tests: [classifier(0.2, 0.9), classifier(0.9, 0.3), classifier(0.7, 0.8)]).page
    #expect(page.contains("lowest recall 0.7000"))
    #expect(page.contains("Last: 0.7000."))
  }

  /// The site's own server has always used its worker, but most servers have not.
  @Test func aSiteSeesOneShareForItsWorker() throws {
    let yaml = """
      model: {analytic: quadratic, dimension: 1}
      servers: {nodes: [{id: server-0, site: beta, address: "tcp://localhost:7000"}]}
      workers: {nodes: [{id: worker-0, site: beta}]}
      """
    let fixture = try TemporaryRunDirectory(Topology(yaml: yaml, file: "t.yaml"))
    try fixture.directory.mark(asOfSite: "beta")
    try fixture.write([.updated(step: 1, workers: [.worker(0)], selected: [.worker(0)])], of: .server(0))
    var counts = MomentumCounts()
    counts.steps = 100
    counts.early = 100
    counts.used = 92
    let record = try NodeRecord(of: .worker(0), in: fixture.topology, directory: fixture.directory)
    record.note(.counted(step: 100, [.worker(0): counts]))
    _ = try record.finish(.interrupted, reason: nil, traffic: TrafficCounters())
    #expect(try fixture.directory.summarize(fixture.topology).workers[0].selected == 0.92)
  }
}
