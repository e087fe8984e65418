import ByzModels
import ByzNumerics
import ByzProtocol
import ByzRunStore
import ByzTopology
import Logging

/// A server's evaluations: one at a time, on a thread of low priority. Of the requests that arrive meanwhile, only the
/// newest is kept. One that fails gives an empty result with a warning, since the other nodes need this server.
final class Evaluations {
  let thread: WorkThread<Result<any Evaluator, any Error>>
  let best: BestModelWriter
  private let mailbox: Mailbox
  private var isBusy = false
  private var waiting: (step: Int, parameters: Vector)?

  init(
    in topology: Topology, node: NodeID, directory: RunDirectory, logger: Logger, mailbox: Mailbox
  ) {
    self.mailbox = mailbox
    best = BestModelWriter(BestModels(of: node, in: topology, directory: directory), logger: logger)
    thread = WorkThread(
      name: "evaluations", niceness: 10,
      prepare: { Result { try topology.model(of: node).evaluator(in: WorkloadRun(of: node, in: topology)) } },
      failed: { _ in })
    thread.perform { [best] evaluator in best.measureAgain { Self.evaluate($0, with: evaluator) } }
  }

  var isIdle: Bool { !isBusy && waiting == nil }

  /// Waits until the threads have ended.
  func end() {
    thread.end()
    best.end()
  }

  /// Measures the model of step 0. That displaces no other evaluation.
  func request(initial parameters: Vector) {
    thread.perform { [mailbox] evaluator in
      mailbox.post(.evaluatedInitialModel(Self.evaluate(parameters, with: evaluator)))
    }
  }

  func request(step: Int, _ parameters: Vector) {
    waiting = (step, parameters)
    if !isBusy { start() }
  }

  func startNext() {
    isBusy = false
    start()
  }

  private func start() {
    guard let (step, parameters) = waiting else { return }
    waiting = nil
    isBusy = true
    thread.perform { [mailbox, best] evaluator in
      let result = Self.evaluate(parameters, with: evaluator)
      best.note(result, of: parameters, step: step)
      mailbox.post(.evaluated(step: step, result))
    }
  }

  private static func evaluate(_ parameters: Vector, with evaluator: Result<any Evaluator, any Error>) -> Evaluation {
    do { return try evaluator.get().evaluate(parameters) } catch { return Evaluation(failedWith: error) }
  }
}

extension Evaluation {
  /// The result of a server's evaluation that has thrown `error`.
  package init(failedWith error: any Error) {
    self.init(accuracy: nil, loss: .nan)
    warnings = ["an evaluation FAILED, and the server has continued without it: \(error)"]
  }
}
