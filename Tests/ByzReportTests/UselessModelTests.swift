import ByzMetrics
import ByzNumerics
import ByzProtocol
import ByzTopology
import ByzWorkload
import Testing

@testable import ByzRecord
@testable import ByzReport

private func classifier(_ recalls: Double..., loss: Double = 0.6) -> Evaluation {
  let metrics = recalls.enumerated().map { (ClassRecall.name(of: $0), $1) }
  return Evaluation(accuracy: mean(of: recalls), loss: loss, metrics: Dictionary(uniqueKeysWithValues: metrics))
}

/// Runs of 60 steps that begin with a loss of 0.7, and in which the rule always leaves worker-3 out.
@Suite struct UselessModelTests {
  private let good = classifier(0.9, 0.8)
  private let constant = classifier(1, 0)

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
              step: step, parameters: Vector([1, 1, 1, 1]), contributors: workers, selected: workers.dropLast(),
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

  @Test func oneClassForAllIsTheFirstWarning() throws {
    let result = try run(tests: [constant, constant, good])
    let warning = try #require(result.summary.warnings.first)
    #expect(warning.hasPrefix("the model is useless: it answers class 'benign' for all"))
    #expect(warning.contains("not scaled"))
    #expect(warning.contains("an attack"))
    #expect(result.page.contains("<h2>Warnings</h2><p>The model is useless"))
  }

  @Test(arguments: [true, false]) func itReplacesGuessesButNoCounts(isUseless: Bool) throws {
    let result = try run(tests: [constant, isUseless ? constant : good, good])
    for output in [result.text, result.page] {
      #expect(output.contains("the rule used it in 0 % of these"))
      #expect(output.contains("only the data of worker-3") != isUseless)
      #expect(output.contains("model is useless") == isUseless)
    }
  }

  @Test(arguments: [(1.4, true), (.nan, true), (0.75, false)]) func aLossAboveStepZero(loss: Double, warns: Bool) throws
  {
    let last = classifier(0.9, 0.8, loss: loss)
    #expect(try run(tests: [last, last, good]).text.contains("useless: the loss rose from 0.7 to ") == warns)
    #expect(try run(tests: [last, good, good]).summary.uselessModelWarning == nil)
  }

  @Test func testDataOfOneClassShowNothing() throws {
    #expect(try run(tests: [classifier(1), classifier(1), classifier(1)]).summary.uselessModelWarning == nil)
  }

  @Test func withLocalLayersTheSitesDecide() throws {
    func warning(test: Evaluation, _ validations: Evaluation...) throws -> String? {
      try run(tests: [test, test, test], validations: validations, hasLocalLayers: true).summary.uselessModelWarning
    }
    let risen = classifier(0.9, 0.8, loss: 2)
    #expect(try warning(test: classifier(1, 0, loss: 9), good, good, constant) == nil)
    #expect(try warning(test: good, constant, classifier(0, 1), good)?.contains("it answers one class") == true)
    #expect(try warning(test: good, constant) == nil)
    #expect(try warning(test: good, risen, risen, good)?.contains("from 0.7 to 2 on most sites'") == true)
  }

  @Test(arguments: [1, 2, 3]) func lossesCountOnlyFromAnHonestMajority(reporting: Int) throws {
    let yaml = "{model: {analytic: quadratic, dimension: 1}, servers: {count: 1}, workers: {count: 4, byzantine: 1}}"
    let fixture = try TemporaryRunDirectory(Topology(yaml: yaml, file: "t.yaml"))
    for worker in 0..<reporting {
      try fixture.write(
        (0...9).map { .estimated(step: $0, loss: $0 < 2 ? 0.1 : 100, servers: [.server(0)], source: .median) },
        of: .worker(worker))
    }
    let hasExploded = try fixture.history().explodedLoss != nil
    #expect(hasExploded == (reporting == 3))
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
