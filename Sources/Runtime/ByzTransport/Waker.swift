import ByzSystem
import Glibc

/// Ends a node's wait for the network from any thread.
package final class Waker: Sendable {
  private let pipe: (readEnd: OwnedDescriptor, writeEnd: OwnedDescriptor)
  var readEnd: Int32 { pipe.readEnd.rawValue }

  init() throws {
    do { pipe = try OwnedDescriptor.pipe() } catch { throw LinkFailure(description: "cannot create a pipe: \(error)") }
    for end in [pipe.readEnd, pipe.writeEnd] { end.makeNonblocking() }
  }

  /// Never blocks, since a full pipe already wakes the reader.
  package func wake() { try? pipe.writeEnd.write(contentsOf: [1]) }

  func drain() { while pipe.readEnd.readAvailable(upTo: 64)?.count ?? 0 >= 64 {} }
}
