import Glibc
import Synchronization

/// CPU time that threads use on behalf of others, whose clocks do not include it.
package enum HelperThreads {
  private static let totalNanoseconds = Atomic<Int>(0)

  /// The sum over all helping threads of this process, in seconds.
  package static var cpuSeconds: Double { Double(totalNanoseconds.load(ordering: .relaxed)) * 1e-9 }

  /// Runs `work`, and adds its CPU time to `cpuSeconds` unless the current thread is `caller`.
  package static func work(for caller: pthread_t, _ work: () -> Void) {
    guard pthread_equal(pthread_self(), caller) == 0 else { return work() }
    let start = nanoseconds(of: CLOCK_THREAD_CPUTIME_ID)
    work()
    totalNanoseconds.wrappingAdd(nanoseconds(of: CLOCK_THREAD_CPUTIME_ID) - start, ordering: .relaxed)
  }
}

/// The time of a POSIX clock.
package func nanoseconds(of clock: clockid_t) -> Int {
  var time = timespec()
  clock_gettime(clock, &time)
  return time.tv_sec * 1_000_000_000 + time.tv_nsec
}
