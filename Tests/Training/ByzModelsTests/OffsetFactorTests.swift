import ByzNumerics
import ByzProtocol
import Foundation
import Testing

@testable import ByzModels

/// Why the share of class 1 differs between sites. With both, its true logit has the slope 1 in the only feature.
enum Cause: CaseIterable {
  case labels, features

  /// The examples of a site. The sign of `side` says whether it has more or fewer of class 1 than the mean.
  func examples(side: Float, seed: UInt64) -> [(feature: Float, label: Int)] {
    var generator = SeededGenerator(seed: seed)
    return (0..<3_000).map { _ in
      let noise = (0..<12).reduce(-6) { sum, _ -> Float in sum + generator.uniform() }
      let logit = self == .labels ? side : side + noise
      let label = generator.uniform() < 1 / (1 + exp(-logit)) ? 1 : 0
      return (self == .labels ? Float(label) - 0.5 + noise : logit, label)
    }
  }
}

@Suite struct OffsetFactorTests {
  /// Notes 20 batches of a site with the `cause`, at a model that gives class 1 this `logit`.
  private func factor(
    under cause: Cause, from start: OffsetFactor = OffsetFactor(), logit: (_ feature: Float, _ label: Int) -> Float
  ) throws -> OffsetFactor {
    let examples = cause.examples(side: 1.2, seed: 1)
    let groups = ExampleGroups(Array(examples.indices), classes: 2, balance: .adjusted, schedule: nil) {
      examples[$0].label
    }
    groups.labels?.adjust(to: ClassShares(proportionalTo: [1, 1])!)
    let adjustment = try #require(groups.labels?.adjustment)
    var factor = start
    for step in 0..<20 {
      let rows = groups.indices(by: BatchSampler(seed: 1, worker: 0, batchSize: 64), step: step, draw: 0, work: nil)
      factor.note(rows.map { [0, logit(examples[$0].feature, examples[$0].label)] }, of: adjustment)
    }
    return factor
  }

  @Test(arguments: [(Cause.labels, 1), (.features, 0)]) func theTrueModelShowsTheCause(cause: Cause, value: Int) throws
  {
    #expect(try factor(under: cause) { feature, _ in feature }.value == value)
  }

  @Test func aModelThatTheOffsetsHaveFlattenedStillShowsTheFeatures() throws {
    #expect(try factor(under: .features) { feature, _ in feature / 2 }.value == 0)
  }

  @Test func aSiteAdjustsAgainIfThatFitsBetter() throws {
    let wrong = try factor(under: .features) { feature, _ in feature }
    #expect(try factor(under: .labels, from: wrong) { feature, _ in feature }.value == 1)
  }

  @Test(arguments: [-3, 3] as [Float]) func aModelThatIsWrongWithBothFactorsChangesNothing(shift: Float) throws {
    #expect(try factor(under: .labels) { feature, _ in feature + shift }.value == 1)
  }

  @Test(arguments: Cause.allCases) func aModelThatIsSureOfEachExampleChangesNothing(cause: Cause) throws {
    #expect(try factor(under: cause) { _, label in label == 1 ? 6 : -6 }.value == 1)
  }

  @Test func logitsThatAreNotFiniteDoNotCount() throws {
    var count = 0
    let found = try factor(under: .features) { feature, _ in
      count += 1
      return count.isMultiple(of: 10) ? .nan : feature
    }
    #expect(found.value == 0)
  }

  private func run(steps: Int, gradientsPerStep: Int = 1) -> WorkloadRun {
    var run = WorkloadRun(seed: 1, workers: 2, batch: 128, steps: steps * gradientsPerStep)
    run.training.steps = steps
    return run
  }

  @Test func onlyTheFirstBatchesOfAStepAreTried() {
    var schedule = TrialSchedule(in: run(steps: 10, gradientsPerStep: 50))
    let tried = (0..<200).filter { schedule.isDue(at: $0, isAdjusted: true) }
    #expect(tried == [100, 101, 102, 103, 150, 151, 152, 153])
  }

