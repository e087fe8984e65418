import ByzMetrics
import ByzNumerics
import ByzProtocol
import ByzTopology
import Foundation
import Testing

@testable import ByzRecord
@testable import ByzReport
@testable import ByzWorkload

/// The result of a classifier with these recalls, on so many examples of each class.
private func classifier(_ recalls: [Double], examples: [Int]? = nil, step: Int = 40) -> Validation {
  let counts = examples ?? recalls.map { _ in 100 }
  let total = counts.reduce(0, +)
  return Validation(
    step: step, accuracy: zip(recalls, counts).map { $0 * Double($1) }.reduce(0, +) / Double(total), loss: 1,
    metrics: Dictionary(uniqueKeysWithValues: recalls.enumerated().map { (ClassRecall.name(of: $0), $1) }),
    sample: ValidationSample(examples: total, classes: counts))
}

private func regression(loss: Double, error: Double? = 0.01) -> Validation {
  Validation(step: 40, loss: loss, metrics: [:], sample: ValidationSample(examples: 200, error: error, baseline: 1))
}

@Suite struct ModelChecksTests {
  /// Newcombe, "Two-Sided Confidence Intervals for the Single Proportion" (Statistics in Medicine 17, 1998).
  @Test func intervalsAreThePublishedOnes() {
    #expect(Estimate(share: 81.0 / 263, of: 263).text == "0.308 (0.255 to 0.366)")
    #expect(Estimate(share: 0, of: 20).text == "0.000 (0.000 to 0.161)")
  }

  @Test(arguments: [
    (["recall[1]>=0.7"], VerdictOutcome.accepted), (["recall[1]>=0.75"], .notJudged), (["recall[1]>=0.9"], .poor),
    (["recall[*] >= 0.7", "accuracy>0.8"], .accepted), (["recall[*]>=0.9"], .poor), (["recall[2]>=0"], .notJudged),
    (["loss<=1"], .accepted), (["loss<1"], .poor), (["accuracy>=0.5", "auc>=0.5"], .notJudged),
    (["auc>=0.5", "accuracy<=0.5"], .poor), ([], .notJudged),
  ])
  func requirementsMustHoldAtTheCautiousEnd(texts: [String], outcome: VerdictOutcome) throws {
    // The range of the second recall is 0.711 to 0.867.
    let checks = ModelChecks(global: classifier([1, 0.8]), requirements: try texts.map { try Requirement($0) })
    #expect(checks.outcome == outcome)
  }

  @Test func aRecallThatWasNotMeasuredIsNotAccepted() throws {
    let onlyAccuracy = Validation(step: 40, accuracy: 0.9, metrics: [:], sample: ValidationSample(examples: 400))
    #expect(ModelChecks(global: onlyAccuracy, alone: onlyAccuracy).outcome == .notJudged)
    for global in [onlyAccuracy, classifier([1], examples: [400]), classifier([1, 0], examples: [400, 0])] {
      #expect(try ModelChecks(global: global, requirements: [Requirement("recall[*]>=0.5")]).outcome == .notJudged)
    }
  }

  @Test func aClassWithTwentyExamplesMustBeRecognised() {
    let findings = ModelChecks(global: classifier([0.9, 0.9, 0, 0], examples: [100, 100, 20, 19])).findings
    #expect(findings == ["never recognises class 2 (20 examples)"])
  }

  @Test func aRareClassAndAHardTaskAreNoFindings() {
    #expect(ModelChecks(global: classifier([0.9, 0.9, 0], examples: [100, 100, 5])).findings.isEmpty)
    #expect(ModelChecks(global: classifier([0.9, 0.2], examples: [200, 5])).findings.isEmpty)
    #expect(ModelChecks(global: classifier(Array(repeating: 0.3, count: 10))).findings.isEmpty)
  }

  @Test func aLossThatIsNotFiniteIsAFinding() {
    var global = classifier([0.9, 0.9])
    global.sample?.overflows = 3
    #expect(ModelChecks(global: global).findings == ["has an infinite or undefined loss on 3 of 200 examples"])
  }

  @Test func aSiteWithOneClassIsJudged() {
    #expect(ModelChecks(global: classifier([0, 0], examples: [0, 100])).findings.count == 1)
  }

