import ByzSystem
import Foundation

/// Tells whether the launcher's copy of a trimmed file or of a model is still a prefix of the host's file.
///
/// The lengths that the launcher sends have a further entry for such a file: a hash of its first bytes, which change
/// when it is trimmed or replaced.
struct FileHead {
  private let bytes: Data

  init(of file: UntrustedFile) { bytes = file.head }

  /// The header of a safetensors file, which has the checksum of its elements.
  init(ofModel file: UntrustedFile) {
    let length = file.head.prefix(8).reversed().reduce(UInt64(0)) { $0 << 8 | UInt64($1) }
    bytes = (try? file.part(from: 0, atMost: min(file.size, 8 + Int(min(length, 32 << 20))))) ?? Data()
  }

  /// The name of the hash of the file `key` among the lengths.
  static func key(of key: String) -> String { "head/\(key)" }

  /// The FNV-1a hash for a copy of `length` bytes.
  func hash(upTo length: Int) -> Int {
    let hash = bytes.prefix(max(0, length)).reduce(UInt64(0xCBF2_9CE4_8422_2325)) {
      ($0 ^ UInt64($1)) &* 0x100_0000_01B3
    }
    return Int(hash >> 11)
  }

  /// Whether the copy `key` in `lengths` begins like this file. A hole at the file's start stands for the copy's lines
  /// from another host.
  func matches(_ key: String, in lengths: [String: Int]) -> Bool {
    bytes.first ?? 0 == 0 || lengths[Self.key(of: key)].map { $0 == hash(upTo: lengths[key] ?? 0) } ?? true
  }
}
