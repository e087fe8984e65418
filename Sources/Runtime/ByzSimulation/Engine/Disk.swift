import ByzProtocol

/// What a simulated node keeps across a restart.
struct Disk {
  private(set) var checkpoints: [Checkpoint] = []
  /// Nil if the node has no record of the run.
  var promised: CrossGenerationState.Durable?
  /// The position below which it may have signed.
  var reserved: SigningPosition?
  /// The position below which it has signed. It knows that only if its host did not crash.
  var signed = SigningPosition()
  var statements: [SignedStatement] = []
  var proofs: [Evidence] = []

  mutating func save(_ new: [Checkpoint], savedEvery every: Int) {
    for checkpoint in new {
      let all = checkpoints.updated(with: [checkpoint])
      let kept = Checkpoint.kept(of: all.map(\.step), savedEvery: every, at: checkpoint.step)
      checkpoints = all.filter { kept.contains($0.step) }
    }
  }

  /// Loses the checkpoint that was being written when the host crashed.
  mutating func loseCheckpoint(of step: Int) { checkpoints.removeAll { $0.step == step } }

  /// The disk in a run with a new id.
  var withoutRecords: Disk { Disk(checkpoints: checkpoints) }
}
