import ByzNumerics
import Dispatch
import Glibc
import Synchronization

/// Does the work of a node's records in order, and the heavy parts on another thread, so that the node can serve its
/// peers meanwhile.
///
/// Only one thread may call its methods. That thread may use what the work changes only after `wait()`.
package final class RecordQueue: Sendable {
  private let queue: DispatchQueue?
  private let pendingCount = Atomic(0)
  private let cpuNanoseconds = Atomic(0)

  /// - Parameter usesThread: if false, all work is done at once, as a simulation needs it.
  package init(usesThread: Bool) { queue = usesThread ? DispatchQueue(label: "records") : nil }

  /// The CPU time of the work on the other thread, in seconds.
  package var cpuSeconds: Double { Double(cpuNanoseconds.load(ordering: .relaxed)) * 1e-9 }

  /// Does `work` after all earlier work. Light work is done at once if nothing is pending, which is cheaper than to
  /// wake a thread.
  package func perform(isHeavy: Bool = false, _ work: @escaping () -> Void) {
    guard let queue, isHeavy || pendingCount.load(ordering: .acquiring) > 0 else { return work() }
    pendingCount.add(1, ordering: .relaxed)
    // Safe: no two pieces of work run at the same time.
    nonisolated(unsafe) let work = work
    queue.async { [self] in
      let start = nanoseconds(of: CLOCK_THREAD_CPUTIME_ID)
      work()
      cpuNanoseconds.add(nanoseconds(of: CLOCK_THREAD_CPUTIME_ID) - start, ordering: .relaxed)
      pendingCount.subtract(1, ordering: .releasing)
    }
  }

  /// Returns when all work is done.
  package func wait() { queue?.sync {} }
}
