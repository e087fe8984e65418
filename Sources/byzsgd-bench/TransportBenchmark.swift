import ByzKeys
import ByzLaunch
import ByzNode
import ByzProtocol
import ByzSystem
import ByzTopology
import ByzTransport
import Foundation
import Synchronization

/// Sends a worker's momentums to a server, over the links of real nodes and over a bare libzmq loop.
struct TransportBenchmark {
  enum Medium: String, CaseIterable {
    case ipc, tcp
  }

  let topology: Topology
  let medium: Medium

  /// Bytes of a momentum in a message: over TCP in the run's precision, on one host as in memory.
  var frame: Int {
    let dimension = topology.model.dimension
    guard medium == .tcp else { return 4 * dimension }
    return topology.protocolConfiguration.encoding.byteCount(of: .momentum, to: .server, elements: dimension)
  }

  private var count: Int { BareLoop.count(ofFrames: frame) }

  private var name: String { medium == .ipc ? "a vector on one host" : "a vector over TCP" }

  var part: PartBenchmark { PartBenchmark(name: name, run: run) }

  private func run(for seconds: Double, unless isInterrupted: () -> Bool) throws -> Comparison {
    let addresses = try LocalAddresses()
    defer { addresses.remove() }
    func links() throws -> Double { try secondsPerVector(at: addresses.next(medium)) }
    func bare() throws -> Double { try BareLoop(address: addresses.next(medium), frame: frame).secondsPerFrame(count) }
    let timings = try Timing.sample(for: seconds, unless: isInterrupted, [links, bare])
    return Comparison(name, bytes: frame, timings[0], beside: "a bare libzmq loop over \(medium.rawValue)", timings[1])
  }

  private func secondsPerVector(at address: String) throws -> Double {
    let server = topology.quorums.serverIDs[0]
    let worker = topology.quorums.workerIDs[0]
    let endpoints = [server: Endpoint(address: address)]
    let receiving = try Transport(topology.codec(of: server), endpoints: endpoints)
    // Honest nodes do not repeat a vector that was lost with its link, unless the receiver requests it.
    let sender = try Sender(Transport(topology.codec(of: worker), endpoints: endpoints, isHonest: false), topology)
    let warmUp = 8
    let total = warmUp + count
    let isOver = DispatchSemaphore(value: 0)
    Thread.detachNewThread {
      // An error here appears as silence at the receiver.
      try? sender.send(total)
      isOver.signal()
    }
    var received = 0
    var start = Timing.now
    var lastArrival = start
    while received < total {
      try receiving.poll(atMost: 1_000) { event in
        guard case .event(.received) = event else { return }
        lastArrival = Timing.now
        received += 1
        if received == warmUp { start = lastArrival }
        sender.acknowledge()
      }
      guard Timing.now - lastArrival < 60 else {
        throw Failure(description: "\(name): nothing came in a minute")
      }
    }
    let seconds = Timing.now - start
    isOver.wait()
    return seconds / Double(count)
  }

  /// A worker that sends vectors, with as many in flight as may wait for a peer.
  ///
  /// Sendable: after `init`, only one thread uses the links, and the rest is atomic.
  private final class Sender: @unchecked Sendable {
    private let links: Transport
    private let topology: Topology
    private let acknowledged = Atomic(0)

    init(_ links: Transport, _ topology: Topology) {
      self.links = links
      self.topology = topology
    }

    func acknowledge() {
      acknowledged.add(1, ordering: .releasing)
      links.waker.wake()
    }

    func send(_ total: Int) throws {
      let vector = drawnVector(0, dimension: topology.model.dimension)
      let window = min(topology.settings.retainedSteps, topology.training.steps)
      let server = topology.quorums.serverIDs[0]
      var sent = 0
      var known = 0
      var knownAt = Timing.now
      while acknowledged.load(ordering: .acquiring) < total {
        if acknowledged.load(ordering: .acquiring) > known {
          known = acknowledged.load(ordering: .acquiring)
          knownAt = Timing.now
        } else if Timing.now - knownAt > 3 {
          // On a busy host, a link may close for a moment, and vectors in flight are lost.
          sent = known
          knownAt = Timing.now
        }
        while sent < min(total, acknowledged.load(ordering: .acquiring) + window) {
          try links.send(.vector(.momentum, step: sent % topology.training.steps, vector), to: [server])
          sent += 1
        }
        try links.poll(atMost: 1_000) { _ in }
      }
    }
  }
}

final class LocalAddresses {
  private let directory: SocketDirectory
  let keys = KeyDirectory(path: FileManager.default.temporaryDirectory.appending(path: "byzsgd-keys-\(UUID())").path)
  private var count = 0
  /// Assigned ports. The system may assign one again as soon as it is free.
  private var ports: Set<UInt16> = []

  init() throws { directory = try SocketDirectory() }

  func next(_ medium: TransportBenchmark.Medium) throws -> String {
    count += 1
    if medium == .ipc { return "ipc://\(directory.path)/\(count)" }
    var port = try Self.freePort()
    while !ports.insert(port).inserted { port = try Self.freePort() }
    return "tcp://127.0.0.1:\(port)"
  }

  private static func freePort() throws -> UInt16 {
    let descriptor = socket(AF_INET, Int32(SOCK_STREAM.rawValue), 0)
    defer { close(descriptor) }
    let port = withLocalAddress(port: 0) { address, length in
      bind(descriptor, address, length) == 0 ? getsockname(descriptor, address, &length) : -1
    }
    guard let port else {
      throw Failure(description: "no port is free on 127.0.0.1: \(String(cString: strerror(errno)))")
    }
    return port
  }

  func remove() {
    directory.remove()
    try? FileManager.default.removeItem(atPath: keys.path)
  }
}

/// Calls `body`, a system call, with the address of `port` on this host.
///
/// - Returns: the port in the address afterwards; nil if `body` does not return 0.
@discardableResult
package func withLocalAddress(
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
