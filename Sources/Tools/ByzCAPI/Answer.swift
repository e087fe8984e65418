import ByzAggregation
import ByzNumerics
import ByzSchema
import ByzText
import Glibc

/// Why a call failed.
struct CallFailure: Error, CustomStringConvertible {
  let description: String

  init(_ description: String) { self.description = description }
}

/// Runs the function of a caller, and writes the text that it returns, or the reason of its failure, to `text` with a
/// zero byte at its end.
///
/// - Returns: 0, 1 after a failure, or 2 if the text needs more than `capacity` bytes.
func answer(
  in text: UnsafeMutablePointer<CChar>?, of capacity: Int, _ function: () throws -> String
) -> Int32 {
  Forks.delaying {
    let reply: String
    var status: Int32 = 0
    do { reply = try function() } catch {
      reply = "\(error)"
      status = 1
    }
    // The caller's other vectors may have other lengths.
    MemoryPool.shrink()
    guard let text, capacity > 0 else { return reply.isEmpty ? status : 2 }
    let bytes = reply.utf8CString
    let count = min(bytes.count, capacity)
    bytes.withUnsafeBufferPointer { text.update(from: $0.baseAddress!, count: count) }
    text[count - 1] = 0
    return count < bytes.count ? 2 : status
  }
}

/// The caller's string called `name`.
func string(_ text: UnsafePointer<CChar>?, _ name: String) throws(CallFailure) -> String {
  guard let text else { throw CallFailure("\(name) is null") }
  return String(cString: text)
}

extension Specification {
  /// Parses `name` or `name:parameter=number,...`.
  ///
  /// - Parameters:
  ///   - kind: what is specified, for errors, such as `rule`.
  ///   - name: an example of it, with one of its parameters.
  init(spelled text: some StringProtocol, as kind: String, example name: String, _ parameter: String) throws {
    let origin = Origin.option(kind, String(text))
    let problems = Problems()
    let tree = Tree(content: .scalar(String(text), isPlain: true), origin: origin)
    let field = Field(path: "", origin: origin, value: tree, problems: problems)
    let specification = field.required("a name, such as \(name)").specification(called: kind, example: name, parameter)
    try problems.throwIfAny()
    guard let specification else { throw origin.error("missing") }
    self = specification
  }
}

extension AggregationRules {
  /// The rule in the first line of `text` after the pre-aggregations in the others.
  static func rule(spelled text: String) throws -> any AggregationRule {
    let lines = text.split(separator: "\n", omittingEmptySubsequences: false)
    if lines[0] == FederatedAveraging.name { throw CallFailure("only a run has the weights for fedavg: use average") }
    return try rule(
      AggregationSpecification(
        rule: Specification(spelled: lines[0], as: "rule", example: "centered-clipping", "radius"),
        preAggregations: lines.dropFirst().map {
          try Specification(spelled: $0, as: "pre-aggregation", example: "clip", "norm")
        }))
  }
}

/// Lets `fork` wait for calls in progress. The child could not release the locks of other threads.
enum Forks {
  /// Whether this process is a fork of one that used the library. It has no threads besides its first, and Dispatch
  /// cannot start others.
  nonisolated(unsafe) private(set) static var isChild = false

  /// Calls hold it for reading, `fork` for writing.
  nonisolated(unsafe) private static let lock: UnsafeMutablePointer<pthread_rwlock_t> = {
    let lock = UnsafeMutablePointer<pthread_rwlock_t>.allocate(capacity: 1)
    initialize(lock)
    pthread_atfork(
      { pthread_rwlock_wrlock(Forks.lock) }, { pthread_rwlock_unlock(Forks.lock) },
      {
        // The lock belongs to a thread of the parent.
        Forks.initialize(Forks.lock)
        Forks.isChild = true
      })
    return lock
  }()

  static func delaying<Result>(_ call: () -> Result) -> Result {
    pthread_rwlock_rdlock(lock)
    defer { pthread_rwlock_unlock(lock) }
    return call()
  }

  private static func initialize(_ lock: UnsafeMutablePointer<pthread_rwlock_t>) {
    var attributes = pthread_rwlockattr_t()
    pthread_rwlockattr_init(&attributes)
    // Otherwise `fork` could wait forever while calls overlap.
    pthread_rwlockattr_setkind_np(&attributes, Int32(PTHREAD_RWLOCK_PREFER_WRITER_NONRECURSIVE_NP))
    pthread_rwlock_init(lock, &attributes)
    pthread_rwlockattr_destroy(&attributes)
  }
}
