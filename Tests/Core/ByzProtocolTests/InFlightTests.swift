import ByzNumerics
import Testing

@testable import ByzProtocol

/// A server's links to two workers.
struct InFlightTests {
  private var links = InFlight(retaining: 3, isHonest: true)
  private let first = NodeID.worker(0)
  private let second = NodeID.worker(1)

  private static func model(_ step: Int) -> Message { .vector(.model, step: step, Vector([1])) }

  private mutating func send(_ step: Int, to peers: [NodeID]) -> [NodeID] {
    links.send(Self.model(step), to: peers).map(\.receiver)
  }

  /// `peer` requests a model, and acknowledges the vectors up to `number`.
  private mutating func request(from peer: NodeID, acknowledging number: UInt32) {
    links.receive(.request(.model, step: 0), number: number, from: peer)
  }

  @Test mutating func vectorsInFlightAreNotResent() {
    #expect(send(4, to: [first]) == [first])
    request(from: first, acknowledging: 0)
    #expect(send(4, to: [first, second]) == [second])
    // Vectors of other steps are sent.
    #expect(send(5, to: [first, second]) == [first, second])
  }

  @Test mutating func arrivedVectorsAreResentOnRequest() throws {
    let number = try #require(links.send(Self.model(4), to: [first]).first?.number)
    request(from: first, acknowledging: number)
    #expect(send(4, to: [first]) == [first])
    // Now the second copy is in flight.
    request(from: first, acknowledging: number)
    #expect(send(4, to: [first]) == [])
  }

  @Test mutating func nothingIsInFlightOnANewLink() {
    #expect(send(4, to: [first, second]) == [first, second])
    links.reconnect(first)
    #expect(send(4, to: [first, second]) == [first])
  }

  @Test mutating func requestsAcknowledgeTheNewestVector() {
    let momentum = Message.vector(.momentum, step: 0, Vector([1]))
    links.receive(momentum, number: 7, from: first)
    links.receive(momentum, number: 6, from: first)
    let request = Message.request(.momentum, step: 1)
    #expect(links.send(request, to: [first, second]).map(\.number) == [7, 0])
    // After a restart, the peer's numbers start from 1 again.
    links.reconnect(first)
    #expect(links.send(request, to: [first]).map(\.number) == [0])
  }

  @Test mutating func numbersWrapAround() {
    let momentum = Message.vector(.momentum, step: 0, Vector([1]))
    for number in [2_000_000_000, 4_000_000_000, 3] as [UInt32] {
      links.receive(momentum, number: number, from: first)
    }
    #expect(links.send(.request(.momentum, step: 1), to: [first]).map(\.number) == [3])
  }

  /// After a reconnection, a peer's next number can be any.
  @Test(arguments: [1, 1 << 31, .max] as [UInt32]) func theFirstNumberMayBeAny(number: UInt32) {
    var links = InFlight(retaining: 3, isHonest: true)
    links.receive(.vector(.momentum, step: 0, Vector([1])), number: number, from: first)
    #expect(links.send(.request(.momentum, step: 1), to: [first]).map(\.number) == [number])
  }

  @Test func faultyNodesResendVectorsInFlight() {
    var links = InFlight(retaining: 3, isHonest: false)
    for _ in 0..<2 { #expect(links.send(Self.model(4), to: [first]).count == 1) }
  }
}
