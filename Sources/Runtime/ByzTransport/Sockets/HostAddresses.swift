import Foundation
import Synchronization

/// The host and the port of a URL such as `tcp://[2001:db8::1]:7000`.
struct HostAndPort: Sendable {
  /// A name, or an IP address without brackets.
  let host: String
  let port: UInt16

  /// Nil if `url` has another scheme, or no port.
  init?(_ url: String, scheme: String = "tcp") {
    let rest = url.dropFirst("\(scheme)://".count)
    guard url.hasPrefix("\(scheme)://"), let colon = rest.lastIndex(of: ":"),
      let port = UInt16(rest[colon...].dropFirst())
    else { return nil }
    host = rest[..<colon].filter { $0 != "[" && $0 != "]" }
    self.port = port
  }

  /// As in a URL.
  var authority: String { host.contains(":") ? "[\(host)]:\(port)" : "\(host):\(port)" }

  /// The 4 or 16 bytes of the host's IP address; nil for a name.
  var numericHost: [UInt8]? {
    var bytes = [UInt8](repeating: 0, count: 16)
    if inet_pton(AF_INET, host, &bytes) == 1 { return Array(bytes.prefix(4)) }
    return inet_pton(AF_INET6, host, &bytes) == 1 ? bytes : nil
  }
}

/// Hands out all IP addresses of a host in turn, and looks them up again after each round.
///
/// libzmq tries only one address of a name, and looks it up on the thread that serves all links. Here each lookup has
/// its own thread, so a slow resolver delays no other link.
final class HostAddresses: Sendable {
  struct Address: Sendable {
    /// As `tcp://192.0.2.10:7000`.
    let url: String
    let family: Int32
    /// A `sockaddr`.
    let bytes: [UInt8]
  }

  private struct State {
    var addresses: [Address] = []
    var turn = 0
    var problem = "the resolver has not answered"
    /// Nil during a lookup.
    var nextLookup: ContinuousClock.Instant? = .now
  }

  private let target: HostAndPort
  private let state = Mutex(State())

  init(of target: HostAndPort) { self.target = target }

  /// Why no address is known; nil if one is.
  var problem: String? { state.withLock { $0.addresses.isEmpty ? $0.problem : nil } }

  /// The next address to try; nil if none is known yet. Never blocks.
  func next() -> Address? {
    state.withLock { state in
      if state.turn >= state.addresses.count {
        state.turn = 0
        if let time = state.nextLookup, time <= .now {
          state.nextLookup = nil
          Thread.detachNewThread { self.lookUp() }
        }
      }
      guard !state.addresses.isEmpty else { return nil }
      state.turn += 1
      return state.addresses[state.turn - 1]
    }
  }

  private func lookUp() {
    var hints = addrinfo()
    hints.ai_socktype = Int32(SOCK_STREAM.rawValue)
    var list: UnsafeMutablePointer<addrinfo>?
    let code = getaddrinfo(target.host, "\(target.port)", &hints, &list)
    var found: [Address] = []
    if code == 0, let list {
      found = sequence(first: list) { $0.pointee.ai_next }.compactMap { address(in: $0.pointee) }
      freeaddrinfo(list)
    }
    state.withLock { state in
      state.nextLookup = .now + .seconds(1)
      // If the resolver fails, the previous addresses stay.
      guard !found.isEmpty else { return state.problem = String(cString: gai_strerror(code)) }
      // Resolvers shuffle addresses. Known ones keep their positions, so that each gets its turn.
      let known = state.addresses.filter { old in found.contains { $0.url == old.url } }
      state.addresses = known + found.filter { new in !known.contains { $0.url == new.url } }
    }
  }

  private func address(in entry: addrinfo) -> Address? {
    var text = [CChar](repeating: 0, count: 128)
    guard getnameinfo(entry.ai_addr, entry.ai_addrlen, &text, 128, nil, 0, NI_NUMERICHOST) == 0 else { return nil }
    let host = String(decoding: text.prefix { $0 != 0 }.map { UInt8(bitPattern: $0) }, as: UTF8.self)
    return Address(
      url: "tcp://\(entry.ai_family == AF_INET6 ? "[\(host)]" : host):\(target.port)", family: entry.ai_family,
      bytes: Array(UnsafeRawBufferPointer(start: entry.ai_addr, count: Int(entry.ai_addrlen))))
  }
}
