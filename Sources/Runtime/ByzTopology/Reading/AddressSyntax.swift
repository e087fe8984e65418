import ByzText

/// ZeroMQ addresses: `tcp://host:port` and `ipc://path`.
package enum AddressSyntax {
  struct ParseError: Error {
    /// A requirement, as "must be ...".
    let message: String
  }

  /// The longest path of a Unix-domain socket on Linux: 108 bytes with the final zero.
  package static let maxSocketPathBytes = 107

  /// Checks an address, and makes a socket's path absolute.
  ///
  /// - Parameters:
  ///   - directory: the directory to which socket paths are relative.
  ///   - binding: whether the address is for listening; then `*` means all interfaces.
  static func parse(_ text: String, directory: String, binding: Bool) -> Result<String, ParseError> {
    if text.hasPrefix("ipc://") { return socket(String(text.dropFirst(6)), directory: directory) }
    if text.hasPrefix("tcp://"), isHostAndPort(text.dropFirst(6), binding: binding) { return .success(text) }
    let host = binding ? "HOST (or *)" : "HOST"
    return .failure(ParseError(message: "must be tcp://\(host):PORT with a port from 1 to 65535, or ipc://PATH"))
  }

  private static func socket(_ path: String, directory: String) -> Result<String, ParseError> {
    guard !path.isEmpty, path != "*", !path.unicodeScalars.contains("\0") else {
      return .failure(ParseError(message: "must name a socket, as ipc://PATH"))
    }
    // A name after '@' is in the abstract namespace, not in the file system.
    let absolute = path.hasPrefix("@") ? path : absolutePath(path, in: directory)
    guard absolute.utf8.count <= maxSocketPathBytes else {
      return .failure(ParseError(message: "must have a socket path of at most \(maxSocketPathBytes) bytes"))
    }
    return .success("ipc://\(absolute)")
  }

  static func isHostAndPort(_ text: Substring, binding: Bool) -> Bool {
    guard let colon = text.lastIndex(of: ":") else { return false }
    let host = text[..<colon]
    let port = text[text.index(after: colon)...]
    guard port.utf8.allSatisfy({ "0123456789".utf8.contains($0) }), let number = Int(port), 1...65535 ~= number
    else { return false }
    if host == "*" { return binding }
    if host.hasPrefix("[") {
      let inside = host.dropFirst().dropLast()
      return host.hasSuffix("]") && inside.count >= 2 && contains(only: "0123456789abcdefABCDEF:.", inside)
    }
    return !host.isEmpty && host.utf8.count <= 253 && !host.hasPrefix("-") && !host.hasPrefix(".")
      && contains(only: "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_", host)
  }

  /// Whether `text` is valid as `HOST` or `USER@HOST` for ssh.
  package static func isHostName(_ text: String) -> Bool {
    (1...253).contains(text.utf8.count) && !text.hasPrefix("-")
      && contains(only: "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_:@", text[...])
  }

  /// The host in a TCP address, without the brackets of IPv6; nil for other addresses.
  static func host(in address: String) -> Substring? {
    guard address.hasPrefix("tcp://"), let colon = address.lastIndex(of: ":") else { return nil }
    let host = address[..<colon].dropFirst(6)
    return host.hasPrefix("[") ? host.dropFirst().dropLast() : host
  }

  /// Whether `address` is reachable from this host only.
  static func isLocal(_ address: String) -> Bool {
    guard let host = host(in: address) else { return true }
    return host == "localhost" || host == "::1"
      || host.hasPrefix("127.") && host.dropFirst(4).utf8.allSatisfy { "0123456789.".utf8.contains($0) }
  }

  private static func contains(only permitted: String, _ text: Substring) -> Bool {
    text.utf8.allSatisfy { permitted.utf8.contains($0) }
  }
}
