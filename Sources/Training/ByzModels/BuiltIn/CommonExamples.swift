import Synchronization

/// Training examples that the workers of one process share, so that each directory is read once.
package final class CommonExamples: Sendable {
  typealias Examples = (dataset: Dataset, shares: [[Int]])

  private let loaded = Mutex<[String: Examples]>([:])
  /// Tells this simulation from all others, so that a private program finds its accounts again after a restart.
  package let session = String(UInt64.random(in: 0...UInt64.max))

  /// An empty cache.
  package init() {}

  /// The examples in the directory `path`. `read` loads them at the first call.
  func examples(in path: String, reading read: () throws -> Examples) throws -> Examples {
    try loaded.withLock { loaded in
      if let examples = loaded[path] { return examples }
      let examples = try read()
      loaded[path] = examples
      return examples
    }
  }
}
