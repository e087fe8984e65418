import Glibc

/// The address at which a server is reached, and the one at which it listens.
package struct ServerAddress {
  package let address: String
  /// Nil if it listens at `address`. libzmq cannot listen at a host name.
  package let bind: String?

  /// - Parameter host: a host name, or an IP address without brackets.
  package init(host: String, port: Int) {
    let isIPv6 = Self.isAddress(host, of: AF_INET6)
    address = "tcp://\(isIPv6 ? "[\(host)]" : host):\(port)"
    bind = isIPv6 || Self.isAddress(host, of: AF_INET) ? nil : "tcp://*:\(port)"
  }

  private static func isAddress(_ text: String, of family: Int32) -> Bool {
    var bytes = in6_addr()
    return inet_pton(family, text, &bytes) == 1
  }
}
