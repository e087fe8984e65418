import Foundation
import Testing

extension Trait where Self == ConditionTrait {
  /// Skips a suite of the tiers `commands`, `simulator` and `viewers`, unless BYZSGD_TESTS is `all`. Their scripts set
  /// that, and install what the tests need.
  package static var slow: Self {
    .enabled(if: ProcessInfo.processInfo.environment["BYZSGD_TESTS"] == "all", "it is slow; see scripts/test --help")
  }
}
