import ByzText
import Foundation

/// Wrong usage or an invalid topology. The exit status is 64.
package struct UsageFailure: NodeError, CustomStringConvertible {
  package let description: String
  /// A node may have another status. For example, data that are missing may only not be mounted yet.
  package let nodeStatus: Int32

  package init(description: String, nodeStatus: Int32 = ExitStatus.usage) {
    self.description = description
    self.nodeStatus = nodeStatus
  }
}

/// Throws a `UsageFailure` unless `isRight`.
package func require(_ isRight: Bool, _ problem: @autoclosure () -> String) throws {
  if !isRight { throw UsageFailure(description: problem()) }
}

/// Throws a `UsageFailure` if `value` is nil.
package func unwrap<Value>(_ value: Value?, _ problem: @autoclosure () -> String) throws -> Value {
  guard let value else { throw UsageFailure(description: problem()) }
  return value
}

/// Turns all errors of `body` into a `UsageFailure`, whose message begins with `file` if there is one.
package func checkingUsage<Value>(of file: String? = nil, _ body: () throws -> Value) throws -> Value {
  do { return try body() } catch { throw UsageFailure(description: (file.map { "\($0): " } ?? "") + error.inWords) }
}

package func note(_ text: String) { try? FileHandle.standardError.write(contentsOf: Data("\(text)\n".utf8)) }
