import ByzNumerics
import CZeroMQ
import TestSupport
import Testing

@testable import ByzCrypto

@Suite struct KeyTests {
  private func text(_ characters: [CChar]) -> String {
    String(decoding: characters.prefix { $0 != 0 }.map { UInt8(bitPattern: $0) }, as: UTF8.self)
  }

  /// Key pairs of the first two tests in RFC 8032, section 7.1, and the second one's signature of the byte 0x72.
  @Test func keysAndSignaturesAreThoseOfTheStandard() throws {
    let first = try #require(
      SecretKey(seed: bytes("9d61b19deffd5a60ba844af492ec2cc44449c5697b326919703bac031cae7f60")))
    #expect(first.publicKey.bytes == bytes("d75a980182b10ab7d54bfed3c964073a0ee172f3daa62325af021a68f707511a"))
    let second = try #require(
      SecretKey(seed: bytes("4ccd089b28ff96da9db6c346ec114e0f5b8a319f35aba624da8cf6ed4fb8a6fb")))
    let signature = bytes(
      "92a009a9f0d4cab8720e820b5f642540a2b27b5416503f8fb3762223ebdb69da"
        + "085ac1e43e15996e458f3613d0f11d8c387b2eaeb4302aeeb00d291612bb0c00")
    #expect(second.sign([0x72]) == signature)
    let key = second.publicKey
    let other = first.publicKey
    #expect(key.isValidSignature(signature, for: [0x72]))
    #expect(!key.isValidSignature(signature, for: [0x73]) && !other.isValidSignature(signature, for: [0x72]))
    #expect(!key.isValidSignature([], for: [0x72]) && !key.isValidSignature(signature + [0], for: [0x72]))
  }

  private func bytes(_ digits: String) -> [UInt8] {
    stride(from: 0, to: digits.count, by: 2).compactMap { UInt8(digits.dropFirst($0).prefix(2), radix: 16) }
  }

  @Test func keysComeBackFromTheirText() {
    for _ in 0..<100 {
      let secret = SecretKey()
      let text = secret.publicKey.description
      #expect(text.hasPrefix("ed25519-") && text.count == 48)
      #expect(PublicKey(text) == secret.publicKey, "\(secret.text)")
      #expect(SecretKey(secret.text)?.publicKey == secret.publicKey, "\(secret.text)")
    }
  }

  @Test func linkKeysAreWrittenAsZeroMQDoes() throws {
    var generator = SeededGenerator(seed: testSeed)
    let drawn = (0..<200).map { _ in (0..<32).map { _ in UInt8(truncatingIfNeeded: generator.next()) } }
    for bytes in [[UInt8](repeating: 0, count: 32), [UInt8](repeating: 255, count: 32)] + drawn {
      var theirs = [CChar](repeating: 0, count: 41)
      zmq_z85_encode(&theirs, bytes, bytes.count)
      let key = try #require(LinkKey(bytes: bytes))
      #expect("\(key)" == text(theirs), "\(bytes)")
      #expect(Z85.decode("\(key)") == bytes)
    }
  }

  /// The example of RFC 32.
  @Test func publishedExample() {
    #expect(Z85.decode("HelloWorld") == [0x86, 0x4F, 0xD2, 0x6F, 0xB5, 0x59, 0xF7, 0x5B])
  }

  @Test(arguments: [
    "", "short", String(repeating: "0", count: 39), String(repeating: "0", count: 45),
    String(repeating: "#", count: 40), String(repeating: "0", count: 39) + "\"", String(repeating: "ü", count: 20),
  ])
  func noKeys(text: String) {
    for text in [text, "ed25519-" + text, "ed25519-secret-" + text] {
      #expect(PublicKey(text) == nil && SecretKey(text) == nil)
    }
  }

  /// With a point of small order as key, anyone could have signed.
  @Test func bytesThatAreNoKey() {
    #expect(PublicKey(bytes: [UInt8](repeating: 0, count: 32)) == nil)
    #expect(PublicKey(bytes: [1] + [UInt8](repeating: 0, count: 31)) == nil)
    #expect(PublicKey("ed25519-" + String(repeating: "0", count: 40)) == nil)
  }

  @Test func theLinksKeysArePairs() {
    for _ in 0..<20 {
      let secret = SecretKey()
      var derived = [CChar](repeating: 0, count: 41)
      #expect(zmq_curve_public(&derived, Z85.encode(secret.linkSecret)) == 0)
      #expect("\(secret.publicKey.linkKey)" == text(derived))
    }
  }

  @Test func secretsAreDifferentAndDoNotShow() {
    let one = SecretKey()
    let other = SecretKey()
    #expect(one.seed != other.seed && one.publicKey != other.publicKey)
    var dumped = ""
    dump((one, [one]), to: &dumped)
    for shown in ["\(one)", String(reflecting: one), dumped] {
      #expect(!shown.contains(one.text) && !shown.contains("\(one.seed[0]), \(one.seed[1])"))
    }
  }
}
