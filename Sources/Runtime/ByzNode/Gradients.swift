import ByzModels
import ByzNumerics
import ByzProtocol
import ByzRunStore
import ByzSystem
import ByzTopology

/// A worker's gradients, which a thread of their own computes. The results arrive in the mailbox.
final class Gradients {
  let thread: WorkThread<any GradientSource>
  let best: BestModelWriter
  /// A candidate for `best` from this generation.
  var validated: ValidatedModel?
  private let mailbox: Mailbox
  private let confirmShares: @Sendable ([Int]) throws -> Void
  private let steps: Int
  private let reusesGradients: Bool
  private let loop: TrainingLoop
  /// The step of the worker's own gradient that is being computed, and the generation that requested it.
  private var pending: (step: Int, generation: Int)?
  private var hasBegun = false
  /// The calls of `awaitProgram` whose end the node has not seen.
  private var awaitedEnds = 0

  /// - Parameters:
  ///   - state: the directory in which a user's program keeps its state.
  ///   - output: where a Flower app leaves its results.
  init(
    of worker: NodeID, in topology: Topology, keepingIn state: String?, privateStart: PrivateRun.Start,
    output: WorkloadRun.Output?, best: BestModelWriter, directory: RunDirectory, mailbox: Mailbox,
    failed: @escaping @Sendable (any Error) -> Void
  ) {
    self.best = best
    self.mailbox = mailbox
    confirmShares = { try directory.confirm(shares: $0, of: worker) }
    steps = topology.training.steps
    reusesGradients = topology.protocolKind.reusesGradients
    loop = topology.model.loop
    thread = WorkThread(
      name: "gradients",
      prepare: {
        let source = try GradientPlan.source(
          of: worker, in: topology, keepingIn: state, privateStart: privateStart, output: output)
        mailbox.post(.ready)
        return source
      }, failed: failed)
  }

  /// Whether the program can be asked for its initial model. A script that has ended in some step would start again.
  var canTellInitialModel: Bool { !(hasBegun && loop.mayEndEarly) }

  func compute(step: Int, draw: Int, poison: Poison?, work: WorkSize?, at parameters: Vector, in generation: Int) {
    let isFirst = !hasBegun
    hasBegun = true
    if draw == 0, reusesGradients {
      // A new generation needs the same step, at a model between the same honest ones. Attackers that cause generations
      // must not make a slow step start over.
      let isUnderWay = pending.map { $0.step == step && $0.generation < generation } ?? false
      pending = (step, generation)
      if isUnderWay { return }
    }
    thread.perform { [mailbox, confirmShares] source in
      do {
        let sample = try source.gradient(
          at: parameters, step: step, draw: draw, poison: poison, work: work)
        if isFirst { try confirmShares(sample.shareChecksums) }
        if isFirst || sample.skippedExamples > 0 || sample.resets > 0 || !sample.warnings.isEmpty
          || sample.epsilon != nil
        {
          mailbox.post(.details(sample))
        }
        if let epsilon = sample.epsilon { mailbox.post(.spent(step: step, epsilon: epsilon)) }
        if let result = sample.validation {
          mailbox.post(.validated(step: step, result, parameters, generation: generation))
        }
        if sample.hasLeft, draw == 0 { return mailbox.post(.left(step: step)) }
        mailbox.post(.gradient(step: step, draw: draw, sample, generation: generation))
      } catch {
        let reason = "cannot compute the gradient of step \(step): \(error)"
        mailbox.post(.failed(reason, status: ExitStatus.ofNode(after: error)))
      }
    }
  }

  func adjustLabels(to reference: ClassShares) { thread.perform { $0.labels?.adjust(to: reference) } }

  func noteResult(of step: Int, draw: Int) { if draw == 0, pending?.step == step { pending = nil } }

  func noteLeaving() { pending = nil }

  /// Keeps the validated model if it is the best so far, once `report` shows that it can be trusted.
  func note(_ report: Report) {
    guard let trusted = validated.take(ifTrustedBy: report) else { return }
    best.note(trusted.result, of: trusted.model, step: trusted.step)
  }

  /// Hands the model after the last step to the source, which validates it.
  func finish(with parameters: Vector, in generation: Int) {
    thread.perform { [mailbox, steps] source in
      do {
        if let result = try source.finish(with: parameters) {
          mailbox.post(.validated(step: steps, result, parameters, generation: generation))
        }
      } catch {
        mailbox.post(.failed("cannot hand the final model to the program: \(error)"))
      }
    }
  }

  /// Lets the thread save and validate the final model, and a script end by itself: it may still save its model.
  func awaitProgram() {
    awaitedEnds += 1
    thread.perform { [mailbox] source in
      do { try source.awaitEnd { mailbox.isInterrupted } } catch {
        mailbox.post(.failed("after its training loop: \(error)"))
      }
      mailbox.post(.programEnded(warnings: source.finalWarnings))
    }
  }

  func noteEndOfProgram() { awaitedEnds -= 1 }

  /// Whether the node waits for the work on the final model, or for a program that outlives its training.
  var isProgramRunning: Bool { awaitedEnds > 0 }
}
