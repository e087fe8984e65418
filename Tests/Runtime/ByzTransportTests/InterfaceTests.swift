import CZeroMQ
import Testing

@testable import ByzTransport

@Suite struct InterfaceTests {
  @Test func anInterfaceIsReachedOverIPv4() throws {
    let port = try TCPSocket(listeningOn: 0).port()
    let socket = try ZeroMQSocket(ZMQ_ROUTER, in: ZeroMQContext())
    try socket.set(ZMQ_IPV6, to: Int32(1))
    try socket.bind(to: "tcp://lo:\(port)")
    #expect(throws: Never.self) { try withExtendedLifetime(socket) { try TCPSocket(connectingTo: port) } }
  }
}
