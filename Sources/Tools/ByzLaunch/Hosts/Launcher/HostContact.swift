import ByzSystem
import Foundation

/// A launcher's connection to a host, and what the user has been told about it.
final class HostContact {
  let host: RemoteHost
  /// The last connection; nil before the first.
  var connection: HostConnection?
  /// Why the last connection has ended; nil while it is open.
  var failure: String?
  /// When the launcher was last up to date, in seconds since 1970, a clock that also runs while this host is suspended.
  var seenAt = Date().timeIntervalSince1970
  private var isMissing = false
  /// Only the first reason of an outage is shown, and the first that the host itself gives.
  private var hasShownFailure = false
  private var hasShownRefusal = false
  private var hasShownRestart = false

  init(_ host: RemoteHost) { self.host = host }

  /// Reads and writes without waiting. Returns what has happened.
  func work() -> [LaunchMachine.Event] {
    guard let connection, connection.state == .open else { return [] }
    var events: [LaunchMachine.Event] = []
    if connection.work() { events.append(.active(hasAnswered: connection.hasAnswered, status: connection.status)) }
    switch connection.state {
    case .open: break
    case .lost(let reason):
      failure = reason
      events.append(.lost)
    case .refused(let reason):
      failure = "it reported: \(reason)"
      events.append(.refused)
    case .failed(let reason):
      failure = reason
      events.append(.violated)
    }
    return events
  }

  /// Records outages. Returns messages about what has changed since the last call.
  func news(_ view: HostView, in machine: LaunchMachine, log: inout OutageLog, at now: Int) -> [String] {
    var messages: [String] = []
    let name = host.name
    let hasRestarted = view.status?.hasRestarted == true
    if hasRestarted && !hasShownRestart { messages.append("the nodes on \(name) had died, and are started again") }
    hasShownRestart = hasRestarted
    if view.isUnreachable(at: now) != isMissing {
      isMissing.toggle()
      if isMissing {
        log.begin(of: name, at: seenAt)
        if view.mayRun && machine.desired.goal == .running {
          messages.append("\(name) is unreachable; its nodes may continue, and this command tries to reconnect")
        }
      } else {
        let seconds = log.end(of: name, hasRestarted: hasRestarted, now: Date().timeIntervalSince1970)
        hasShownFailure = false
        hasShownRefusal = false
        if failure == nil { messages.append("\(name) is back after \(Int(seconds.rounded())) s") }
      }
    }
    if case .refused = connection?.state, !hasShownRefusal {
      hasShownFailure = false
      hasShownRefusal = true
    }
    if let failure, !hasShownFailure, !view.hasEnded, machine.concerns(view) {
      hasShownFailure = true
      messages.append("\(machine.isLost(view, at: now) ? "lost the host " : "")\(name): \(failure)")
    }
    return messages
  }
}
