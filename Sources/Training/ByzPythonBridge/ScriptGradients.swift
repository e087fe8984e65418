import ByzModels
import ByzNumerics
import ByzProtocol
import Glibc

/// The gradients of a script that calls `byzsgd.join`. Its loop draws one mini-batch for each step, and only goes
/// forward. So each draw has a process of its own, and an earlier step needs a new process.
final class ScriptGradients: GradientSource {
  /// The training loop of one draw.
  private final class Loop {
    let worker: PythonWorker
    /// The last step that was requested.
    private(set) var step: Int?
    /// Whether it has left, or has got the final model. Its process then takes no more requests.
    var hasEnded = false

    init(_ worker: PythonWorker) { self.worker = worker }

    /// Prepares for a request of step `next`. A loop that has passed that step starts again.
    func move(to next: Int) {
      if let step, next <= step {
        worker.model.release()
        hasEnded = false
      }
      step = next
    }
  }

  private let own: Loop
  /// The loops for an attacker's further mini-batches, by draw.
  private var others: [Int: Loop] = [:]
  /// The last result of `own`. A new generation usually repeats only that step, for which no loop need start again.
  private var lastSample: GradientSample?
  /// The model of that step.
  private var lastModel: Vector?

  init(_ worker: PythonWorker) { own = Loop(worker) }

  private var model: PythonModel { own.worker.model }

  func gradient(at parameters: Vector, step: Int, draw: Int, poison: Poison?, work: WorkSize?) throws -> GradientSample
  {
    if draw == 0, step == own.step, !own.hasEnded, let lastSample { return lastSample }
    let loop = try loop(for: draw)
    loop.move(to: step)
    if loop.hasEnded { return sampleAfterLeaving }
    let request = loop.worker.makeRequest(step: step, draw: draw, poison: poison, work: work)
    let reply = try loop.worker.perform(request, at: parameters)
    loop.hasEnded = reply.answer.hasLeft == true
    if loop.hasEnded { return sampleAfterLeaving }
    let sample = try loop.worker.sample(in: reply, draw: draw, work: work)
    if draw == 0 {
      lastSample = sample.repeated
      lastModel = parameters
    }
    return sample
  }

  func finish(with parameters: Vector) throws -> Evaluation? {
    let step = own.worker.run.steps
    guard own.step != step else { return nil }
    own.move(to: step)
    return try own.hasEnded ? nil : endLoop(with: parameters, of: step)
  }

  private func endLoop(with parameters: Vector, of step: Int) throws -> Evaluation? {
    own.hasEnded = true
    return try own.worker.finish(with: parameters, of: step)
  }

  func awaitEnd(unless isCancelled: () -> Bool) throws {
    // The run has stopped early. The script's loop ends with the last global model, so that it can still save that.
    if !own.hasEnded, model.program.isRunning, let lastModel, let step = own.step {
      _ = try endLoop(with: lastModel, of: step)
    }
    guard own.hasEnded else { return }
    while model.program.isRunning {
      if isCancelled() { return }
      usleep(20_000)
    }
    if let failure = model.program.failure { throw failure }
  }

  var finalWarnings: [String] { own.worker.finalWarnings }

  var labels: LabelAdjuster? { own.worker.labels }

  private var sampleAfterLeaving: GradientSample {
    GradientSample(gradient: Vector(repeating: .nan, count: model.dimension), loss: .nan, hasLeft: true)
  }

  private func loop(for draw: Int) throws -> Loop {
    if draw == 0 { return own }
    let loop = try others[draw] ?? Loop(PythonWorker(own.worker.index, of: model.withNewProcess(), in: own.worker.run))
    others[draw] = loop
    return loop
  }
}
