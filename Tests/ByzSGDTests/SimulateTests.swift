import ByzSGD
import Foundation
import Synchronization
import TestSupport
import Testing

/// Learns the mean of its examples.
private struct Mean: TrainableModel {
  var name = "mean"
  var version = 1
  var tensors = [ParameterShape("mean", [1])]
  var start: [Float] = [0]
  var examples: @Sendable (Worker) throws -> [Float] = { _ in [1.9, 2, 2.1] }
  var tests: [Float] = [2]
  var alter: @Sendable (Float, _ seed: UInt64) throws -> [Float] = { slope, _ in [slope] }
  var accuracy: Double?
  var metrics: [String: Double] = [:]

  func initialParameters(seed: UInt64) -> [Float] { start }
  func trainingExamples(for worker: Worker) throws -> [Float] { try examples(worker) }
  func testExamples(in directory: URL) -> [Float] { tests }

  func gradient(at parameters: [Float], for batch: Batch<Float>) throws -> Gradient {
    let error = parameters[0] - batch.examples.reduce(0, +) / Float(batch.examples.count)
    return Gradient(try alter(error, batch.seed), loss: Double(error * error))
  }

  func evaluate(_ parameters: [Float], on examples: [Float]) -> Evaluation {
    Evaluation(accuracy: accuracy, loss: Double(abs(parameters[0] - examples[0])), metrics: metrics)
  }
}

private struct OutOfCoffee: LocalizedError {
  let errorDescription: String? = "no coffee"
}

@Suite struct SimulateTests {
  private let directory = TemporaryDirectory()

  private func train(_ model: Mean = Mean(), _ assignments: [String] = [], faults: [String] = [], in run: String? = nil)
    throws -> TrainingResult
  {
    let topology = try directory.write(
      """
      model: {swift: mean}
      training: {steps: 40, learning_rate: 0.3, momentum: {at: none}}
      servers: {count: 4, byzantine: 1}
      workers: {count: 4, byzantine: 1}
      """, to: "mean.yaml")
    return try simulate(model, topology: topology, overriding: assignments, faults: faults, runDirectory: run)
  }

  private func message(of body: () throws -> TrainingResult) -> String {
    #expect(throws: TrainingError.self, performing: body)?.description ?? ""
  }

  @Test func learnsDespiteAttackers() throws {
    let result = try train(faults: ["server-3=reversed", "worker-3=reversed"])
    #expect(abs(result.parameters[0] - 2) < 0.02)
    #expect(result.evaluation?.loss == Double(abs(result.parameters[0] - 2)))
  }

  @Test func theSeedDecidesTheBits() throws {
    let noisy = Mean(examples: { _ in [2] }, alter: { slope, seed in [slope + Float(seed % 100) / 1000] })
    let first = try train(noisy).parameters
    #expect(try train(noisy).parameters == first)
    #expect(try train(noisy, ["seed=2"]).parameters != first)
  }

  @Test func fedAvgWeighsWorkersByTheirExamples() throws {
    let model = Mean(examples: { $0.index == 0 ? Array(repeating: 10, count: 7) : [0] })
    let result = try train(model, ["training.aggregation=fedavg", "workers.byzantine=0"])
    #expect(abs(result.parameters[0] - 7) < 0.02)
  }

  @Test func aMistakeInTheModelIsNamed() {
    let weight = ParameterShape("w", [1])
    let mistakes: [(Mean, String)] = [
      (Mean(alter: { _, _ in throw OutOfCoffee() }), "model 'mean': gradient(at:for:): no coffee"),
      (Mean(alter: { _, _ in [1, 2] }), "gradient(at:for:): returned 2 values, but the tensors have 1 elements"),
      (Mean(alter: { _, _ in [.nan] }), "most of its recent gradients were non-finite"),
      (Mean(start: []), "initialParameters(seed:): returned 0 values"),
      (Mean(start: [.infinity]), "initialParameters(seed:): returned an infinite or NaN parameter"),
      (Mean(examples: { _ in [] }), "returned no examples"),
      (Mean(accuracy: 96), "evaluate(_:on:): the accuracy must be from 0 to 1, not 96"),
      (Mean(name: "other"), "model.swift: must be 'other', the model's name, not 'mean'"),
      (Mean(version: 0), "version must be from 1"),
      (Mean(tensors: []), "tensors must include a trained tensor"),
      (Mean(tensors: [weight, weight]), "two tensors are called 'w'"),
      (Mean(tensors: [ParameterShape("w", [2, .max, .max])]), "must have no dimension above"),
      (Mean(tensors: [ParameterShape("local:w", [1])]), "rename this tensor"),
    ]
    for (model, expected) in mistakes {
      let found = message { try train(model) }
      #expect(found.contains(expected))
    }
  }

  @Test(arguments: [
    ("model={swift: mean, version: 2, tensors: {mean: [1]}}", "has 'version: 2', but the code of 'mean' has"),
    ("model={swift: mean, version: 1, tensors: {mean: [2]}}", "but the code of 'mean' has 'tensors: {mean: [1]}'"),
    ("model={analytic: quadratic}", "model: must be {swift: mean}"),
    ("faults={worker-3: label-flip}", "only the code of a Swift model can read"),
    ("training.balance=classes", "needs a Swift model that conforms to TrainableClassifier"),
    ("training.aggregation=python:rules.py:middle", "Python code needs the command simulate"),
  ])
  func aTopologyThatDoesNotFitIsRefused(assignment: String, expected: String) {
    let found = message { try train(Mean(), [assignment]) }
    #expect(found.contains(expected))
  }

  @Test func whatTheRunSurvivesIsAWarning() throws {
    let mishaps: [(Mean, String)] = [
      (Mean(alter: { slope, seed in [seed % 20 == 0 ? .nan : slope] }), "the gradient was not finite in"),
      (Mean(examples: { $0.index == 2 ? [] : [2] }), "trainingExamples(for:) of worker-2"),
      (Mean(metrics: ["f1": .nan]), "the metric 'f1' was infinite or NaN"),
    ]
    for (model, expected) in mishaps {
      let warnings = try train(model).warnings.joined(separator: "\n")
      #expect(warnings.contains(expected))
    }
  }

  @Test func testExamplesAreOptional() throws {
    #expect(try train(Mean(tests: [])).evaluation == nil)
  }

  @Test func aKeptRunIsNotOverwritten() throws {
    _ = try train(in: directory["run"])
    #expect(message { try train(in: directory["run"]) }.contains("is not empty"))
  }

  @Test func cancellationEndsTheRun() async {
    let task = Task {
      withUnsafeCurrentTask { $0?.cancel() }
      return message { try train() }
    }
    let found = await task.value
    #expect(found.hasPrefix("interrupted after 0 steps"))
  }

  /// Large batches are computed on other threads, where many still wait when the second of 40 workers fails.
  @Test func aFailedRunLeavesNoGradientBehind() {
    func gradientsComputed(withBatch batch: Int) -> Int {
      let calls = Mutex(0)
      let model = Mean(alter: { _, _ in
        calls.withLock { $0 += 1 }
        throw OutOfCoffee()
      })
      let found = message { try train(model, ["training.batch=\(batch)", "workers.count=40"]) }
      #expect(found.contains("no coffee"))
      return calls.withLock { $0 }
    }
    #expect(gradientsComputed(withBatch: 100_000) == gradientsComputed(withBatch: 1))
  }
}
