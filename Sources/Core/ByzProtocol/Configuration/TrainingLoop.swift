/// Who runs a worker's training loop, and all that follows from it.
///
/// This is the one place where `byzsgd.train` and `byzsgd.join` differ. Other code asks for the consequence that
/// concerns it. Only `PythonModel` looks at the case, to spell it and to choose the source of gradients.
package enum TrainingLoop: Hashable, Sendable {
  /// The node asks for each gradient: from a built-in model, or from a program that calls `byzsgd.train`.
  case node
  /// The user's script has a loop and an optimizer of its own, and calls `byzsgd.join`.
  case script

  /// The function that a Python program calls.
  package var function: String { self == .script ? "byzsgd.join" : "byzsgd.train" }

  // MARK: For the protocol

  /// Whether the loop has a length of its own, and so may end before the run does. The worker then leaves
  /// (`Departures`).
  package var mayEndEarly: Bool { self == .script }

  /// Whether each gradient comes with its loss.
  package var reportsLoss: Bool { self == .node }

  // MARK: For the data

  /// Whether the loop draws its batches itself. A node can then neither size, balance nor poison them, nor make them
  /// private.
  package var drawsOwnBatches: Bool { self == .script }

  // MARK: For processes

  /// Whether a process serves only one worker, and cannot go back to an earlier step.
  package var needsOwnProcess: Bool { self == .script }

  /// Whether a worker can have several ranks under `torchrun`.
  package var permitsRanks: Bool { self == .script }
}