  @Test(arguments: [(0, [4, 5]), (2, [3, 4, 5])])
  func onlyARestartedWorkerTriesInItsFirstAdjustedStep(start: Int, expected: [Int]) {
    var schedule = TrialSchedule(in: run(steps: 6))
    let tried = (start..<6).filter { schedule.isDue(at: $0, isAdjusted: $0 >= 3) }
    #expect(tried == expected)
  }

  private func source(_ cause: Cause, worker: Int, balance: Balance = .adjusted) -> NetworkGradientSource {
    let examples = cause.examples(side: worker == 0 ? -1.2 : 1.2, seed: UInt64(worker))
    let pixels = examples.map { UInt8(clamping: Int((Self.pixelsPerUnit * $0.feature + 128).rounded())) }
    let source = NetworkGradientSource(
      model: Perceptron(layerWidths: [1, 2]),
      dataset: Dataset(pixels: pixels, labels: examples.map { UInt8($0.label) }, pixelsPerImage: 1),
      publicExamples: balance == .classes ? [0] : [], sampler: BatchSampler(seed: 1, worker: worker, batchSize: 128),
      balance: balance, schedule: TrialSchedule(in: run(steps: 600)))
    if balance == .adjusted { source.labels?.adjust(to: ClassShares(proportionalTo: [1, 1])!) }
    return source
  }

  private static let pixelsPerUnit: Float = 25
  /// The network's input is `scale` times the feature, plus `center`.
  private static let scale = pixelsPerUnit / 255 / Dataset.standardDeviation
  private static let center = (128 / 255 - Dataset.mean) / Dataset.standardDeviation
  private static let trueModel = Vector([0, 1 / scale, 0, -center / scale])

  @Test(arguments: [(Cause.labels, LabelStatus.adjusted), (.features, .features)])
  func aBuiltInNetworkLearnsTheTrueSlope(cause: Cause, status: LabelStatus) throws {
    let sources = (0..<2).map { source(cause, worker: $0) }
    var model = Vector([0, 0, 0, 0])
    var samples: [GradientSample] = []
    for step in 0..<600 {
      samples = try sources.map { try $0.gradient(at: model, step: step, draw: 0) }
      for sample in samples { model = model.adding(-0.6 * (1 - Float(step) / 600), times: sample.gradient) }
    }
    #expect(abs((model.elements[1] - model.elements[0]) * Self.scale - 1) < 0.1)
    #expect(samples.map(\.labelStatus) == [status, status])
  }

  @Test func aRestartedWorkerFindsItsFactorInItsFirstTrial() throws {
    let sample = try source(.features, worker: 1).gradient(at: Self.trueModel, step: 400, draw: 0)
    #expect(sample.labelStatus == .features)
  }

  @Test func balancedClassesKeepTheirOffsets() throws {
    let source = source(.features, worker: 1, balance: .classes)
    _ = try source.gradient(at: Self.trueModel, step: 400, draw: 0)
    #expect(try #require(source.labels?.offsets) == source.labels?.adjustment?.offsets)
  }

  @Test(arguments: [([510, 490], LabelStatus.alike), ([135, 15], .small), ([1_350, 150], .adjusted)])
  func aSiteSaysWhyItDoesNotAdjust(counts: [Int], status: LabelStatus) throws {
    let labels = try #require(LabelAdjuster(.adjusted, hasPublicExamples: false))
    func reported() -> LabelStatus? {
      var sample = GradientSample(gradient: Vector([0]), loss: 0)
      labels.complete(&sample)
      return sample.labelStatus
    }
    #expect(reported() == .notAsked)
    labels.count(ClassCounts(own: counts))
    #expect(reported() == .noReference)
    labels.adjust(to: ClassShares(proportionalTo: [1, 1])!)
    #expect(reported() == status)
    labels.count(nil, obstacle: .softmax)
    #expect(reported() == .softmax)
  }
}
