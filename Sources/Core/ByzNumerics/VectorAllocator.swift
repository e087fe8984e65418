import Synchronization

/// Provides memory for the vectors that a process does not keep on its heap.
package protocol VectorAllocator: AnyObject, Sendable {
  /// Uninitialized memory, aligned to 64 bytes, and the object that keeps it alive; nil to use the heap.
  func allocate(_ byteCount: Int) -> (base: UnsafeMutableRawPointer, owner: AnyObject)?

  /// `vector`, or a copy of it in memory that is less scarce.
  func spilled(_ vector: Vector) -> Vector
}

extension Vector {
  /// The allocator of this process; nil if all its vectors are on the heap.
  package static let allocator = Mutex<(any VectorAllocator)?>(nil)

  /// Uninitialized memory for a vector. Without an owner, it is from `MemoryPool`.
  package static func allocate(_ byteCount: Int) -> (base: UnsafeMutableRawPointer, owner: AnyObject?) {
    let memory = allocator.withLock { $0 }?.allocate(byteCount)
    return (memory?.base ?? MemoryPool.allocate(byteCount), memory?.owner)
  }

  /// The same elements, for a node that keeps them for several steps. An allocator may move them to a disk.
  package var spilled: Vector { Self.allocator.withLock { $0 }?.spilled(self) ?? self }
}
