import ByzNumerics
import ByzProtocol
import ByzRecord
import ByzTopology
import ByzWorkload
import Logging

/// A server's evaluations: one at a time, on a thread of low priority. Of the requests that arrive meanwhile, only the
/// newest is kept.
final class Evaluations {
  let thread: WorkThread<any Evaluator>
  let best: BestModelWriter
  private let mailbox: Mailbox
  private var isBusy = false
  private var waiting: (step: Int, parameters: Vector)?

  init(
    in topology: Topology, node: NodeID, directory: RunDirectory, logger: Logger, mailbox: Mailbox,
    failed: @escaping @Sendable (any Error) -> Void
  ) {
    self.mailbox = mailbox
    best = BestModelWriter(BestModels(of: node, in: topology, directory: directory), logger: logger)
    thread = WorkThread(
      name: "evaluations", niceness: 10,
      prepare: { try topology.model(of: node).evaluator(in: WorkloadRun(of: node, in: topology)) }, failed: failed)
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
      do {
        mailbox.post(.evaluatedInitialModel(try evaluator.evaluate(parameters)))
      } catch {
        mailbox.post(.failed("the evaluation of step 0 failed: \(error)"))
      }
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
      do {
        let result = try evaluator.evaluate(parameters)
        best.note(result, of: parameters, step: step)
        mailbox.post(.evaluated(step: step, result))
      } catch {
        mailbox.post(.failed("the evaluation of step \(step) failed: \(error)"))
      }
    }
  }
}
