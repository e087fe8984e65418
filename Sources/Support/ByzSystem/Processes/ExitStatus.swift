/// The exit statuses of the commands.
package enum ExitStatus {
  package static let completed: Int32 = 0
  /// The run failed, or its model diverged. A node has failed for a reason that it cannot judge, such as an exception
  /// in the user's program.
  package static let failed: Int32 = 1
  /// The run stopped before its last step, because workers left.
  package static let stopped: Int32 = 3
  /// A node cannot continue this run: it has diverged, or has spent its privacy budget.
  package static let unrecoverable: Int32 = 4
  /// The model clearly fails a requirement of `evaluate`. No command that runs nodes judges a model: supervisors would
  /// restart them, and peers would see that.
  package static let requirementFailed: Int32 = 5
  /// `evaluate` cannot tell whether a requirement holds.
  package static let requirementUndecided: Int32 = 6
  /// `verify` has found a valid certificate, but also tensors that it does not cover.
  package static let partlyCertified: Int32 = 7
  /// The run has its final model, but too few servers have signed it.
  package static let uncertified: Int32 = 8
  /// Wrong usage, or a topology that cannot be run.
  package static let usage: Int32 = 64
  /// A node whose fault is `crash`.
  package static let crashed: Int32 = 70
  /// A node's host lacks something that may return, such as disk space, data, a port or a lock. This is `EX_TEMPFAIL`.
  package static let temporary: Int32 = 75
  package static let interrupted: Int32 = 130
}

/// Whether a node that has ended can continue if it is started again with the same options.
///
/// The launcher, the systemd unit and the Jobs of Kubernetes all act on this table.
package enum RestartEffect: Sendable {
  /// The node would end in the same way. No shortage of resources belongs here, since hostile peers can cause one.
  case useless
  /// The cause may be an error of the program, so attempts should be limited.
  case unknown
  /// The cause was outside of the node.
  case helpful

  private static let byStatus: [Int32: RestartEffect] = [
    ExitStatus.completed: .useless,
    ExitStatus.failed: .unknown,
    ExitStatus.stopped: .useless,
    ExitStatus.uncertified: .useless,
    ExitStatus.unrecoverable: .useless,
    ExitStatus.usage: .useless,
    ExitStatus.crashed: .useless,
    ExitStatus.temporary: .helpful,
    ExitStatus.interrupted: .helpful,
  ]

  package init(after exit: ExitReason) {
    switch exit {
    case .signalled: self = .helpful
    case .exited(let status): self = Self.byStatus[status] ?? .unknown
    }
  }

  /// The statuses with this effect in ascending order, without that of success.
  package var failureStatuses: [Int32] {
    Self.byStatus.filter { $0.value == self && $0.key != ExitStatus.completed }.keys.sorted()
  }
}

/// An error that knows whether a restart can help a node.
package protocol NodeError: Error {
  /// The exit status of a node that ends with this error.
  var nodeStatus: Int32 { get }
}

extension ExitStatus {
  /// The exit status of a node that ends with `error`.
  package static func ofNode(after error: any Error) -> Int32 { (error as? any NodeError)?.nodeStatus ?? failed }
}
