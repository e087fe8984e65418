import ByzNumerics
import ByzRecord
import ByzSystem
import Glibc

/// Divides the processor time of a node's main thread among its tasks.
struct ProcessorMeter {
  private var charged = ProcessorTime()
  private var last = Self.seconds(of: CLOCK_THREAD_CPUTIME_ID)

  /// Adds to `part` what the calling thread has used since the last charge.
  mutating func charge(_ part: WritableKeyPath<ProcessorTime, Double>) {
    let now = Self.seconds(of: CLOCK_THREAD_CPUTIME_ID)
    charged[keyPath: part] += now - last
    last = now
  }

  /// The processor time of this process and its children so far. `work` is the time of the thread for gradients or
  /// evaluations, `records` that of the thread that measures vectors, and `links` that of the process for links. The
  /// children's other time belongs to the user's program.
  func total(work: Double, records: Double, links: Double) -> ProcessorTime {
    var total = charged
    total.work = work
    total.records += records
    total.machine += HelperThreads.processorSeconds
    total.network = max(0, Self.seconds(of: CLOCK_PROCESS_CPUTIME_ID) - total.total) + links
    total.work += max(0, Descendants.processorSeconds - links)
    return total
  }

  static func seconds(of clock: clockid_t) -> Double { Double(nanoseconds(of: clock)) * 1e-9 }
}
