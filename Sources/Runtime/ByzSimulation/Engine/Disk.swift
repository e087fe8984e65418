import ByzProtocol

/// What a simulated node keeps across a restart.
struct Disk {
  private(set) var checkpoints: [Checkpoint] = []
  var steps: [Int] { checkpoints.map(\.step) }
  /// The newest step that a quorum is known to have saved; nil unless the servers list their disks.
  var commonStep: Int?
  /// The steps of `Action.keepSharedCheckpoints`.
  var sharedSteps: Set<Int> = []
  /// Nil if the node has no record of the run.
  var promised: CrossGenerationState.Durable?
  /// The position below which it may have signed.
  var reserved: SigningPosition?
  /// The position below which it has signed. It knows that only if its host did not crash.
  var signed = SigningPosition()
  var statements: [SignedStatement] = []
  var proofs: [Evidence] = []
  /// Whether it replaces a disk that was lost in this run. The node's key shows that.
  var isReplacement = false

  /// Returns whether `checkpoint` was saved.
  ///
  /// - Parameter keepsFreedSpace: nil unless the disk is full. Says whether no other program takes the space of a
  ///   deleted file.
  mutating func save(_ checkpoint: Checkpoint, savedEvery every: Int, keepsFreedSpace: (() -> Bool)? = nil) -> Bool {
    while let keepsFreedSpace {
      guard let step = Checkpoint.expendable(of: steps, savedEvery: every, common: commonStep, shared: sharedSteps)
      else {
        return false
      }
      loseCheckpoint(of: step)
      if keepsFreedSpace() { break }
    }
    checkpoints = checkpoints.updated(with: [checkpoint])
    let kept = Checkpoint.kept(of: steps, savedEvery: every, at: checkpoint.step, common: commonStep)
    checkpoints.removeAll { [sharedSteps] in !kept.contains($0.step) && !sharedSteps.contains($0.step) }
    return true
  }

  /// Loses the checkpoint that was being written when the host crashed.
  mutating func loseCheckpoint(of step: Int) { checkpoints.removeAll { $0.step == step } }

  /// The disk in a run with a new id.
  var withoutRecords: Disk { Disk(checkpoints: checkpoints, commonStep: commonStep, sharedSteps: sharedSteps) }
}
