/// The address and port of an HTTP server on this host.
package struct WebAddress: Sendable, Codable, Equatable, LosslessStringConvertible {
  /// An IPv4 address of this host; 0.0.0.0 for all of them; or `everywhere`.
  package let host: String
  package let port: UInt16

  package init(host: String = Self.loopback, port: UInt16) {
    self.host = host
    self.port = port
  }

  /// Parses `9300`, `0.0.0.0:9300` or `[::]:9300`.
  package init?(_ description: String) {
    let parts = description.split(separator: ":", omittingEmptySubsequences: false)
    guard let port = UInt16(parts[parts.count - 1]), port > 0 else { return nil }
    let host = parts.count > 1 ? parts.dropLast().joined(separator: ":") : Self.loopback
    let numbers = host.split(separator: ".", omittingEmptySubsequences: false)
    let isIPv4 = numbers.count == 4 && numbers.allSatisfy { UInt8($0) != nil }
    guard isIPv4 || host == Self.everywhere else { return nil }
    self.init(host: host, port: port)
  }

  package static let loopback = "127.0.0.1"
  /// All addresses of IPv4, and those of IPv6 if the host has it.
  package static let everywhere = "[::]"

  var isLocal: Bool { host.hasPrefix("127.") }

  package var description: String { "\(host):\(port)" }

  /// The same address with a port that is higher by `count`; nil above 65535.
  package func advanced(by count: Int) -> WebAddress? {
    UInt16(exactly: Int(port) + count).map { WebAddress(host: host, port: $0) }
  }
}