  @Test func aHighAccuracyDoesNotHideGuessing() {
    let findings = ModelChecks(global: classifier([1, 0], examples: [970, 30])).findings
    #expect(findings.last?.contains("better than guessing") == true)
    #expect(ModelChecks(global: regression(loss: 1.02)).findings.count == 1)
  }

  @Test func theComparisonWithTrainingAloneComesFirst() {
    let checks = ModelChecks(global: classifier([0.9, 0.9, 0]), alone: classifier([0.9, 0.9, 0.9]))
    #expect(checks.findings.first == "is worse than training alone: its accuracy is 0.600 instead of 0.900")
  }

  @Test func aLowerLossIsBetter() {
    #expect(ModelChecks(global: regression(loss: 0.5), alone: regression(loss: 0.2)).findings.count == 1)
    #expect(ModelChecks(global: regression(loss: 0.2), alone: regression(loss: 0.5)).findings.isEmpty)
  }

  @Test func lossesWithoutErrorsAreNotCompared() {
    let checks = ModelChecks(global: regression(loss: 0.5, error: nil), alone: regression(loss: 0.2, error: nil))
    #expect(checks.findings.isEmpty)
  }

  @Test func aModelThatMissesTheIllIsWorseThanAloneAtTheSameAccuracy() {
    let checks = ModelChecks(
      global: classifier([1, 0.3], examples: [360, 40]), alone: classifier([0.93, 0.9], examples: [360, 40]))
    #expect(
      checks.findings == ["is worse than training alone: its lowest recall is 0.300, for class 1, instead of 0.900"])
  }

  @Test func untrainedLocalLayersMakeNoModelPoor() {
    #expect(ModelChecks(global: classifier([1, 0]), lacksLocalLayers: true).outcome == .notJudged)
  }

  @Test(arguments: [[360, 40], [40, 360]]) func callingEverybodyIllAloneIsNotBetter(examples: [Int]) {
    let checks = ModelChecks(
      global: classifier([0.8, 0.6], examples: examples), alone: classifier([0, 1], examples: examples))
    #expect(checks.outcome == .notJudged)
  }

  @Test(arguments: [
    classifier([1, 0], examples: [4, 12]), classifier([1, 1], examples: [8, 8]),
    classifier([1, 0], examples: [400, 0]),
    classifier([1, 1], examples: [397, 3]), classifier([0.9, 0.9, 0], examples: [200, 200, 5]),
  ])
  func fewExamplesProveNothing(global: Validation) {
    #expect(ModelChecks(global: global).outcome == .notJudged)
  }

  @Test func eachLabelIsComparedWithGuessingAndWithTrainingAlone() {
    func labelled(_ right: [Int]) -> Validation {
      var result = regression(loss: 0.5)
      result.sample?.labels = [[95, 95], right].map { ValidationSample.Label(examples: [100, 100], right: $0) }
      return result
    }
    let guessed = ModelChecks(global: labelled([55, 45])).findings
    #expect(guessed.first?.hasPrefix("is not measurably better than guessing for label 1") == true)
    #expect(ModelChecks(global: labelled([95, 60])).outcome == .notJudged)
    #expect(ModelChecks(global: labelled([95, 60]), alone: labelled([95, 95])).outcome == .poor)
    #expect(!labelled([95, 101]).isPossible)
  }

  @Test func aModelWithoutRecallsMustBeatTheMostFrequentClass() {
    var global = Validation(step: 40, accuracy: 0.2, metrics: [:], sample: ValidationSample(examples: 500))
    global.sample?.majority = 0.2
    #expect(ModelChecks(global: global).outcome == .poor)
    global.sample?.majority = 0.1
    #expect(ModelChecks(global: global).outcome == .notJudged)
  }

  @Test(arguments: [50, 70, 90]) func aRareClassThatBothModelsLearnIsNotPoorIn19Of20Draws(recallPercent: Int) {
    var generator = SeededGenerator(seed: 1, path: [])
    func count(among examples: Int, percent: Int) -> Int {
      (0..<examples).count { _ in generator.index(below: 100) < percent }
    }
    func drawn(_ examples: [Int]) -> Validation {
      let recalls = zip(examples, [97, recallPercent]).map { Double(count(among: $0, percent: $1)) / Double($0) }
      return classifier(recalls, examples: examples)
    }
    let passes = (0..<200).count { _ in
      let ill = count(among: 500, percent: 5)
      return ModelChecks(global: drawn([500 - ill, ill]), alone: drawn([500 - ill, ill])).outcome == .notJudged
    }
    #expect(passes >= 190)
  }

  @Test(arguments: [5, 20, 100]) func equallyGoodModelsRarelyCauseAnAlarm(examples: Int) {
    var generator = SeededGenerator(seed: 1, path: [])
    func drawn() -> Validation {
      let hits = (0..<10).map { _ in (0..<examples).count { _ in generator.index(below: 10) < 7 } }
      return classifier(hits.map { Double($0) / Double(examples) }, examples: hits.map { _ in examples })
    }
    let alarms = (0..<200).count { _ in !ModelChecks(global: drawn(), alone: drawn()).findings.isEmpty }
    #expect(alarms <= 3)
  }
}

