/// The frequency of each class: in a worker's examples, or in the *reference*, a robust mean over all workers.
///
/// With `Balance.adjusted`, each worker trains as if its classes had the frequencies of the reference. Workers report
/// their shares to all servers (`ReferenceTracker`), and servers answer with the reference (`ShareReports`). No step
/// waits for either message.
package struct ClassShares: Hashable, Sendable {
  /// By class. None is negative, and their sum is 1.
  package let values: [Float]
  /// By class. In a reference, whether the receiver has examples of it, and at most f_w workers do.
  package let isScarce: [Bool]

  /// The length of each class in `bytes`.
  package static let bytesPerClass = 5

  /// The shares that are proportional to `amounts`; nil unless these are two or more finite numbers with a positive
  /// sum, and none is negative.
  package init?(proportionalTo amounts: [Double], isScarce: [Bool]? = nil) {
    let total = amounts.reduce(0, +)
    guard amounts.count > 1, total > 0, total.isFinite, amounts.allSatisfy({ $0 >= 0 }) else { return nil }
    values = amounts.map { Float($0 / total) }
    self.isScarce = isScarce ?? amounts.map { _ in false }
  }

  /// For each class, its share as a little-endian float, and then a byte for `isScarce`.
  package var bytes: [UInt8] {
    zip(values, isScarce).flatMap { withUnsafeBytes(of: $0.bitPattern.littleEndian, Array.init) + [$1 ? 1 : 0] }
  }

  /// Decodes `bytes` from a peer; nil if no honest node sends them.
  package init?(_ bytes: UnsafeRawBufferPointer) {
    guard bytes.count.isMultiple(of: Self.bytesPerClass) else { return nil }
    let starts = stride(from: 0, to: bytes.count, by: Self.bytesPerClass)
    values = starts.map {
      Float(bitPattern: UInt32(littleEndian: bytes.loadUnaligned(fromByteOffset: $0, as: UInt32.self)))
    }
    let flags = starts.map { bytes[$0 + 4] }
    isScarce = flags.map { $0 == 1 }
    let total = values.reduce(0) { $0 + Double($1) }
    guard values.count > 1, values.allSatisfy({ $0 >= 0 }), abs(total - 1) < 1e-4, flags.allSatisfy({ $0 <= 1 }) else {
      return nil
    }
  }
}

extension ProtocolConfiguration {
  /// The maximum number of classes in `ClassShares`; 0 if the run adjusts no labels. The limit keeps such a message
  /// about as short as a vector.
  package var maxClasses: Int { training.balance == .adjusted ? min(max(16, dimension), 20_000) : 0 }

  /// The number of steps after which a worker repeats its report, and a server may change its reference. The repetition
  /// replaces lost messages, and serves nodes that have restarted.
  var sharesInterval: Int { min(10, training.fiftieth) }
}
