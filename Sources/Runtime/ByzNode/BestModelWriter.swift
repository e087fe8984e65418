import ByzModels
import ByzNumerics
import ByzRunStore
import Logging
import Synchronization

/// Writes a node's best models on a thread of its own, so that a slow disk delays neither steps nor evaluations.
final class BestModelWriter: Sendable {
  private let thread = WorkThread<Void>(name: "best models", prepare: {}, failed: { _ in })
  private let models: BestModels
  private let logger: Logger
  private let isQueued = Atomic(false)
  private let isFailing = Atomic(false)

  init(_ models: BestModels, logger: Logger) {
    self.models = models
    self.logger = logger
  }

  func note(_ result: Evaluation, of model: Vector, step: Int) {
    models.note(result, of: model, step: step)
    queueWrite()
  }

  func measureAgain(with evaluate: (Vector) -> Evaluation) {
    models.measureAgain(with: evaluate)
    queueWrite()
  }

  private func queueWrite() {
    guard !isQueued.exchange(true, ordering: .sequentiallyConsistent) else { return }
    thread.perform { [self] _ in
      isQueued.store(false, ordering: .sequentiallyConsistent)
      write()
    }
  }

  /// Writes all changes now, on the caller's thread.
  func write() {
    do {
      try models.write()
      if isFailing.exchange(false, ordering: .relaxed) { logger.info("best models can be written again") }
    } catch {
      guard !isFailing.exchange(true, ordering: .relaxed) else { return }
      logger.warning("\(error); the node continues, and tries again after the next evaluation")
    }
  }

  func end() { thread.end() }
}
