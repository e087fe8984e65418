/// The role of a node in a run.
package enum Role: String, CaseIterable, Sendable {
  /// Keeps a replica of the model and updates it with aggregated momentums.
  case server
  /// Computes gradients on its share of the data.
  case worker
}

/// The name of a node, such as `server-2` or `worker-0`: its role and its index in that role, from 0. The indices
/// of a run may have gaps; see ``Group``.
///
/// Servers sort before workers, and lower indices first. Vectors are summed in this order, so that equal inputs give
/// equal bits on every node.
package struct NodeID: Hashable, Sendable {
  package let role: Role
  package let index: Int

  package init(_ role: Role, _ index: Int) {
    self.role = role
    self.index = index
  }

  /// Parses a name such as `server-2`; nil for anything else, including `server-02` and `server-+2`.
  package init?(_ name: some StringProtocol) {
    // By bytes, because the metrics of a long run have millions of names.
    let bytes = String(name).utf8
    guard let hyphen = bytes.firstIndex(of: UInt8(ascii: "-")),
      let role = Role(rawValue: String(decoding: bytes[..<hyphen], as: UTF8.self)),
      case let digits = String(decoding: bytes[hyphen...].dropFirst(), as: UTF8.self),
      let index = Int(digits), index >= 0, String(index) == digits
    else { return nil }
    self.init(role, index)
  }

  package static func server(_ index: Int) -> NodeID { NodeID(.server, index) }
  package static func worker(_ index: Int) -> NodeID { NodeID(.worker, index) }
}

extension NodeID {
  // Machines look up nodes for every message, and one number is faster to hash than two.
  package func hash(into hasher: inout Hasher) { hasher.combine(role == .server ? index : ~index) }
}

extension NodeID: Comparable {
  package static func < (left: NodeID, right: NodeID) -> Bool {
    left.role == right.role ? left.index < right.index : left.role == .server
  }
}

extension NodeID: CustomStringConvertible {
  package var description: String { "\(role.rawValue)-\(index)" }
}

/// Encoded as its name.
extension NodeID: Codable {
  package init(from decoder: any Decoder) throws {
    let name = try decoder.singleValueContainer().decode(String.self)
    guard let node = NodeID(name) else {
      throw DecodingError.dataCorrupted(
        .init(codingPath: decoder.codingPath, debugDescription: "'\(name)' is not a node"))
    }
    self = node
  }

  package func encode(to encoder: any Encoder) throws {
    var container = encoder.singleValueContainer()
    try container.encode(description)
  }
}
