import ByzProtocol
import Glibc
import Testing

@testable import ByzTransport

/// Limits on connections, with an artificial clock.
@Suite struct ConnectionTests {
  /// The two ends of a connection.
  private final class Pair {
    let here: Int32
    let there: Int32

    init() throws {
      var ends: [Int32] = [-1, -1]
      guard socketpair(AF_UNIX, Int32(SOCK_STREAM.rawValue), 0, &ends) == 0 else { throw TestFailure("socketpair") }
      here = ends[0]
      there = ends[1]
    }

    deinit {
      close(here)
      close(there)
    }

    /// Whether this end has been shut down.
    var isCut: Bool {
      var byte: UInt8 = 0
      return recv(there, &byte, 1, Int32(MSG_DONTWAIT)) == 0
    }
  }

  private let start = ContinuousClock.now
  private var connections = Connections(
    under: SocketLimits(maxFrameBytes: 64, queuedMessages: 6, isProtected: false), from: 4)

  @Test mutating func silentConnectionsAreClosed() throws {
    let silent = try Pair()
    let known = try Pair()
    connections.opened(silent.here, at: start)
    connections.opened(known.here, of: .worker(0), at: start)
    #expect(connections.check(at: start + .seconds(10)).isEmpty && !silent.isCut)
    let cut = connections.check(at: start + .seconds(11))
    #expect(cut.map(\.violation) == [.silent] && cut[0].peer == nil)
    #expect(silent.isCut && !known.isCut)
    #expect(connections.check(at: start + .seconds(100)).isEmpty)
  }

  /// On a slow link, the first message may take longer than a connection may be silent.
  @Test mutating func aSlowFirstMessageIsNotSilence() throws {
    let listener = try TCPSocket(listeningOn: 0)
    let there = try TCPSocket(connectingTo: listener.port())
    var accepted: TCPSocket?
    while accepted == nil { accepted = try listener.accepted() }
    let here = try #require(accepted)
    connections.opened(here.descriptor, at: start)
    for seconds in [9, 18, 27] {
      there.send([7])
      while here.takeAll().isEmpty {}
      #expect(connections.check(at: start + .seconds(seconds)).isEmpty)
    }
    #expect(connections.check(at: start + .seconds(38)).map(\.violation) == [.silent])
  }

  @Test mutating func tooManyUnknownOnesAreCut() throws {
    let pairs = try (0..<Connections.maxUnknown + 5).map { _ in try Pair() }
    for pair in pairs { connections.opened(pair.here, at: start) }
    #expect(
      connections.check(at: start).map(\.violation) == [Connections.Violation](repeating: .tooManyUnknown, count: 5))
    #expect(pairs.count(where: \.isCut) == 5)
  }

  /// As at the start of a run.
  @Test func aThousandPeersMayConnectAtOnce() {
    var connections = Connections(
      under: SocketLimits(maxFrameBytes: 64, queuedMessages: 6, isProtected: false), from: 1_000)
    // Descriptors that are not open.
    for descriptor in 1_000_000..<1_001_000 as Range<Int32> { connections.opened(descriptor, at: start) }
    #expect(connections.check(at: start).isEmpty)
  }

  @Test mutating func aPeerKeepsItsNewestConnections() throws {
    let pairs = try (0..<5).map { _ in try Pair() }
    for pair in pairs { connections.opened(pair.here, of: .worker(1), at: start) }
    let other = try Pair()
    connections.opened(other.here, of: .worker(2), at: start)
    let cut = connections.check(at: start)
    #expect(cut.map(\.violation) == [.tooManyOfOne, .tooManyOfOne] && cut.allSatisfy { $0.peer == .worker(1) })
    #expect(pairs.map(\.isCut) == [true, true, false, false, false] && !other.isCut)
  }

  @Test mutating func closedConnectionsAreForgotten() throws {
    let pair = try Pair()
    connections.opened(pair.here, at: start)
    #expect(connections.closed(pair.here) != nil && connections.closed(pair.here) == nil)
    connections.opened(pair.here, of: .worker(1), at: start)
    #expect(connections.closed(pair.here) == nil)
    #expect(connections.check(at: start + .seconds(60)).isEmpty && !pair.isCut)
  }

  /// Or an attacker could have an honest connection closed as its own, and counted as one without a message.
  @Test mutating func messagesOfAClosedConnectionDoNotCountForTheNextWithItsDescriptor() throws {
    let pair = try Pair()
    connections.opened(pair.here, at: start)
    _ = connections.received(bytes: 66, on: pair.here, from: .worker(1), over: [1])
    _ = connections.closed(pair.here)
    connections.opened(pair.here, at: start)
    for _ in 0...Connections.maxMessages {
      _ = connections.received(bytes: 66, on: pair.here, from: .worker(1), over: [1])
    }
    let isFirst = connections.received(bytes: 66, on: pair.here, from: .worker(2), over: [2])
    #expect(isFirst && connections.isConnected(to: .worker(2)) && !connections.isConnected(to: .worker(1)))
    #expect(connections.check(at: start).isEmpty)
  }

  /// Each check costs system calls.
  @Test mutating func checksHaveAPause() throws {
    let pair = try Pair()
    _ = connections.check(at: start)
    connections.opened(pair.here, at: start - .seconds(60))
    #expect(connections.check(at: start + Connections.checkInterval - .milliseconds(1)).isEmpty)
    #expect(connections.check(at: start + Connections.checkInterval).map(\.violation) == [.silent])
  }

  /// Honest nodes send a message immediately.
  @Test func connectionRateIsLimited() {
    var visits = ConnectionRate()
    #expect((0..<100).count { _ in visits.admits(at: start) } == 8)
    // Whoever cut these connections cannot keep the peer out for long, nor can the peer open many more.
    #expect((0..<100).count { _ in visits.admits(at: start + .seconds(29)) } == 0)
    #expect((0..<100).count { _ in visits.admits(at: start + .seconds(31)) } == 1)
    var talking = ConnectionRate()
    let admitted = (0..<100).count { _ in
      defer { talking.noteFirstMessage() }
      return talking.admits(at: start)
    }
    #expect(admitted == 30)
    #expect(!talking.admits(at: start + .seconds(9)) && talking.admits(at: start + .seconds(11)))
  }
}
