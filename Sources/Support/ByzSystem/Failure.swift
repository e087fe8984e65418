/// An error with a message for the user.
public struct Failure: Error, NodeError, Hashable, CustomStringConvertible {
  public let description: String
  package let nodeStatus: Int32

  public init(description: String, nodeStatus: Int32 = ExitStatus.failed) {
    self.description = description
    self.nodeStatus = nodeStatus
  }
}
