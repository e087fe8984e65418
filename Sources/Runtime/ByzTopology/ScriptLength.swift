import ByzModels
import ByzSchema
import ByzSystem
import ByzText

/// The length of a run that equals a script alone, or a Flower app.
package enum ScriptLength {
  /// The script's optimizer steps with the first worker's data, and the `training.steps` that cover them.
  case known(optimizerSteps: Int, steps: Int)
  case rounds(Int)
  /// With the invented models of a dry run, an app's own loop may stop at another round than with real ones.
  case ownLoop
  /// The text says that the length is unknown, and why.
  case unknown(String)

  /// Runs the script of `topology` up to its first step, or makes a dry run of its app. Nil if the model has no
  /// training loop of its own.
  ///
  /// - Parameter note: gets an app's warnings.
  /// - Throws: if the app does what no run can do.
  package init?(in topology: Topology, noting note: (String) -> Void) throws {
    let worker = topology.quorums.workerIDs[0]
    guard topology.model.loop.mayEndEarly, let model = topology.model(of: worker).python else { return nil }
    let localSteps = topology.training.localSteps
    let wanted =
      model.hasOwnRounds ? "the app's number of rounds" : "the value of training.steps that equals the script alone"
    func unknown(_ reason: String) -> Self { .unknown("\(wanted) is unknown: \(reason)") }
    do {
      let (steps, warnings) = try model.stepsAlone(of: worker.index, in: WorkloadRun(of: worker, in: topology))
      if model.hasOwnRounds {
        Display.newLines(forWarnings: warnings).forEach(note)
        self = steps.map(Self.rounds) ?? .ownLoop
      } else {
        self =
          steps.map { .known(optimizerSteps: $0, steps: ($0 + localSteps - 1) / localSteps) }
          ?? unknown("the script does not say how many epochs it has, or its data have no length")
      }
    } catch {
      if model.hasOwnRounds, ExitStatus.ofNode(after: error) == ExitStatus.unrecoverable { throw error }
      let attempt = model.hasOwnRounds ? "its dry run" : "its first step"
      self = unknown("\(attempt) failed here: \("\(error)".sanitized)")
    }
  }

  /// The value for `training.steps`; nil if it is unknown.
  package var steps: Int? {
    switch self {
    case .known(_, let steps), .rounds(let steps): steps
    case .ownLoop, .unknown: nil
    }
  }

  package var sentence: String {
    switch self {
    case .known(let optimizerSteps, let steps):
      "training.steps: \(steps) equals the script alone, which takes \(optimizerSteps) steps of its optimizer with the "
        + "data of the first worker; training.steps is that number divided by local_steps"
    case .rounds(let rounds):
      "the app's number of rounds is \(rounds); for sites, pods and sweeps, add training: {steps: \(rounds)} yourself"
    case .ownLoop:
      "the app has its own loop over the rounds, which may stop early: "
        + "set training.steps to its largest number of rounds"
    case .unknown(let text): text
    }
  }
}

extension Topology {
  /// The same described run, after a dry run if it has a Flower app. Unless it states its steps, it gets the app's
  /// number of rounds.
  ///
  /// - Parameter note: gets lines for the user.
  /// - Throws: if the app does what no run can do.
  package func afterDryRun(noting note: (String) -> Void) throws -> Topology {
    guard model.hasOwnRounds, let length = try ScriptLength(in: self, noting: note) else { return self }
    guard let rounds = length.steps else {
      guard knowsSteps else { throw TopologyError(problems: ["training.steps: missing, and \(length.sentence)"]) }
      if case .unknown = length { note("warning: \(length.sentence)") }
      return self
    }
    if knowsSteps, training.steps != rounds {
      note("warning: training.steps is \(training.steps), but the app has \(rounds) rounds; the smaller number counts")
    }
    if !knowsSteps { note("the app has \(rounds) round\(rounds == 1 ? "" : "s"), and each is a step") }
    return knowsSteps ? self : with { $0.setSteps(rounds) }
  }
}
