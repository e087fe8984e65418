@testable import ByzTransport

extension FuzzTarget {
  /// Pieces of 4 bytes, of vectors with 6 or 11. A vector must be a first piece, and those that continued it.
  ///
  /// Each piece of an input is a header of one byte, its offset, the total and its length, and then its bytes. Offsets
  /// and totals from 128 on stand for huge ones.
  static let pieces = FuzzTarget(
    name: "pieces",
    seeds: { [[1, 0, 6, 4, 1, 2, 3, 4, 1, 4, 6, 2, 5, 6], [1, 0, 11, 4, 1, 2, 3, 4, 2, 4, 11, 4, 0]] }
  ) { input in
    var assembly = Assembly(of: [6, 11], pieceLength: 4)
    var rest = [UInt8](input)[...]
    var expected: (header: UInt8, total: Int, bytes: [UInt8])?
    while rest.count >= 4 {
      let fields = Array(rest.prefix(4))
      let piece = Array(rest.dropFirst(4).prefix(Int(fields[3] % 8)))
      rest = rest.dropFirst(4 + piece.count)
      var frame = [UInt8](repeating: fields[0], count: WireFormat.headerLength)
      for number in fields[1...2] + [0] { frame += [number] + repeatElement(number < 128 ? 0 : 255, count: 7) }
      guard let position = frame.withUnsafeBytes({ Piece([$0, $0])?.position }) else {
        throw Finding(description: "a piece has no position")
      }
      let outcome = piece.withUnsafeBytes { assembly.add($0, at: position, of: [fields[0]]) }
      if case .misplaced = outcome { continue }
      if position.offset == 0 { expected = (fields[0], position.total, []) }
      try demand(
        expected?.header == fields[0] && expected?.total == position.total && expected?.bytes.count == position.offset,
        "the piece at \(position) does not continue the vector")
      expected?.bytes += piece
      guard case .complete(let vector) = outcome else { continue }
      try demand(
        [6, 11].contains(vector.bytes.count) && Array(vector.bytes) == expected?.bytes, "the vector is not its pieces")
      expected = nil
    }
  }
}
