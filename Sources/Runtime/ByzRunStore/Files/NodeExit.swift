import ByzSystem
import Glibc

/// How a node's process ended, according to the process that watches it.
package enum NodeExit: Hashable {
  case ended(ExitReason)
  /// It has ended, and will be restarted.
  case returning(ExitReason)
  /// It was asked to stop: the run was over, or the user interrupted it.
  case stopped
  /// It was given up, since others had completed the run long before.
  case late
  /// The user restarted it by hand, and it runs.
  case restarted
  /// It ended after the user had restarted it, and its status is unknown.
  case unseen
  /// Unknown, for this reason.
  case unknown(String)
}

extension NodeExit {
  package var isReturning: Bool { if case .returning = self { true } else { false } }

  /// Whether the process has ended itself with a signal.
  package var isAbort: Bool {
    [SIGABRT, SIGILL, SIGTRAP, SIGSEGV, SIGBUS].contains {
      [.ended(.signalled($0)), .returning(.signalled($0))].contains(self)
    }
  }

  package var isFinal: Bool { !isReturning && self != .restarted }
}

extension NodeExit: CustomStringConvertible {
  package var description: String {
    switch self {
    case .ended(let reason): reason.description
    case .returning(let reason): "\(reason), and is started again"
    case .stopped: "was stopped"
    case .late: "counts as lost: others had completed the run long before"
    case .restarted: "was started again"
    case .unseen: "ended after it had been started again"
    case .unknown(let reason): "is lost: \(reason)"
    }
  }
}

/// The text of the file `exit-status` in a node's directory, such as `exit 0`, `signal 9` or `stopped`.
extension NodeExit {
  package static let maxBytes = 32

  /// Nil for `unknown`, which is not written.
  package var text: String? {
    switch self {
    case .ended(.exited(let status)): "exit \(status)\n"
    case .ended(.signalled(let number)): "signal \(number)\n"
    case .returning(.exited(let status)): "retries \(status)\n"
    case .returning(.signalled(let number)): "returns \(number)\n"
    case .stopped: "stopped\n"
    case .late: "late\n"
    case .restarted: "again\n"
    case .unseen: "unseen\n"
    case .unknown: nil
    }
  }

  package init?(_ text: String) {
    let number = text.dropLast().split(separator: " ").last.flatMap { Int32($0) } ?? 0
    let exits: [NodeExit] = [
      .ended(.exited(number)), .ended(.signalled(number)), .returning(.exited(number)), .returning(.signalled(number)),
      .stopped, .late, .restarted, .unseen,
    ]
    guard 0...255 ~= number, let nodeExit = exits.first(where: { $0.text == text }) else { return nil }
    self = nodeExit
  }
}
