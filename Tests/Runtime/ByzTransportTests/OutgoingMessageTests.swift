import ByzNumerics
import ByzProtocol
import CZeroMQ
import Testing

@testable import ByzTransport

/// Messages that wait for a peer that does not read.
@Suite struct OutboxTests {
  private func flushed(_ outbox: inout Outbox<some Equatable, Int>) -> [Int] {
    var items: [Int] = []
    outbox.flush { item, _ in
      items.append(item)
      return true
    }
    return items
  }

  @Test func theNewestOfEachSlotWait() {
    var outbox = Outbox<Int, Int>()
    for item in 0..<10 {
      outbox.put(item, in: 1)
      outbox.put(10 + item, in: 2, atMost: 3)
    }
    #expect(flushed(&outbox) == [17, 18, 9, 19] && outbox.isEmpty)
  }

  /// Each is sent once. If their slot depended on their content, an attacker could make one replace another.
  @Test func newsOfAnyStepsWaitSideBySide() {
    let news = (0..<8).map { step in
      let statement = Statement(by: .server(1), of: .vector(.model, step: 3 * step), Statement.Hash(SIMD4(1, 0, 0, 0)))
      return Message.statements(.news, [SignedStatement(statement, signature: [])])
    }
    var outbox = Outbox<Message.Slot, Int>()
    for (index, message) in news.enumerated() {
      outbox.put(index, in: message.slot(retaining: 3), atMost: message.traits.maxInSlot)
    }
    #expect(flushed(&outbox) == Array(0..<8))
  }

  /// Messages that are both needed must not share a slot.
  @Test func slotsAreDistinct() {
    let vector = Vector([1])
    let hash = Statement.Hash(SIMD4(1, 0, 0, 0))
    let nodes = (0..<5).flatMap { [NodeID.server($0), .worker($0)] }
    let proofs = nodes.map { node in
      let statement = Statement(by: node, of: .vector(node.role == .server ? .model : .momentum, step: 0), hash)
      return Message.statements(.proof, [SignedStatement(statement, signature: [])])
    }
    let topics = [StatementTopic.news, .incarnation, .firstStatement].map { Message.statements($0, []) }
    let vectors = VectorKind.allCases.flatMap { kind in
      (0..<3).map { Message.vector(kind, step: $0, vector) } + [.request(kind, step: 0)]
    }
    let forwarded = (0..<5).flatMap { server in
      [VectorKind.model, .checkpoint].map { Message.forwarded($0, step: 0, vector, of: .server(server)) }
    }
    let others = [
      Message.done([]), .ping(step: 0), .pong(step: 0), .left(step: 0), .hash(.model, step: 0, hash),
      .hash(.gatherModel, step: 0, hash), .counts(MomentumCounts()), .resumption(ResumeVote(saved: [])),
      .generation(GenerationVote(GenerationRecord())),
    ]
    let slots = (proofs + topics + vectors + forwarded + others).map { $0.slot(retaining: 3) }
    #expect(Set(slots).count == slots.count)
  }
}

@Suite(.timeLimit(.minutes(10))) struct OutgoingMessageTests {
  /// Each link takes three sockets.
  @Test func aContextHasRoomForALargeRun() throws {
    let context = try ZeroMQContext(linkCount: 1_000)
    withExtendedLifetime(context) { #expect(zmq_ctx_get(context.raw, ZMQ_MAX_SOCKETS) >= 3_000) }
  }

  /// A peer can disconnect between the two frames of a message. That loses the message, and is no error.
  @Test func aLinkThatGoesBetweenHeaderAndPayloadIsNoError() throws {
    let address = "ipc:///tmp/byzsgd-no-listener"
    let socket = try ZeroMQSocket(ZMQ_DEALER, in: ZeroMQContext())
    try SocketLimits(maxFrameBytes: 64, queuedMessages: 6, isProtected: false).apply(to: socket)
    try socket.connect(to: address)
    let message = try OutgoingMessage(header: [1], payload: Message.vector(.model, step: 0, Vector([1, 2])).payload)
    #expect(zmq_send(socket.raw, message.header, 1, ZMQ_SNDMORE | ZMQ_DONTWAIT) == 1)
    #expect(zmq_disconnect(socket.raw, address) == 0)
    #expect(throws: Never.self) { try message.sendPayload(over: socket.raw) }
    // No frame remains that would start the next message.
    #expect(try socket.send(message) == .full)
    try socket.connect(to: address)
    #expect(try socket.send(message) == .sent)
  }

  @Test func thePayloadIsReleasedWithTheMessage() throws {
    var vector: Vector? = Vector([1, 2, 3])
    weak let observed = vector
    var message: OutgoingMessage? = try OutgoingMessage(
      header: [1], payload: Message.vector(.model, step: 0, try #require(vector)).payload)
    vector = nil
    #expect(observed != nil && message?.hasPayload == true)
    message = nil
    #expect(observed == nil)
  }
}
