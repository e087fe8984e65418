import ByzNumerics
import ByzVectorStore

/// Bytes that stay valid and unchanged as long as this object lives.
final class SharedBytes {
  let bytes: UnsafeRawBufferPointer
  /// The file that has exactly these bytes; nil if there is none.
  var file: VectorFile? { owner as? VectorFile }
  /// Keeps the memory alive; nil if this object allocated it.
  private let owner: AnyObject?

  init(_ bytes: UnsafeRawBufferPointer, of owner: AnyObject) {
    self.bytes = bytes
    self.owner = owner
  }

  convenience init(_ file: VectorFile) { self.init(UnsafeRawBufferPointer(file.bytes), of: file) }

  /// The elements of `vector`, as it stores them.
  convenience init(of vector: Vector) { self.init(vector.storedBytes, of: vector.file ?? vector) }

  /// Allocates memory or a file of the `VectorStore`. `write` must fill it before anything reads it.
  init(count: Int, _ write: (UnsafeMutableRawBufferPointer) -> Void) {
    let (base, owner) = Vector.allocate(count)
    let memory = UnsafeMutableRawBufferPointer(start: base, count: count)
    write(memory)
    bytes = UnsafeRawBufferPointer(memory)
    self.owner = owner
  }

  convenience init(_ source: some Collection<UInt8>) {
    self.init(count: source.count) { $0.copyBytes(from: source) }
  }

  /// What a vector that borrows these bytes must retain.
  var keeper: AnyObject { file ?? self }

  deinit {
    if owner == nil, let base = bytes.baseAddress {
      MemoryPool.deallocate(UnsafeMutableRawPointer(mutating: base), bytes.count)
    }
  }
}
