/// Joins the pieces of one link into vectors. It holds one unfinished vector at most, whatever arrives.
struct Assembly {
  enum Outcome {
    case incomplete
    case complete(SharedBytes)
    /// The piece is dropped: it has a wrong size, or does not continue the unfinished vector.
    case misplaced
  }

  private struct Unfinished {
    var header: [UInt8]
    let memory: SharedBytes
    var filled = 0
  }

  private let totals: [Int]
  private let pieceLength: Int
  private var unfinished: Unfinished?
  /// When an unfinished vector last made way for one of another size.
  private var replacedAt: ContinuousClock.Instant?

  /// - Parameter totals: the sizes that a vector can have, in bytes.
  init(of totals: [Int], pieceLength: Int = Pieces.length) {
    self.totals = totals
    self.pieceLength = pieceLength
  }

  /// Adds a piece of the vector with `header`. A first piece discards the unfinished vector.
  ///
  /// Other pieces never do, because those of a broken connection can arrive between those of the next.
  mutating func add(
    _ piece: UnsafeRawBufferPointer, at position: Pieces.Position, of header: [UInt8],
    now: ContinuousClock.Instant = .now
  ) -> Outcome {
    let offset = position.offset
    let total = position.total
    guard totals.contains(total), offset < total, piece.count == min(pieceLength, total - offset) else {
      return .misplaced
    }
    if offset == 0 {
      // A peer that begins again and again must not cause an allocation with each piece.
      let reused = unfinished.map(\.memory).flatMap { $0.bytes.count == total ? $0 : nil }
      if unfinished != nil, reused == nil {
        guard replacedAt.map({ now - $0 >= .seconds(1) }) ?? true else { return .misplaced }
        replacedAt = now
      }
      unfinished = nil
      unfinished = Unfinished(header: header, memory: reused ?? SharedBytes(count: total) { _ in })
    }
    guard let vector = unfinished, vector.header == header, vector.memory.bytes.count == total, vector.filled == offset
    else { return .misplaced }
    let rest = UnsafeRawBufferPointer(rebasing: vector.memory.bytes[offset...])
    UnsafeMutableRawBufferPointer(mutating: rest).copyMemory(from: piece)
    unfinished?.filled += piece.count
    guard offset + piece.count == total else { return .incomplete }
    unfinished = nil
    return .complete(vector.memory)
  }
}
