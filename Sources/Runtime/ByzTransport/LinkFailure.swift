import CZeroMQ

/// Why links could not be opened, or were lost.
package struct LinkFailure: Error, CustomStringConvertible {
  package let description: String
}

extension LinkFailure {
  /// The error of the last call of libzmq or the system, which failed to do `action`.
  init(cannot action: String) {
    let code = zmq_errno()
    description = "cannot \(action): \(String(cString: zmq_strerror(code)))"
  }
}
