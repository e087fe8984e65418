import CProcess
import Dispatch
import Foundation
import Synchronization

/// Handles SIGINT, SIGTERM and SIGHUP. Also ignores SIGPIPE, so that writing to a closed pipe is an error and does
/// not end the process.
package final class Interruption: @unchecked Sendable {  // Safe: dispatch sources belong to no thread.
  private let raised: Raised
  private let sources: [any DispatchSourceSignal]

  private static let signals = [SIGINT, SIGTERM, SIGHUP]

  /// A signal that arrived while its dispatch source was being registered, which happens on another thread; 0 for none.
  private static let early = Atomic<Int32>(0)

  /// Whether SIGHUP was ignored when this process started, as under `nohup`. It stays ignored then.
  ///
  /// Also replaces the default action of the other signals, which would end the process before a dispatch source runs.
  /// Evaluated once: calling `signal` again would replace the handlers of existing sources.
  private static let isHangupIgnored: Bool = {
    let previous = signal(SIGHUP, SIG_IGN)
    signal(SIGPIPE, SIG_IGN)
    // A handler must not be the first to use a static property.
    early.store(0, ordering: .releasing)
    for number in [SIGINT, SIGTERM] { signal(number) { Interruption.early.store($0, ordering: .releasing) } }
    return unsafeBitCast(previous, to: Int.self) == unsafeBitCast(SIG_IGN, to: Int.self)
  }()

  private final class Raised: Sendable {
    let flag = Atomic(false)
    let isByUser = Atomic(false)
  }

  /// Watches until `cancel` is called.
  ///
  /// - Parameters:
  ///   - ignoresHangup: whether to ignore SIGHUP, which is sent when the terminal closes.
  ///   - handle: called on any thread.
  package init(ignoresHangup: Bool = false, _ handle: @escaping @Sendable () -> Void = {}) {
    let ignoresHangup = Self.isHangupIgnored || ignoresHangup
    let raised = Raised()
    self.raised = raised
    sources = Self.signals.filter { $0 != SIGHUP || !ignoresHangup }.map { number in
      // A serial queue gets a thread also while parallel work occupies all those of the global queue.
      let source = DispatchSource.makeSignalSource(signal: number, queue: DispatchQueue(label: "signal"))
      let react: @Sendable () -> Void = {
        if number == SIGINT { raised.isByUser.store(true, ordering: .releasing) }
        raised.flag.store(true, ordering: .releasing)
        handle()
      }
      source.setEventHandler(handler: react)
      source.setRegistrationHandler {
        if Self.early.compareExchange(expected: number, desired: 0, ordering: .acquiringAndReleasing).exchanged {
          react()
        }
      }
      source.resume()
      return source
    }
  }

  package var isRaised: Bool { raised.flag.load(ordering: .acquiring) }

  /// Whether the signal was that of Ctrl-C, and not one of a terminal that closes or a host that shuts down.
  package var isByUser: Bool { raised.isByUser.load(ordering: .acquiring) }

  package func cancel() { for source in sources { source.cancel() } }
}

/// Ends the process like a crash, without saving or sending anything.
package func exitAsCrashed() -> Never { _exit(ExitStatus.crashed) }

/// Freezes this process, and returns when it continues: after `milliseconds`, or at a SIGCONT.
package func pauseProcess(forMilliseconds milliseconds: Int) throws(Failure) {
  guard byz_pause_for(Int64(milliseconds)) == 0 else { throw Failure(description: "cannot pause: \(Errno.last)") }
}
