import Glibc
import Synchronization

/// An immutable vector of 32-bit floats, shared by reference.
///
/// Its memory is its own, aligned to 64 bytes, or borrowed from an owner that it retains, such as a received message.
/// So retained steps, outgoing messages and aggregations use one vector without copies.
///
/// A quantized vector keeps the bytes in which it travels. These are what nodes hash, sign, keep and forward. In a
/// process with a `VectorStore`, a large vector is a file.
public final class Vector: @unchecked Sendable {  // Safe: the memory never changes once it is shared.
  /// The number of elements, d.
  public let count: Int

  let base: UnsafeRawPointer
  /// Nil if the elements are stored as floats.
  package let quantization: Quantization?
  /// Nil if the vector owns its memory.
  private let owner: AnyObject?
  /// For code that needs all elements of a quantized vector at once.
  private let decoding = Mutex<Vector?>(nil)
  /// 1 if all elements are finite, 2 if not, 0 if not computed yet.
  let finiteness = Atomic<UInt8>(0)
  /// The bits of the norm; `unknownNorm` if not computed yet.
  let normBits = Atomic<UInt64>(unknownNorm)
  /// The bits of a NaN that no sum of squares produces.
  static let unknownNorm = UInt64.max
  /// The cryptographic hash of `storedBytes`; nil if not computed yet.
  package let knownHash = Mutex<SIMD4<UInt64>?>(nil)
  /// 0 until `identity` is needed.
  private let identityBits = Atomic<UInt64>(0)
  private static let lastIdentity = Atomic<UInt64>(0)

  /// Makes a vector of `count` elements. `body` must write all of them, and read none before.
  ///
  /// Clearing the memory would take as long as a copy. Under `scripts/test` it contains NaNs, which reveal
  /// elements that were not written.
  package init(uninitialized count: Int, writing body: (UnsafeMutableBufferPointer<Float>) throws -> Void) rethrows {
    let file = VectorStore.current?.makeFile(byteCount: 4 * count)
    let lease = file != nil ? nil : SlotFile.shared.withLock { $0?.count == count ? $0?.allocate() : nil }
    let memory = file?.bytes.baseAddress ?? lease?.base ?? MemoryPool.allocate(4 * count)
    let buffer = UnsafeMutableBufferPointer(start: memory.bindMemory(to: Float.self, capacity: count), count: count)
    if fillsWithNaNs { buffer.initialize(repeating: .nan) }
    self.count = count
    base = UnsafeRawPointer(memory)
    quantization = nil
    owner = file as AnyObject? ?? lease
    try body(buffer)
  }

  /// Makes a vector in memory that `owner` keeps alive and unchanged, aligned for `Float`.
  package convenience init(borrowing base: UnsafePointer<Float>, count: Int, owner: AnyObject) {
    self.init(at: base, count: count, owner: owner)
  }

  /// - Parameter owner: keeps the memory alive; nil to take over memory of the `MemoryPool`.
  package init(at base: UnsafeRawPointer, count: Int, quantization: Quantization? = nil, owner: AnyObject?) {
    self.count = count
    self.base = base
    self.quantization = quantization
    self.owner = owner
  }

  public convenience init(_ elements: some Collection<Float>) {
    self.init(uninitialized: elements.count) { _ = $0.update(fromContentsOf: elements) }
  }

  public convenience init(repeating element: Float, count: Int) {
    self.init(uninitialized: count) { $0.initialize(repeating: element) }
  }

  /// The vector's slot in a `SlotFile`; nil if it has none.
  var lease: SlotFile.Lease? { owner as? SlotFile.Lease }

  /// The elements as they are stored and sent. Valid as long as the vector lives.
  package var storedBytes: UnsafeRawBufferPointer {
    UnsafeRawBufferPointer(start: base, count: quantization?.byteCount(elements: count) ?? 4 * count)
  }

  /// The file that has exactly `storedBytes`; nil if there is none.
  package var file: VectorFile? { (owner as? VectorFile).flatMap { $0.bytes.count == storedBytes.count ? $0 : nil } }

  deinit {
    if owner == nil { MemoryPool.deallocate(UnsafeMutableRawPointer(mutating: base), storedBytes.count) }
  }

  public subscript(index: Int) -> Float {
    precondition(index >= 0 && index < count, "index \(index) outside a vector of \(count) elements")
    if quantization == nil { return base.load(fromByteOffset: 4 * index, as: Float.self) }
    var element = Float(0)
    decode(index..<index + 1, to: &element)
    return element
  }

  /// A copy, for tests and small vectors.
  public var elements: [Float] { withUnsafeBufferPointer(Array.init) }

  /// A number that no other vector of this process has, and that changes if the vector is overwritten. A cache can
  /// recognize the vector by it without keeping it alive.
  package var identity: UInt64 {
    let new = Self.lastIdentity.add(1, ordering: .relaxed).newValue
    let (isNew, known) = identityBits.compareExchange(expected: 0, desired: new, ordering: .relaxed)
    return isNew ? new : known
  }

  /// Gives `body` access to the elements. A quantized vector keeps a decoded copy from then on, which
  /// `withElements(of:in:_:)` and `decoded` avoid.
  public func withUnsafeBufferPointer<Result>(
    _ body: (UnsafeBufferPointer<Float>) throws -> Result
  ) rethrows -> Result {
    let start = (quantization == nil ? base : keptDecoding.base).assumingMemoryBound(to: Float.self)
    return try withExtendedLifetime(self) { try body(UnsafeBufferPointer(start: start, count: count)) }
  }

  private var keptDecoding: Vector {
    decoding.withLock { known in
      let vector = known ?? decoded
      known = vector
      return vector
    }
  }

  /// Lets `body` change the elements of `vectors`, which are not quantized. No other code may refer to them.
  package static func overwrite(_ vectors: [Vector], _ body: ([UnsafeMutablePointer<Float>]) -> Void) {
    for vector in vectors {
      precondition(vector.quantization == nil, "a quantized vector cannot be overwritten")
      vector.finiteness.store(0, ordering: .relaxed)
      vector.identityBits.store(0, ordering: .relaxed)
      vector.normBits.store(unknownNorm, ordering: .relaxed)
      vector.knownHash.withLock { $0 = nil }
    }
    withExtendedLifetime(vectors) {
      body(vectors.map { UnsafeMutableRawPointer(mutating: $0.base).assumingMemoryBound(to: Float.self) })
    }
  }
}

/// A variable and not an assertion, because the tests run the release build.
private let fillsWithNaNs = getenv("BYZSGD_FILL_WITH_NANS") != nil

extension Vector: Hashable {
  /// Compares formats and bits: 0 and -0 differ, equal NaNs do not.
  public static func == (left: Vector, right: Vector) -> Bool {
    if left === right { return true }
    guard left.count == right.count, left.quantization == right.quantization else { return false }
    return memcmp(left.base, right.base, left.storedBytes.count) == 0
  }

  public func hash(into hasher: inout Hasher) { hasher.combine(bytes: storedBytes) }
}

extension Vector: CustomStringConvertible {
  public var description: String {
    let shown = (0..<min(4, count)).map { "\(self[$0])" }.joined(separator: ", ")
    return count > 4 ? "[\(shown), ... \(count) elements]" : "[\(shown)]"
  }
}
