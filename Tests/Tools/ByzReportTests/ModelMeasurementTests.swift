import ByzMetrics
import ByzNumerics
import ByzProtocol
import ByzTopology
import Foundation
import Testing

@testable import ByzHistory
@testable import ByzModels
@testable import ByzReport
@testable import ByzRunStore

/// The result of a classifier with these recalls, on so many examples of each class.
private func classifier(_ recalls: [Double], examples: [Int]? = nil, step: Int = 40) -> Validation {
  let counts = examples ?? recalls.map { _ in 100 }
  let total = counts.reduce(0, +)
  return Validation(
    step: step, accuracy: zip(recalls, counts).map { $0 * Double($1) }.reduce(0, +) / Double(total), loss: 1,
    metrics: Dictionary(uniqueKeysWithValues: recalls.enumerated().map { (ClassRecall.name(of: $0), $1) }),
    sample: ValidationSample(examples: total, classes: counts))
}

private func outcome(of requirements: [String], for result: Validation) throws -> Requirement.Outcome? {
  try .worst(of: requirements.map { try Requirement($0).judge(result, ClassNames()).outcome })
}

@Suite struct ModelMeasurementTests {
  /// Newcombe, "Two-Sided Confidence Intervals for the Single Proportion" (Statistics in Medicine 17, 1998).
  @Test func intervalsAreThePublishedOnes() {
    #expect(Estimate(share: 81.0 / 263, of: 263).text == "0.308 (0.255 to 0.366)")
    #expect(Estimate(share: 0, of: 20).text == "0.000 (0.000 to 0.161)")
  }

  @Test(arguments: [
    (["recall[1]>=0.7"], Requirement.Outcome.met), (["recall[1]>=0.75"], .undecided), (["recall[1]>=0.9"], .failed),
    (["recall[*] >= 0.7", "accuracy>0.8"], .met), (["recall[*]>=0.9"], .failed), (["recall[2]>=0"], .undecided),
    (["loss<=1"], .met), (["loss<1"], .failed), (["accuracy>=0.5", "auc>=0.5"], .undecided),
    (["auc>=0.5", "accuracy<=0.5"], .failed),
  ])
  func requirementsMustHoldAtTheCautiousEnd(texts: [String], expected: Requirement.Outcome) throws {
    // The range of the second recall is 0.711 to 0.867.
    #expect(try outcome(of: texts, for: classifier([1, 0.8])) == expected)
  }

  @Test func aRecallThatWasNotMeasuredIsNotAccepted() throws {
    let onlyAccuracy = Validation(step: 40, accuracy: 0.9, metrics: [:], sample: ValidationSample(examples: 400))
    for global in [onlyAccuracy, classifier([1], examples: [400]), classifier([1, 0], examples: [400, 0])] {
      #expect(try outcome(of: ["recall[*]>=0.5"], for: global) == .undecided)
    }
  }

  @Test func untrainedLocalLayersFailNoRequirement() throws {
    let judgement = try Requirement("accuracy>=0.9").judge(classifier([1, 0]), ClassNames(), hasUntrainedLayers: true)
    #expect(judgement.outcome == .undecided)
  }

  @Test(arguments: [
    ("recall[1]>=0.7", Requirement.Outcome.undecided), ("loss<=1", .undecided), ("accuracy<=0.99", .undecided),
    ("accuracy>=0.5", .met),
  ])
  func skippedExamplesMeetNoRequirement(text: String, expected: Requirement.Outcome) throws {
    var global = classifier([0.9, 0.9])
    global.sample?.skipped = 20
    #expect(try outcome(of: [text], for: global) == expected)
  }

  @Test func oneInfiniteLossFailsAnyBound() throws {
    var global = classifier([0.9, 0.9])
    global.sample?.overflows = 1
    #expect(try outcome(of: ["loss<=100"], for: global) == .failed)
  }

  @Test func eachLabelHasItsOwnRecall() throws {
    func labelled(_ right: [Int]) -> Validation {
      var result = Validation(step: 40, loss: 0.5, metrics: [:], sample: ValidationSample(examples: 200))
      result.sample?.labels = [[95, 95], right].map { ValidationSample.Label(examples: [100, 100], right: $0) }
      return result
    }
    #expect(try outcome(of: ["recall[0]>=0.8"], for: labelled([95, 60])) == .met)
    #expect(try outcome(of: ["recall[*]>=0.8"], for: labelled([95, 60])) == .failed)
    #expect(!labelled([95, 101]).isPossible)
  }

  @Test func theTableHasTheWorstClassesOfBothModels() {
    let usual = Array(repeating: 0.9, count: 20)
    var measurement = ModelMeasurement(classifier(usual + [0, 1]), on: .validation)
    measurement.alone = classifier(usual + [1, 0])
    let table = measurement.details(ClassNames()).joined(separator: "\n")
    #expect(table.contains(#/class 20 +0\.000 .*  1\.000 /#))
    #expect(table.contains(#/class 21 +1\.000 .*  0\.000 /#))
    #expect(!table.contains("class 19"))
  }
}

@Suite struct FinalValidationTests {
  private let run: TemporaryRunDirectory
  private let model = Vector([Float](repeating: 1, count: 10))
  private let good = classifier([0.9, 0.9, 0.9])

  init() throws {
    let text = """
      model: {analytic: quadratic, dimension: 10}
      training: {steps: 40}
      servers: {count: 1, byzantine: 0}
      workers: {byzantine: 0, nodes: [{id: worker-0, site: alpha}, {id: worker-1, site: beta}]}
      """
    run = try TemporaryRunDirectory(Topology(yaml: text, file: "sites.yaml"))
    try run.directory.write(finalModel: model, of: .worker(1), in: run.topology)
  }

  private func write(_ result: Validation, of worker: Int = 1) throws {
    try MetricsLog(path: run.directory.validation(of: .worker(worker))).write(
      .evaluated(
        step: result.step, accuracy: result.accuracy, loss: result.loss, metrics: result.metrics, sample: result.sample)
    )
  }

  private func recorded(of model: Vector, by workers: [NodeID] = [.worker(1)]) -> [NodeID: Validation]? {
    run.directory.finalValidations(of: model, by: workers, in: run.topology)
  }

  @Test func anotherSitesResultsDoNotCount() throws {
    try write(good, of: 0)
    #expect(recorded(of: model)?.count == 0)
    try write(good)
    #expect(recorded(of: model)?.count == 1)
  }

  @Test func anEarlierModelDoesNotStandForTheFinalOne() throws {
    try write(classifier([0.9, 0], step: 39))
    #expect(recorded(of: model) == nil)
  }

  @Test func allWorkersMustHaveEndedWithThisModel() throws {
    try write(good)
    #expect(recorded(of: Vector([Float](repeating: 2, count: 10))) == nil)
    #expect(recorded(of: model, by: [.worker(0), .worker(1)]) == nil)
  }

  @Test(arguments: [
    ValidationSample(examples: 0), ValidationSample(examples: 9, classes: [.min]),
    ValidationSample(examples: 9, error: -1),
  ])
  func impossibleNumbersAreIgnored(sample: ValidationSample) throws {
    var forged = good
    forged.sample = sample
    try write(forged)
    #expect(recorded(of: model)?.count == 0)
  }
}
