import ByzProtocol
import Testing

@testable import ByzTransport

/// Limits on undelivered bytes, with an artificial clock. The test reads in place of libzmq.
@Suite struct HeldBytesTests {
  private static let vectorBytes = 100_000

  private var now = ContinuousClock.now
  private var connections = Connections(
    under: SocketLimits(maxFrameBytes: vectorBytes, queuedMessages: 12, isProtected: false), from: 4)
  private var sockets: [TCPSocket] = []

  /// Opens a connection on which so many bytes have been read. Returns its descriptor.
  private mutating func open(of peer: NodeID?, holding bytes: Int) throws -> Int32 {
    let listener = try TCPSocket(listeningOn: 0)
    let there = try TCPSocket(connectingTo: listener.port())
    var accepted: TCPSocket?
    while accepted == nil { accepted = try listener.accepted() }
    let here = try #require(accepted)
    for _ in 0..<bytes / 10_000 {
      there.send([UInt8](repeating: 0, count: 10_000))
      var rest = 10_000
      while rest > 0 { rest -= here.takeAll().count }
    }
    sockets += [here, there]
    connections.opened(here.descriptor, of: peer, at: now)
    return here.descriptor
  }

  private mutating func check(times: Int = 1) -> [Connections.Violation] {
    (0..<times).flatMap { _ in
      now += Connections.checkInterval
      return connections.check(at: now).map(\.violation)
    }
  }

  @Test(arguments: [NodeID.worker(1), nil]) mutating func twoVectorsAreNoUnfinishedMessage(of peer: NodeID?) throws {
    _ = try open(of: peer, holding: 2 * Self.vectorBytes)
    #expect(check(times: 4) == [.endlessMessage])
  }

  @Test mutating func aVectorMayTakeLong() throws {
    _ = try open(of: .worker(1), holding: Self.vectorBytes)
    #expect(check(times: 1_000).isEmpty)
  }

  @Test mutating func aBurstMayBeReadSlowly() throws {
    let descriptor = try open(of: .worker(1), holding: 20 * Self.vectorBytes)
    for _ in 0..<20 {
      #expect(check(times: 3).isEmpty)
      _ = connections.received(bytes: UInt64(Self.vectorBytes), on: descriptor, from: .worker(1), over: nil)
    }
  }

  @Test mutating func theConnectionsOfAPeerShareOneLimit() throws {
    for peer in [1, 1, 1, 2] { _ = try open(of: .worker(peer), holding: 20 * Self.vectorBytes) }
    #expect(check() == [.tooManyOfOne, .tooManyOfOne])
  }

  /// libzmq accepts frames as large as a vector from anyone.
  @Test mutating func anOutsiderMaySendOnlyAHandshake() throws {
    connections = Connections(
      under: SocketLimits(maxFrameBytes: Self.vectorBytes, queuedMessages: 12, isProtected: true), from: 4)
    _ = try open(of: nil, holding: 10_000)
    #expect(check() == [.endlessMessage])
  }
}
