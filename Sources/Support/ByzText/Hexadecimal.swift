private let digits = Array("0123456789abcdef".utf8)

extension String {
  /// A hash as people type or paste it, without spaces and in lower case.
  package var typedHash: String { filter { !$0.isWhitespace }.lowercased() }
}

extension [UInt8] {
  /// Nil unless `text` has two hexadecimal digits for each byte.
  package init?(hexadecimal text: some StringProtocol) {
    let values = text.utf8.compactMap { Character(UnicodeScalar($0)).hexDigitValue }
    guard values.count == text.utf8.count, values.count.isMultiple(of: 2) else { return nil }
    self = stride(from: 0, to: values.count, by: 2).map { UInt8(values[$0] << 4 | values[$0 + 1]) }
  }

  /// Two lowercase hexadecimal digits for each byte.
  package var hexadecimal: String {
    String(unsafeUninitializedCapacity: 2 * count) { text in
      for (index, byte) in enumerated() {
        text[2 * index] = digits[Int(byte >> 4)]
        text[2 * index + 1] = digits[Int(byte & 15)]
      }
      return 2 * count
    }
  }
}
