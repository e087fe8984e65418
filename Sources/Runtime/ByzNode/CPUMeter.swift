import ByzNumerics
import ByzRunStore
import ByzSystem
import Glibc

/// Divides the CPU time of a node's main thread among its tasks.
struct CPUMeter {
  private var charged = CPUTime()
  private var last = Self.seconds(of: CLOCK_THREAD_CPUTIME_ID)
  private var chargedAt = Self.seconds(of: CLOCK_MONOTONIC)

  /// In less time than this, a thread has hardly slept or been preempted.
  private static let shortSeconds = 1e-4

  /// Adds to `part` what the calling thread has used since the last charge.
  ///
  /// This runs twice for each message, and the thread's clock needs a system call. So a short time counts as CPU time.
  mutating func charge(_ part: WritableKeyPath<CPUTime, Double>) {
    let elapsed = Self.seconds(of: CLOCK_MONOTONIC) - chargedAt
    chargedAt += elapsed
    let now = elapsed < Self.shortSeconds ? last + elapsed : max(last, Self.seconds(of: CLOCK_THREAD_CPUTIME_ID))
    charged[keyPath: part] += now - last
    last = now
  }

  /// The CPU time of this process and its children so far. `work` is the time of the thread for gradients or
  /// evaluations, `records` that of the thread that measures vectors, and `links` that of the process for links. The
  /// children's other time belongs to the user's program.
  func total(work: Double, records: Double, links: Double) -> CPUTime {
    var total = charged
    total.work = work
    total.records += records
    total.machine += HelperThreads.cpuSeconds
    total.network = max(0, Self.seconds(of: CLOCK_PROCESS_CPUTIME_ID) - total.total) + links
    total.work += max(0, Descendants.cpuSeconds - links)
    return total
  }

  static func seconds(of clock: clockid_t) -> Double { Double(nanoseconds(of: clock)) * 1e-9 }
}
