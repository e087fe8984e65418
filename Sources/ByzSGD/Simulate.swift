import ByzCommands
import ByzModels
import ByzOperations
import ByzReport
import ByzRunStore
import ByzSimulation
import ByzSystem
import ByzTopology
import Foundation

/// The outcome of a simulated run that has completed all steps.
public struct TrainingResult: Sendable {
  /// The final model, in the order of its tensors. It is the coordinate-wise median of the servers' models.
  public let parameters: [Float]
  /// The quality of the honest servers' final models, as in the summary; nil if they have measured no finite loss.
  public let evaluation: Evaluation?
  /// What may make the result worse than expected, such as lost workers or skipped gradients, a sentence each.
  public let warnings: [String]
}

/// The reason why a simulated run did not complete, a file could not be loaded, or a gradient is wrong.
public struct TrainingError: Error, CustomStringConvertible {
  /// A message that names the cause, such as a field of the topology, a node, or a method of the model.
  public let description: String
}

/// Trains `model` with the real protocol, but runs all nodes in this process, on a virtual clock.
///
/// ```swift
/// let result = try simulate(Houses(), topology: "houses.yaml", faults: ["worker-3=sign-flip"])
/// ```
///
/// The same topology gives the same bits each time. The call blocks until the run ends, or its task is cancelled.
/// Several simulations can run at once; each keeps one file open for each node. If a node fails, it prints the reason
/// on standard error.
///
/// - Parameters:
///   - model: The model, whose name the topology has in `model.swift`.
///   - path: The topology, a YAML file. It cannot name rules or attacks in Python, which need a ``FederatedApp``.
///   - assignments: Fields that replace those of the file, as for `--set`, such as `training.steps=200`.
///   - faults: Attacks and failures, as for `--fault`, such as `worker-3=reversed:scale=10`.
///   - runDirectory: A new or empty directory that keeps the run for `byzsgd report` and `byzsgd export`; nil to keep
///     nothing.
/// - Returns: The final model and its quality. A run also completes if attackers have ruined the model, so check that.
/// - Throws: ``TrainingError`` if the model or the topology is invalid, more nodes fail than the run tolerates, the
///   model diverges, or the task is cancelled.
public func simulate(
  _ model: some TrainableModel, topology path: String, overriding assignments: [String] = [], faults: [String] = [],
  runDirectory: String? = nil
) throws(TrainingError) -> TrainingResult {
  let temporary = "\(NSTemporaryDirectory())byzsgd-\(UUID().uuidString)"
  defer { try? FileManager.default.removeItem(atPath: temporary) }
  do {
    try SwiftModel.validate(model)
    let read = try SwiftModel.$guest.withValue(model) {
      try TopologyFile(path: path).read(overriding: assignments, faults: faults)
    }
    let topology = try checkingUsage(of: path) { try read.simulating(model) }
    if runDirectory == nil { try Errno.check(mkdir(temporary, 0o700)) }
    let directory = RunDirectory(path: RunDirectory.absolute(runDirectory ?? temporary))
    try require(RunDirectory.isUnused(directory.path), "runDirectory: \(directory.path) is not empty; choose a new one")
    return try run(topology, in: directory)
  } catch {
    throw TrainingError(description: error.inWords)
  }
}

private func run(_ topology: Topology, in directory: RunDirectory) throws -> TrainingResult {
  let display = Display(isQuiet: true)
  let run = try SimulatedRun(topology, directory: directory, display: display, isInterrupted: { Task.isCancelled })
  let summary = try run.run()
  guard summary.outcome == .completed else {
    let headline = "\(summary.outcome.rawValue) after \(summary.steps) steps"
    throw Failure(description: ([headline] + summary.reasons + summary.fallbackLines).joined(separator: "\n"))
  }
  let failures = run.failures.map { "\($0.key): \($0.value)" }.sorted()
  return TrainingResult(
    parameters: try directory.medianModel(in: topology).parameters.elements,
    evaluation: summary.loss.map { Evaluation(accuracy: summary.accuracy, loss: $0, metrics: summary.metrics ?? [:]) },
    warnings: failures + summary.lost.map { "\($0) was lost" } + summary.fallbackLines
      + summary.findings.map { $0.sentence(in: topology) } + summary.warnings)
}

extension Topology {
  fileprivate func simulating(_ own: any TrainableModel) throws -> Topology {
    let named = try unwrap(model as? SwiftModel, "model: must be {swift: \(own.name)} to train this model")
    // Python functions need the user's consent, and are shared by the whole process.
    if let file = code().first {
      throw Failure(description: "\(file.field): Python code needs the command simulate of a FederatedApp")
    }
    try requireSimulable(self, at: nil)
    return try described(by: named.computed(by: own).described(seed: seed))
  }
}
