import ByzCrypto
import CSodium

/// The authenticated encryption of CURVE (ZeroMQ RFC 26).
enum CurveBox {
  static let overhead = Int(crypto_box_MACBYTES)

  /// The shared secret of the owners of both keys.
  static func shared(_ publicKey: [UInt8], _ secretKey: SecretKey) -> [UInt8] {
    var shared = [UInt8](repeating: 0, count: Int(crypto_box_BEFORENMBYTES))
    // Fails for some invalid keys. The peer's boxes are then rejected.
    _ = crypto_box_beforenm(&shared, publicKey, secretKey.linkSecret)
    return shared
  }

  /// - Parameter nonce: 24 bytes.
  static func seal(_ text: [UInt8], nonce: [UInt8], with shared: [UInt8]) -> [UInt8] {
    var box = [UInt8](repeating: 0, count: text.count + overhead)
    _ = crypto_box_easy_afternm(&box, text, UInt64(text.count), nonce, shared)
    return box
  }

  /// Nil if the box was sealed with another secret or nonce.
  static func open(_ box: some Collection<UInt8>, nonce: [UInt8], with shared: [UInt8]) -> [UInt8]? {
    guard box.count >= overhead else { return nil }
    var text = [UInt8](repeating: 0, count: box.count - overhead)
    let opened = crypto_box_open_easy_afternm(&text, Array(box), UInt64(box.count), nonce, shared) == 0
    return opened ? text : nil
  }
}

/// The byte order of ZMTP.
func bigEndian(_ number: some FixedWidthInteger) -> [UInt8] { withUnsafeBytes(of: number.bigEndian) { Array($0) } }
