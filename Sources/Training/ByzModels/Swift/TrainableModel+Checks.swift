import ByzNumerics
import ByzProtocol
import ByzSystem
import ByzText
import Foundation

/// All calls of a user's model. They check its results, and name the model and the method in each error.
extension TrainableModel {
  func checkedInitialParameters(seed: UInt64) throws -> Vector {
    try calling("initialParameters(seed:)") {
      let parameters = try vector(of: initialParameters(seed: seed))
      guard parameters.isFinite else { throw Failure(description: "returned an infinite or NaN parameter") }
      return parameters
    }
  }

  func makeSource(for worker: Worker, sampler: BatchSampler, in run: WorkloadRun) throws -> any GradientSource {
    try calling("trainingExamples(for:) of worker-\(worker.index)") {
      let examples = try trainingExamples(for: worker)
      guard !examples.isEmpty else { throw Failure(description: "returned no examples; a worker needs at least one") }
      guard let classifier = self as? any TrainableClassifier else {
        return SwiftGradients(model: self, examples: examples, sampler: sampler, groups: nil, check: nil)
      }
      let labels = try classifier.labels(of: examples)
      let groups = ExampleGroups(
        Array(examples.indices), classes: classifier.classes.count, balance: run.training.balance,
        schedule: TrialSchedule(in: run)
      ) { labels[$0] }
      return SwiftGradients(
        model: self, examples: examples, sampler: sampler, groups: groups, check: DataCheck(in: run))
    }
  }

  func makeEvaluator(in directory: URL) throws -> any Evaluator {
    try calling("testExamples(in:)") { SwiftEvaluator(model: self, examples: try testExamples(in: directory)) }
  }

  fileprivate func calling<Value>(_ method: String, _ body: () throws -> Value) throws(Failure) -> Value {
    do { return try body() } catch { throw Failure(description: "model '\(name)': \(method): \(error.inWords)") }
  }

  fileprivate func vector(of values: [Float]) throws(Failure) -> Vector {
    guard values.count == tensors.dimension else {
      throw Failure(description: "returned \(values.count) values, but the tensors have \(tensors.dimension) elements")
    }
    return Vector(values)
  }
}

private struct SwiftGradients<Model: TrainableModel>: GradientSource {
  let model: Model
  let examples: [Model.Example]
  let sampler: BatchSampler
  /// Nil unless the model is a classifier.
  let groups: ExampleGroups?
  let check: DataCheck?

  var labels: LabelAdjuster? { groups?.labels }

  func gradient(at parameters: Vector, step: Int, draw: Int, poison: Poison?, work: WorkSize?) throws -> GradientSample
  {
    let indices =
      groups?.indices(by: sampler, step: step, draw: draw, work: work)
      ?? sampler.indices(below: examples.count, step: step, draw: draw, work: work)
    let batch = Batch(
      examples: indices.map { examples[$0] }, seed: sampler.modelSeed(step: step, draw: draw),
      logitOffsets: labels?.offsets ?? [])
    return try model.calling("gradient(at:for:)") {
      let gradient = try model.gradient(at: parameters.elements, for: batch)
      var sample = GradientSample(gradient: try model.vector(of: gradient.values), loss: gradient.loss)
      sample.trainingExamples = examples.count
      guard let classifier = model as? any TrainableClassifier else { return sample }
      if let labels, labels.needsLogits(at: step, draw: draw, poison: poison) {
        labels.fit(to: try classifier.logits(ofEach: batch.examples, at: parameters.elements))
      }
      labels?.complete(&sample)
      sample.dataReport = try check?.report(at: step, draw: draw, among: examples.count, labels) {
        positions, hasLosses in
        try classifier.measure(positions.map { examples[$0] }, at: hasLosses ? parameters.elements : nil)
      }
      return sample
    }
  }
}

private struct SwiftEvaluator<Model: TrainableModel>: Evaluator {
  let model: Model
  let examples: [Model.Example]

  func evaluate(_ parameters: Vector) throws -> Evaluation {
    guard !examples.isEmpty else { return .withoutData }
    return try model.calling("evaluate(_:on:)") {
      let result = try model.evaluate(parameters.elements, on: examples)
      if let problem = result.problem { throw Failure(description: problem) }
      // Records are JSON, which has only finite numbers.
      let finite = result.metrics.filter(\.value.isFinite)
      var recorded = Evaluation(accuracy: result.accuracy, loss: result.loss, metrics: finite)
      recorded.sample = result.sample
      recorded.warnings = result.metrics.keys.filter { finite[$0] == nil }.sorted().map {
        "the metric '\($0)' was infinite or NaN, and was left out"
      }
      return recorded
    }
  }
}
