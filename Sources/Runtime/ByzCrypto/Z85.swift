/// ZeroMQ's encoding of bytes as text (RFC 32): five characters for four bytes.
enum Z85 {
  private static let digits = Array(
    "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ.-:+=^!/*?&<>()[]{}@%$#".utf8)

  private static let values = Dictionary(uniqueKeysWithValues: digits.enumerated().map { ($1, UInt64($0)) })

  private static let powers: [UInt64] = [52_200_625, 614_125, 7_225, 85, 1]

  /// - Precondition: the number of bytes is a multiple of four.
  static func encode(_ bytes: [UInt8]) -> String {
    var text: [UInt8] = []
    for start in stride(from: 0, to: bytes.count, by: 4) {
      let value = bytes[start..<start + 4].reduce(0) { $0 << 8 | UInt64($1) }
      text += powers.map { digits[Int(value / $0 % 85)] }
    }
    return String(decoding: text, as: UTF8.self)
  }

  /// Nil if `text` does not begin with `prefix`, or the rest is invalid.
  static func decode(_ text: String, after prefix: String = "") -> [UInt8]? {
    let characters = Array(text.dropFirst(prefix.count).utf8)
    guard text.hasPrefix(prefix), characters.count.isMultiple(of: 5) else { return nil }
    var bytes: [UInt8] = []
    for start in stride(from: 0, to: characters.count, by: 5) {
      var value: UInt64 = 0
      for character in characters[start..<start + 5] {
        guard let digit = values[character] else { return nil }
        value = value * 85 + digit
      }
      guard let group = UInt32(exactly: value) else { return nil }
      bytes += (0..<4).map { UInt8(truncatingIfNeeded: group >> (24 - 8 * $0)) }
    }
    return bytes
  }
}