@Suite struct SiteVerdictTests {
  private let run: TemporaryRunDirectory
  private let poor = classifier([0.9, 0.9, 0])
  private let good = classifier([0.9, 0.9, 0.9])

  init() throws {
    let text = """
      model: {analytic: quadratic, dimension: 10}
      training: {steps: 40}
      servers: {count: 1, byzantine: 0}
      workers: {byzantine: 0, nodes: [{id: worker-0, site: alpha}, {id: worker-1, site: beta}]}
      """
    run = try TemporaryRunDirectory(Topology(yaml: text, file: "sites.yaml"))
    try run.directory.mark(asOfSite: "beta")
  }

  private func write(_ result: Validation, of worker: Int = 1) throws {
    try MetricsLog(path: run.directory.validation(of: .worker(worker))).write(
      .evaluated(
        step: result.step, accuracy: result.accuracy, loss: result.loss, metrics: result.metrics, sample: result.sample)
    )
  }

  private func verdict() throws -> SiteVerdict {
    var summary = try run.directory.summarize(run.topology)
    summary.outcome = .completed
    return try #require(SiteVerdict(of: run.topology, in: run.directory, summary: summary))
  }

  @Test func aPoorModelIsNamedFirst() throws {
    try write(poor)
    #expect(try verdict().text.hasPrefix("Verdict for beta: the global model is POOR for this site.\n  It never"))
    #expect(try verdict().markup.text.contains("class 2 (100)"))
  }

  @Test func anotherSitesResultsDoNotCount() throws {
    try write(poor, of: 0)
    #expect(try verdict().outcome == .notJudged)
    try write(poor)
    #expect(try verdict().outcome == .poor)
  }

  @Test func anEarlierModelDoesNotStandForTheFinalOne() throws {
    try write(classifier([0.9, 0], step: 39))
    #expect(try verdict().outcome == .notJudged)
    #expect(try verdict().text.contains("last validated step 39"))
  }

  @Test(arguments: [
    ValidationSample(examples: 0), ValidationSample(examples: 9, classes: [.min]),
    ValidationSample(examples: 9, error: -1),
  ])
  func impossibleNumbersAreIgnored(sample: ValidationSample) throws {
    var forged = good
    forged.sample = sample
    try write(forged)
    try run.directory.updateLocalResults(of: .worker(1), in: run.topology) { $0.global = forged }
    #expect(try verdict().workers[0].global == nil)
  }

  @Test func resultsFromAfterTheRunAreInTheVerdictAndInNoSummary() throws {
    try run.directory.updateLocalResults(of: .worker(1), in: run.topology) { $0.global = poor }
    #expect(try verdict().outcome == .poor)
    #expect(run.directory.readSummary()?.validations.isEmpty == true)
  }

  @Test func theComparisonOfAShorterRunIsNotUsed() throws {
    try write(good)
    try run.directory.updateLocalResults(of: .worker(1), in: run.topology) { $0.alone = classifier([1, 1], step: 20) }
    #expect(try verdict().workers[0].alone == nil)
  }
}
