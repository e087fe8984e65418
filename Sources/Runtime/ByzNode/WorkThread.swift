import ByzHistory
import ByzModels
import ByzNumerics
import ByzProtocol
import ByzPythonBridge
import ByzRunStore
import ByzSystem
import ByzTransport
import Foundation
import Synchronization

/// A thread that performs closures in order on a value that it alone owns, such as a worker's examples.
final class WorkThread<Tool>: Sendable {
  private let queue = WorkQueue<Tool>()
  private let isOver = DispatchSemaphore(value: 0)
  private let clock = Mutex<clockid_t?>(nil)
  private let workStart = Mutex<MonotonicTime?>(.now)

  /// Starts the thread.
  ///
  /// - Parameters:
  ///   - niceness: the thread's niceness after `prepare`. On busy processors, `prepare` at low priority could take as
  ///     long as a run.
  ///   - prepare: makes the thread's value, on the thread itself.
  ///   - failed: called once if `prepare` throws; the thread then ends.
  init(
    name: String, niceness: Int32 = 0, prepare: @escaping @Sendable () throws -> Tool,
    failed: @escaping @Sendable (any Error) -> Void
  ) {
    let thread = Thread { [self] in
      defer { isOver.signal() }
      var own = clockid_t()
      if pthread_getcpuclockid(pthread_self(), &own) == 0 { clock.withLock { $0 = own } }
      do {
        let tool = try prepare()
        // On Linux niceness belongs to a thread.
        if niceness != 0 { setpriority(__priority_which_t(PRIO_PROCESS.rawValue), 0, niceness) }
        workStart.withLock { $0 = nil }
        while let work = queue.next() {
          workStart.withLock { $0 = .now }
          work(tool)
          workStart.withLock { $0 = nil }
        }
      } catch {
        failed(error)
      }
    }
    thread.name = name
    thread.stackSize = 8 << 20
    thread.start()
  }

  /// Seconds of CPU time that the thread has used. Valid before `end`.
  var cpuSeconds: Double { clock.withLock { $0 }.map(CPUMeter.seconds) ?? 0 }

  /// When the thread began to prepare, or began its current closure; nil while it waits.
  var workingSince: MonotonicTime? { workStart.withLock { $0 } }

  func perform(_ work: @escaping @Sendable (Tool) -> Void) { queue.put(work) }

  /// Drops queued closures and waits until the thread has ended: libraries can crash if they are used while the process
  /// exits.
  ///
  /// - Precondition: not called before.
  func end() {
    queue.close()
    isOver.wait()
  }
}

private final class WorkQueue<Tool>: @unchecked Sendable {  // Safe: everything is behind the condition's lock.
  private let condition = NSCondition()
  private var waiting: [@Sendable (Tool) -> Void] = []
  private var isClosed = false

  func put(_ work: @escaping @Sendable (Tool) -> Void) {
    condition.withLock { waiting.append(work) }
    condition.signal()
  }

  func close() {
    condition.withLock {
      isClosed = true
      waiting = []
    }
    condition.signal()
  }

  func next() -> (@Sendable (Tool) -> Void)? {
    condition.lock()
    defer { condition.unlock() }
    while waiting.isEmpty && !isClosed { condition.wait() }
    return waiting.isEmpty ? nil : waiting.removeFirst()
  }
}

/// Events that other threads pass to a node's main thread.
enum NodeEvent: Sendable {
  case gradient(step: Int, draw: Int, GradientSample, generation: Int)
  /// A gradient comes with something to record: the number of examples, skipped ones, resets or warnings.
  case details(GradientSample)
  /// A private worker has charged its ledger.
  case spent(step: Int, epsilon: Double)
  /// The worker's own training loop has ended instead of computing this step.
  case left(step: Int)
  /// The worker's program has ended after its training loop.
  case programEnded(warnings: [String])
  case program(ProgramEvent)
  /// The checkpoint is on the disk.
  case saved(Checkpoint)
  /// The steps of the checkpoints on the disk, after an attempt to save one.
  case listed(Set<Int>)
  case evaluated(step: Int, Evaluation)
  case evaluatedInitialModel(Evaluation)
  /// A worker has measured the model of `step` on its own data.
  case validated(step: Int, Evaluation, Vector, generation: Int)
  case failed(String, status: Int32? = nil)
  /// The worker's program runs, or its examples are loaded.
  case ready
  /// `byzsgd inject` may have left a failure for the node.
  case injection
  /// The process received a signal to stop.
  case interrupted
  /// A request for the node's current metrics.
  case metricsRequested(@Sendable (NodeSnapshot, CPUTime) -> Void)
}

/// Passes events to a node's main thread, and wakes it.
final class Mailbox: Sendable {
  private let events = Mutex<[NodeEvent]>([])
  private let hasSignal = Mutex(false)
  private let waker: Waker

  init(waking waker: Waker) { self.waker = waker }

  func post(_ event: NodeEvent) {
    if case .interrupted = event { hasSignal.withLock { $0 = true } }
    events.withLock { $0.append(event) }
    waker.wake()
  }

  /// Whether the process received a signal to stop, which the main thread may not have handled yet.
  var isInterrupted: Bool { hasSignal.withLock { $0 } }

  func takeAll() -> [NodeEvent] {
    events.withLock { waiting in
      defer { waiting = [] }
      return waiting
    }
  }
}
