// ByzNumerics has the vectors that hold models and updates, and the seeded random numbers of a run.
//
// `Vector` is a flat array of 32-bit floats, or of small integers in the format `Quantization`.
// `ParameterShape` describes a tensor in it. Its memory is on the heap, from `MemoryPool`, unless the process has
// a `VectorAllocator` that provides it. `SeededGenerator` makes random numbers.
//
// Invariants:
// - A vector never changes once it is shared. So threads read it without locks, and it can cache its norm and hash.
// - A vector may contain NaNs and infinities. Code that needs finite elements checks `isFinite`.
// - A generator's numbers depend only on its seed and its path, which names their use: see `RandomPurpose`.

import Glibc
import Synchronization

/// An immutable vector of 32-bit floats, such as the parameters of a model or a worker's update.
///
/// Vectors are shared by reference, so messages and aggregations use the same memory without copying it. A vector
/// either owns its memory, aligned to 64 bytes, or borrows it from an object that it retains, such as a received
/// message or a mapped file.
///
/// In a run with 8, 4 or 2 bits of precision, a vector can be *quantized*. It then stores the compressed bytes that
/// nodes send, hash and sign, and decodes them when you read its elements.
public final class Vector: @unchecked Sendable {  // Safe: the memory never changes once it is shared.
  /// The number of elements, d.
  public let count: Int

  /// The address of the first of `storedBytes`.
  let base: UnsafeRawPointer
  /// Nil if the elements are stored as floats.
  package let quantization: Quantization?
  /// The object that keeps borrowed memory alive; nil if the vector owns its memory.
  package let owner: AnyObject?
  /// The decoded copy of a quantized vector; nil until `withUnsafeBufferPointer(_:)` needs it.
  private let decodedCache = Mutex<Vector?>(nil)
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
    let (memory, owner) = Self.allocate(4 * count)
    let buffer = UnsafeMutableBufferPointer(start: memory.bindMemory(to: Float.self, capacity: count), count: count)
    if fillsWithNaNs { buffer.initialize(repeating: .nan) }
    self.count = count
    base = UnsafeRawPointer(memory)
    quantization = nil
    self.owner = owner
    try body(buffer)
  }

  /// Makes a vector in memory that `owner` keeps alive and unchanged, aligned for `Float`.
  package convenience init(borrowing base: UnsafePointer<Float>, count: Int, owner: AnyObject) {
    self.init(at: base, count: count, owner: owner)
  }

  /// Wraps existing memory without copying it.
  ///
  /// - Parameter owner: keeps the memory alive; nil to take ownership of memory from `MemoryPool`.
  package init(at base: UnsafeRawPointer, count: Int, quantization: Quantization? = nil, owner: AnyObject?) {
    self.count = count
    self.base = base
    self.quantization = quantization
    self.owner = owner
  }

  /// Makes a vector with a copy of `elements`, which may be empty or contain NaNs and infinities.
  public convenience init(_ elements: some Collection<Float>) {
    self.init(uninitialized: elements.count) { _ = $0.update(fromContentsOf: elements) }
  }

  /// Makes a vector of `count` copies of `element`.
  ///
  /// - Precondition: `count` is not negative.
  public convenience init(repeating element: Float, count: Int) {
    self.init(uninitialized: count) { $0.initialize(repeating: element) }
  }

  /// The elements as they are stored and sent. Valid as long as the vector lives.
  package var storedBytes: UnsafeRawBufferPointer {
    UnsafeRawBufferPointer(start: base, count: quantization?.byteCount(elements: count) ?? 4 * count)
  }

  deinit {
    if owner == nil { MemoryPool.deallocate(UnsafeMutableRawPointer(mutating: base), storedBytes.count) }
  }

  /// The element at `index`. To read many elements, `withUnsafeBufferPointer(_:)` is faster.
  ///
  /// - Precondition: `index` is in `0..<count`.
  public subscript(index: Int) -> Float {
    precondition(index >= 0 && index < count, "index \(index) outside a vector of \(count) elements")
    if quantization == nil { return base.load(fromByteOffset: 4 * index, as: Float.self) }
    var element = Float(0)
    decode(index..<index + 1, to: &element)
    return element
  }

  /// A new array with all d elements. Each access copies them, so prefer `withUnsafeBufferPointer(_:)` for a large
  /// vector.
  public var elements: [Float] { withUnsafeBufferPointer(Array.init) }

  /// A number that no other vector of this process has, and that changes if the vector is overwritten. A cache can
  /// recognize the vector by it without keeping it alive.
  package var identity: UInt64 {
    let new = Self.lastIdentity.add(1, ordering: .relaxed).newValue
    let (isNew, known) = identityBits.compareExchange(expected: 0, desired: new, ordering: .relaxed)
    return isNew ? new : known
  }

  /// Calls `body` with a buffer of all d elements, and returns its result.
  ///
  /// A quantized vector is decoded in the first call, and keeps that copy of 4d bytes for the rest of its life. Other
  /// vectors are not copied.
  ///
  /// - Parameter body: reads the buffer, which is valid only during the call.
  /// - Returns: the result of `body`.
  /// - Throws: any error that `body` throws.
  public func withUnsafeBufferPointer<Result>(
    _ body: (UnsafeBufferPointer<Float>) throws -> Result
  ) rethrows -> Result {
    let start = (quantization == nil ? base : retainedDecodedCopy.base).assumingMemoryBound(to: Float.self)
    return try withExtendedLifetime(self) { try body(UnsafeBufferPointer(start: start, count: count)) }
  }

  private var retainedDecodedCopy: Vector {
    decodedCache.withLock { known in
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

/// Whether new vectors start as NaNs, which reveal unwritten elements. An environment variable controls this instead of
/// the build configuration, because the tests run the release build.
private let fillsWithNaNs = getenv("BYZSGD_FILL_WITH_NANS") != nil

extension Vector: Hashable {
  /// Whether both vectors have the same length, quantization and bits. Unlike with `Float`, 0 differs from -0, and a
  /// NaN equals a NaN with the same bits.
  public static func == (left: Vector, right: Vector) -> Bool {
    if left === right { return true }
    guard left.count == right.count, left.quantization == right.quantization else { return false }
    return memcmp(left.base, right.base, left.storedBytes.count) == 0
  }

  /// Feeds all stored bytes into `hasher`, in O(d) time.
  public func hash(into hasher: inout Hasher) { hasher.combine(bytes: storedBytes) }
}

extension Vector: CustomStringConvertible {
  /// The first four elements, and the length if there are more: `[1.0, 2.0, 3.0, 4.0, ... 10 elements]`.
  public var description: String {
    let shown = (0..<min(4, count)).map { "\(self[$0])" }.joined(separator: ", ")
    return count > 4 ? "[\(shown), ... \(count) elements]" : "[\(shown)]"
  }
}
