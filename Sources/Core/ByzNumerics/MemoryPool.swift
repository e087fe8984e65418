import Glibc
import Synchronization

/// Recycles the memory of large vectors.
///
/// Without it, the kernel maps and clears the memory of each new vector, which takes half of a step's CPU time with
/// vectors of 40 MB. The vectors of a process have the length of its model, so a few blocks are enough.
package enum MemoryPool {
  private struct Block: @unchecked Sendable {  // Safe: no other code uses memory in the pool.
    let memory: UnsafeMutableRawPointer
    let byteCount: Int
  }

  private static let spare = Mutex<[Block]>([])
  private static let minBytes = 1 << 17
  private static let maxBlocks = 12
  private static let hugePageBytes = 1 << 21

  /// Allocates uninitialized memory, aligned to 64 bytes.
  package static func allocate(_ byteCount: Int) -> UnsafeMutableRawPointer {
    if byteCount >= minBytes {
      let block = spare.withLock { blocks in
        blocks.lastIndex { $0.byteCount == byteCount }.map { blocks.remove(at: $0) }
      }
      if let block { return block.memory }
    }
    guard byteCount >= 4 * hugePageBytes else { return .allocate(byteCount: byteCount, alignment: 64) }
    // Huge pages save page faults and address translations. A system without them ignores the advice.
    let memory = UnsafeMutableRawPointer.allocate(byteCount: byteCount, alignment: hugePageBytes)
    madvise(memory, byteCount, MADV_HUGEPAGE)
    return memory
  }

  /// Takes back memory from `allocate(_:)`. If the pool is full, its oldest block is freed.
  package static func deallocate(_ memory: UnsafeMutableRawPointer, _ byteCount: Int) {
    guard byteCount >= minBytes else { return memory.deallocate() }
    let block = Block(memory: memory, byteCount: byteCount)
    let unwanted: Block? = spare.withLock { blocks in
      blocks.append(block)
      return blocks.count > maxBlocks ? blocks.removeFirst() : nil
    }
    unwanted?.memory.deallocate()
  }

  /// Returns all memory but the last block to the system.
  package static func shrink() {
    let unwanted = spare.withLock { blocks in
      defer { blocks.removeFirst(max(blocks.count - 1, 0)) }
      return blocks.dropLast()
    }
    for block in unwanted { block.memory.deallocate() }
  }
}
