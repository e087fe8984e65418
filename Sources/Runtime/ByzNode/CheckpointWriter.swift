import ByzProtocol
import ByzRunStore
import ByzSystem
import ByzTopology
import Dispatch
import Logging
import Synchronization

/// Writes a node's checkpoints on a thread of its own.
final class CheckpointWriter: Sendable {
  private let thread: WorkThread<Void>
  private let topology: Topology
  private let node: NodeID
  private let directory: RunDirectory
  private let logger: Logger
  private let post: @Sendable (NodeEvent) -> Void
  private let pendingCount = Atomic(0)
  private let failure = Mutex<String?>(nil)
  private let lacksRoom = Atomic(false)
  private let isFinalModelWritten = Atomic(false)

  /// - Parameter post: gets what is on the disk, on the writer's thread.
  init(
    of node: NodeID, in topology: Topology, directory: RunDirectory, logger: Logger,
    post: @escaping @Sendable (NodeEvent) -> Void
  ) {
    self.post = post
    self.topology = topology
    self.node = node
    self.directory = directory
    self.logger = logger
    thread = WorkThread(name: "checkpoints", niceness: 10, prepare: {}, failed: { _ in })
  }

  /// Queues `checkpoint`. If the disk is slower than the steps, some are skipped.
  func save(_ checkpoint: Checkpoint) {
    // Skips by powers of two of the step, so that nodes with slow disks still have checkpoints of common steps.
    let number = checkpoint.step / max(1, topology.settings.checkpointEvery)
    guard number % (1 << min(32, pendingCount.load(ordering: .relaxed))) == 0 else { return }
    enqueue(checkpoint)
  }

  /// Queues all of `checkpoints`, unless more are waiting for the disk than a node keeps.
  func saveAll(_ checkpoints: [Checkpoint]) {
    guard pendingCount.load(ordering: .relaxed) <= Checkpoint.maxCount else { return }
    checkpoints.forEach(enqueue)
  }

  /// Writes `checkpoints` after those in the queue, and returns when all are written or have failed.
  func saveAndWait(_ checkpoints: [Checkpoint]) {
    checkpoints.forEach(enqueue)
    let isWritten = DispatchSemaphore(value: 0)
    thread.perform { _ in isWritten.signal() }
    isWritten.wait()
  }

  /// Keeps the checkpoint of `step`, which a quorum has. No file is deleted meanwhile, since this thread does both.
  func keep(step: Int) {
    thread.perform { [self] _ in directory.markCommonStep(step, of: node, in: topology) }
  }

  /// As `keep(step:)`, for the checkpoints that this server shares with single ones.
  func keep(shared steps: Set<Int>) {
    thread.perform { [self] _ in directory.markSharedSteps(steps, of: node, in: topology) }
  }

  private func enqueue(_ checkpoint: Checkpoint) {
    pendingCount.add(1, ordering: .relaxed)
    thread.perform { [self] _ in
      write(checkpoint)
      post(.listed(Set(directory.checkpointSteps(of: node, in: topology))))
      pendingCount.subtract(1, ordering: .relaxed)
    }
  }

  private func write(_ checkpoint: Checkpoint) {
    let isFinal = checkpoint.step == topology.training.steps && checkpoint.model != nil
    do {
      if isFinal { isFinalModelWritten.store(false, ordering: .relaxed) }
      try directory.write(checkpoint, of: node, in: topology)
      if isFinal { isFinalModelWritten.store(true, ordering: .relaxed) }
      post(.saved(checkpoint))
      if failure.withLock({ $0.take() }) != nil { logger.info("checkpoints can be written again") }
    } catch {
      let reason = (error as? WriteFailure)?.reason ?? "\(error)"
      lacksRoom.store((error as? WriteFailure)?.isDiskFull == true, ordering: .relaxed)
      guard failure.withLock({ exchange(&$0, with: reason) }) == nil else { return }
      logger.warning("\(error); the node continues, and tries again at the next checkpoint")
    }
  }

  /// Why the last checkpoint could not be written; nil if it could.
  var writeFailure: String? { failure.withLock { $0 } }

  /// Whether a full disk has caused `writeFailure`.
  var isDiskFull: Bool { lacksRoom.load(ordering: .relaxed) }

  /// Whether the newest final model has been written.
  var hasFinalModel: Bool { isFinalModelWritten.load(ordering: .relaxed) }

  /// Waits until the checkpoint that is being written is complete.
  func end() { thread.end() }
}
