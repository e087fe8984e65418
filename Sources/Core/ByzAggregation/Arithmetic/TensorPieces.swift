/// Divides the coordinates of vectors into pieces that lie within one tensor, for several threads.
struct TensorPieces: Sendable {
  struct Piece {
    /// The piece's index among all pieces, and that of its tensor.
    let index, tensor: Int
    let range: Range<Int>
  }

  /// The maximum number of coordinates in a piece. That much of a few dozen vectors fits into the CPU cache. It divides
  /// `CoordinateChunks.length`.
  private static let maxLength = 4096

  let threads: Int
  private let length, tensorCount: Int
  /// For each of the `CoordinateChunks`, its pieces.
  private var piecesByChunk: [[Piece]]
  private var count = 0

  /// - Parameter tensorSizes: the number of elements of each tensor. Any further coordinates are one more tensor, and
  ///   tensors beyond `length` are empty.
  init(length: Int, tensorSizes: [Int], threads: Int) {
    self.threads = threads
    self.length = length
    tensorCount = tensorSizes.count + 1
    piecesByChunk = Array(repeating: [], count: CoordinateChunks.count(of: length))
    var start = 0
    for (tensor, size) in (tensorSizes + [length]).enumerated() {
      let end = start + min(size, length - start)
      while start < end {
        let next = min(end, (start / Self.maxLength + 1) * Self.maxLength)
        piecesByChunk[start / CoordinateChunks.length].append(Piece(index: count, tensor: tensor, range: start..<next))
        count += 1
        start = next
      }
    }
  }

  /// Calls `body` for each piece, on up to `threads` threads.
  func forEach(_ body: @Sendable (Piece) -> Void) {
    CoordinateChunks.forEach(of: length, threads: threads) { chunk, _ in piecesByChunk[chunk].forEach(body) }
  }

  /// For each tensor, the sums of `count` numbers that `body` writes for each of its pieces, in the order of these.
  func sumsByTensor(count: Int, _ body: @Sendable (Range<Int>, UnsafeMutablePointer<Double>) -> Void) -> [[Double]] {
    var values = Array(repeating: 0.0, count: self.count * count)
    values.withUnsafeMutableBufferPointer { values in
      // Pieces write to disjoint memory.
      nonisolated(unsafe) let base = values.baseAddress
      forEach { piece in
        if let base { body(piece.range, base + piece.index * count) }
      }
    }
    var sums = Array(repeating: Array(repeating: 0.0, count: count), count: tensorCount)
    for piece in piecesByChunk.joined() {
      for index in 0..<count { sums[piece.tensor][index] += values[piece.index * count + index] }
    }
    return sums
  }
}
