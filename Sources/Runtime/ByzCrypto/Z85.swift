import CZeroMQ

/// ZeroMQ's encoding of bytes as text (RFC 32): five characters for four bytes.
enum Z85 {
  /// - Precondition: the number of bytes is a multiple of four.
  static func encode(_ bytes: [UInt8]) -> String {
    var text = [UInt8](repeating: 0, count: bytes.count / 4 * 5 + 1)
    zmq_z85_encode(&text, bytes, bytes.count)
    return String(decoding: text.dropLast(), as: UTF8.self)
  }

  /// Nil if `text` does not begin with `prefix`, or the rest is invalid.
  static func decode(_ text: String, after prefix: String = "") -> [UInt8]? {
    let digits = String(text.dropFirst(prefix.count))
    guard text.hasPrefix(prefix), !digits.utf8.contains(0), digits.utf8.count.isMultiple(of: 5) else { return nil }
    var bytes = [UInt8](repeating: 0, count: digits.utf8.count / 5 * 4)
    return zmq_z85_decode(&bytes, digits) == nil ? nil : bytes
  }
}
