import ByzNumerics
import ByzProtocol
import Testing

@Suite struct HashTests {
  /// Results of `b2sum -l 256` for bytes that are their index modulo 251.
  @Test(arguments: [
    (0, "0e5751c026e543b2e8ab2eb06099daa1d1e5df47778f7787faab45cdf12fe3a8"),
    (4, "e1eae5a8adae652ec9af9677346a9d60eced61e3a0a69bfacf518db31f86e36b"),
    (128, "c3582f71ebb2be66fa5dd750f80baae97554f3b015663c8be377cfcb2488c1d1"),
    (132, "89b7d0203387e0332622ca84a879bddbcff155a213997560fc05428e79e06891"),
    (100_000, "916cfaa800ee55811e82095babeb88ea29c9ef8a36e8d7e20c7b772c344c9e1c"),
  ])
  func isBLAKE2b(length: Int, expected: String) {
    let bytes = (0..<length).map { UInt8($0 % 251) }
    let elements = bytes.withUnsafeBytes { $0.bindMemory(to: UInt32.self).map { Float(bitPattern: $0) } }
    let hash = Vector(elements).hash.bytes.map { String($0 >> 4, radix: 16) + String($0 & 15, radix: 16) }.joined()
    #expect(hash == expected)
  }
}
