/// An error with a message for the user.
package struct Failure: Error, NodeError, Hashable, CustomStringConvertible {
  package let description: String
  package let nodeStatus: Int32

  package init(description: String, nodeStatus: Int32 = ExitStatus.failed) {
    self.description = description
    self.nodeStatus = nodeStatus
  }
}
