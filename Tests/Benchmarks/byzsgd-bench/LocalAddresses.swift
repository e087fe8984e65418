import ByzCrypto
import ByzSystem
import Foundation

/// Free addresses on this host, and a directory for keys.
final class LocalAddresses {
  let keys = KeyDirectory(path: FileManager.default.temporaryDirectory.appending(path: "byzsgd-keys-\(UUID())").path)
  /// Assigned ports. The system may assign one again as soon as it is free.
  private var ports: Set<UInt16> = []

  func next() throws -> String {
    var port = try Self.freePort()
    while !ports.insert(port).inserted { port = try Self.freePort() }
    return "tcp://127.0.0.1:\(port)"
  }

  private static func freePort() throws -> UInt16 {
    let probe = try OwnedDescriptor(result: socket(AF_INET, Int32(SOCK_STREAM.rawValue), 0))
    let port = withLocalAddress(port: 0) { address, length in
      bind(probe.rawValue, address, length) == 0 ? getsockname(probe.rawValue, address, &length) : -1
    }
    guard let port else {
      throw Failure(description: "no port is free on 127.0.0.1: \(Errno.last)")
    }
    return port
  }

  func remove() {
    try? FileManager.default.removeItem(atPath: keys.path)
  }
}

/// Calls `body`, a system call, with the address of `port` on this host.
///
/// - Returns: the port in the address afterwards; nil if `body` does not return 0.
@discardableResult
func withLocalAddress(
  port: UInt16, _ body: (UnsafeMutablePointer<sockaddr>, inout socklen_t) -> Int32
) -> UInt16? {
  var address = sockaddr_in()
  address.sin_family = sa_family_t(AF_INET)
  address.sin_port = port.bigEndian
  address.sin_addr.s_addr = UInt32(0x7F00_0001).bigEndian
  var length = socklen_t(MemoryLayout<sockaddr_in>.size)
  let result = withUnsafeMutablePointer(to: &address) { pointer in
    pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) { body($0, &length) }
  }
  return result == 0 ? UInt16(bigEndian: address.sin_port) : nil
}
