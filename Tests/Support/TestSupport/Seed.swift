import Foundation

/// The seed of the tests that explore random cases. It is 1 unless BYZSGD_SEED has another; see `scripts/test`.
package let testSeed = ProcessInfo.processInfo.environment["BYZSGD_SEED"].flatMap { UInt64($0) } ?? 1
