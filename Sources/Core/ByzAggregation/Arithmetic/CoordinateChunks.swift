import ByzNumerics
import Dispatch
import Glibc

/// Computes several Euclidean norms or distances in one pass over `vectors`, which are equally long.
///
/// - Parameter measure: gets the same chunk of each vector, decoded and in the CPU cache, and returns its norms.
/// - Returns: the norms for the whole vectors.
package func norms(over vectors: [Vector], _ measure: ([Vector]) -> [Double]) -> [Double] {
  let count = commonLength(of: vectors)
  let byChunk = stride(from: 0, to: max(count, 1), by: CoordinateChunks.length).map { start in
    measure(vectors.map { $0.part(start..<min(count, start + CoordinateChunks.length)).decoded })
  }
  return byChunk[0].indices.map { index in byChunk.reduce(0) { $0 + $1[index] * $1[index] }.squareRoot() }
}

/// Divides the coordinates of long vectors into chunks for several threads.
enum CoordinateChunks {
  /// The number of coordinates in a chunk. These 64 KiB fit into the CPU cache, and are enough work for a thread.
  static let length = 16_384

  /// The number of chunks in a vector of `length` elements.
  static func count(of length: Int) -> Int { (length + Self.length - 1) / Self.length }

  /// Calls `body` with the index and the coordinates of every chunk, on up to `threads` threads.
  ///
  /// The chunks depend on `length` alone. So sums over chunks, added up in order, have the same bits for any number of
  /// threads.
  static func forEach(of length: Int, threads: Int, _ body: @Sendable (Int, Range<Int>) -> Void) {
    let count = count(of: length)
    @Sendable func work(_ chunk: Int) { body(chunk, chunk * Self.length..<min(length, (chunk + 1) * Self.length)) }
    let workers = min(threads, count)
    guard workers > 1 else { return (0..<count).forEach(work) }
    let caller = pthread_self()
    DispatchQueue.concurrentPerform(iterations: workers) { worker in
      HelperThreads.work(for: caller) { for chunk in stride(from: worker, to: count, by: workers) { work(chunk) } }
    }
  }

  /// Adds up `count` numbers that `body` computes for each chunk, in the order of the chunks.
  ///
  /// `body` gets a pointer to the chunk's first element in each input, the chunk's length, and `count` zeros to
  /// overwrite. Needs 8 * `count` bytes of memory for each chunk.
  static func sums(
    over inputs: [Vector], count: Int, threads: Int,
    _ body: @Sendable ([UnsafePointer<Float>?], Int, UnsafeMutablePointer<Double>) -> Void
  ) -> [Double] {
    let length = commonLength(of: inputs)
    let chunks = Self.count(of: length)
    var values = Array(repeating: 0.0, count: chunks * count)
    values.withUnsafeMutableBufferPointer { values in
      // Chunks write to disjoint memory.
      nonisolated(unsafe) let base = values.baseAddress
      forEach(of: length, threads: threads) { chunk, range in
        guard let base else { return }
        withElements(of: inputs, in: range) { body($0, range.count, base + chunk * count) }
      }
    }
    var sums = Array(repeating: 0.0, count: count)
    for chunk in 0..<chunks {
      for index in 0..<count { sums[index] += values[chunk * count + index] }
    }
    return sums
  }
}
