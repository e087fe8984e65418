import ByzNumerics

/// Bytes that stay valid and unchanged as long as this object lives.
final class SharedBytes {
  let bytes: UnsafeRawBufferPointer
  /// The file that has exactly these bytes; nil if there is none.
  let file: VectorFile?
  /// Keeps the memory alive; nil if this object allocated it.
  private let owner: AnyObject?

  init(_ bytes: UnsafeRawBufferPointer, of owner: AnyObject, file: VectorFile? = nil) {
    self.bytes = bytes
    self.owner = owner
    self.file = file
  }

  convenience init(_ file: VectorFile) { self.init(UnsafeRawBufferPointer(file.bytes), of: file, file: file) }

  /// The elements of `vector`, as it stores them.
  convenience init(of vector: Vector) { self.init(vector.storedBytes, of: vector, file: vector.file) }

  /// Allocates memory or a file of the `VectorStore`. `write` must fill it before anything reads it.
  init(count: Int, _ write: (UnsafeMutableRawBufferPointer) -> Void) {
    file = VectorStore.current?.makeFile(byteCount: count)
    let memory = file?.bytes ?? UnsafeMutableRawBufferPointer(start: MemoryPool.allocate(count), count: count)
    write(memory)
    bytes = UnsafeRawBufferPointer(memory)
    owner = file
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
