import ByzNumerics
import ByzText

/// A 32-byte digest of one model of one step of one run: the keyed BLAKE2b-256 hash of the elements as little-endian
/// binary32. The key is the topology's digest and the step as 8 little-endian bytes.
///
/// No node can find another model with the same digest. So a digest that f_ps + 1 distinct servers send is that of an
/// honest server's model.
public struct ModelDigest: Hashable, Sendable {
  /// The length of a digest in bytes.
  public static let length = 32

  /// The 32 bytes of the digest.
  public let bytes: [UInt8]

  /// A digest with these bytes; nil unless there are 32.
  public init?(_ bytes: some Collection<UInt8>) {
    guard bytes.count == Self.length else { return nil }
    self.bytes = Array(bytes)
  }

  /// Computes the digest of `model`.
  public init(of model: Vector, step: Int, topologyDigest: [UInt8]) {
    let key = topologyDigest + withUnsafeBytes(of: UInt64(step).littleEndian) { Array($0) }
    bytes = Statement.Hash(of: [model], key: key).bytes
  }

  /// A false digest, for faulty servers.
  public var complement: ModelDigest { ModelDigest(unchecked: bytes.map { ~$0 }) }

  private init(unchecked bytes: [UInt8]) { self.bytes = bytes }
}

extension ModelDigest: CustomStringConvertible {
  /// The first 8 hexadecimal digits.
  public var description: String { Array(bytes.prefix(4)).hexadecimal }
}
