import ByzAggregation
import ByzNumerics
import ByzProtocol
import Foundation
import Testing

@testable import ByzTransport

/// Vectors that travel in pieces.
@Suite(.timeLimit(.minutes(10))) struct PieceTests {
  /// More than the window, with a short last piece.
  private static let dimension = 2_700_001
  private static let numbers = Vector(uninitialized: dimension) { elements in
    let pattern = (0..<1_009).map { Float($0 % 251) }
    for start in stride(from: 0, to: dimension, by: pattern.count) {
      _ = elements[start...].update(fromContentsOf: pattern.prefix(dimension - start))
    }
  }

  private func meet(_ server: TestNode, _ peer: TestNode) throws {
    try peer.send(.request(.model, step: 0), to: server.id)
    #expect(try run(server, peer) { server.has(.request(.model, step: 0), from: peer.id) })
  }

  @Test(arguments: [(Medium.ipc, false, Precision.float32), (.tcp, true, .float32), (.tcp, true, .int4)])
  func vectorsCrossInBothDirectionsAtOnce(over medium: Medium, isSigned: Bool, precision: Precision) throws {
    let network = try TestNetwork(
      medium, dimension: Self.dimension, hasKeys: isSigned, isSigned: isSigned, precision: precision)
    let server = try network.node(.server(0))
    let worker = try network.node(.worker(0))
    try meet(server, worker)
    let formats = (0..<2).map { network.configuration.quantization(at: $0) }
    let vectors = formats.map(Self.numbers.quantized)
    let second: Message = precision == .int4 ? .increment(step: 1, vectors[1]) : .vector(.model, step: 1, vectors[1])
    let models = [.vector(.model, step: 0, Self.numbers), second]
    let momentums = (0..<2).map { Message.vector(.momentum, step: $0, vectors[$0]) }
    for model in models { try server.send(model, to: worker.id) }
    for momentum in momentums + [.done([])] { try worker.send(momentum, to: server.id) }
    #expect(try run(server, worker) { worker.received.count == 2 && server.received.count == 4 })
    #expect(
      worker.received.map(\.message) == models && server.received.dropFirst().map(\.message) == momentums + [.done([])])
    #expect(server.transport.counters.dropped.isEmpty && worker.transport.counters.dropped.isEmpty)
  }

  @Test(arguments: [Medium.ipc, .tcp], [Role.server, .worker])
  func aNodeIsSendingUntilItsPeerHasReadOrGone(over medium: Medium, role: Role) throws {
    let network = try TestNetwork(medium, dimension: Self.dimension)
    let (senderID, receiverID) = role == .server ? (NodeID.server(0), NodeID.worker(0)) : (.worker(0), .server(0))
    let kind: VectorKind = role == .server ? .model : .momentum
    let sender = try network.node(senderID)
    var isSending: Bool { sender.transport.report(silentFor: .zero).isSending }
    do {
      let receiver = try network.node(receiverID)
      try role == .server ? meet(sender, receiver) : meet(receiver, sender)
      try sender.send(.vector(kind, step: 0, Self.numbers), to: receiverID)
      try sender.send(.done([]), to: receiverID)
      #expect(isSending)
      #expect(try run(sender, receiver) { !isSending })
      // The sender has nothing left to do.
      #expect(try run(receiver) { receiver.has(.done([]), from: senderID) })
      try sender.send(.vector(kind, step: 1, Self.numbers), to: receiverID)
      #expect(isSending)
    }
    #expect(try run(sender) { !isSending })
  }

  /// The credits for the first window are lost with the receiver.
  @Test(arguments: [Role.server, .worker]) func aRestartedReceiverGetsTheVector(role: Role) throws {
    let network = try TestNetwork(.tcp, dimension: Self.dimension)
    let (senderID, receiverID) = role == .server ? (NodeID.worker(0), NodeID.server(0)) : (.server(0), .worker(0))
    let message = Message.vector(role == .server ? .momentum : .model, step: 0, Self.numbers)
    let sender = try network.node(senderID)
    do {
      let receiver = try network.node(receiverID)
      try role == .server ? meet(receiver, sender) : meet(sender, receiver)
      try sender.send(message, to: receiverID)
    }
    let receiver = try network.node(receiverID)
    #expect(try run(sender, receiver) { sender.reconnected.contains(receiverID) })
    try sender.send(message, to: receiverID)
    #expect(try run(sender, receiver) { receiver.has(message, from: senderID) })
  }

  @Test func anUnfinishedVectorIsASignOfLifeAndNothingElse() throws {
    let network = try TestNetwork(.ipc, dimension: 300_000)
    let server = try network.node(.server(0))
    let attacker = try RawPeer(connectingTo: network.address(of: 0))
    let header = network.codec(.worker(1)).header(of: .vector(.momentum, step: 0, vector(0, count: 300_000)))
    func send(offset: Int, total: Int = 1_200_000) {
      let position = Pieces.Position(offset: offset, total: total, sequence: 1)
      attacker.send(header + position.bytes, [UInt8](repeating: 0, count: Pieces.length))
    }
    send(offset: 0)
    #expect(
      try run(server) {
        !server.transport.report(silentFor: .seconds(600)).silentPeers.contains { $0.peer == .worker(1) }
      })
    send(offset: 2 * Pieces.length)
    send(offset: 0, total: 1 << 50)
    send(offset: .max, total: .max)
    #expect(try run(server) { server.dropped("worker-1", "piece") == 3 })
    #expect(server.received.isEmpty)
  }

  /// The model alone would fit into one frame.
  @Test func aGatherWithTheServersMomentumTravelsInPieces() {
    var training = TrainingParameters()
    training.momentum = Momentum(coefficient: 0.9, form: .nesterov, at: .server)
    let configuration = ProtocolConfiguration(
      quorums: Quorums(servers: (5, 1), workers: (4, 1)), training: training, settings: ProtocolSettings(kind: .agreed),
      rule: MinimumDiameterAveraging(), dimension: 200_000)
    let codec = Codec(node: .server(0), digest: Array(0..<32), configuration: configuration)
    #expect(codec.usesPieces)
    #expect(Set(codec.vectorByteCounts) == [800_000, 1_600_000])
  }

  @Test func changingSizesCauseOneAllocationASecond() {
    var assembly = Assembly(of: [6, 11], pieceLength: 4)
    let start = ContinuousClock.now
    let accepted = [(6, 0), (11, 0), (6, 0), (11, 0), (6, 1)].map { total, seconds in
      let position = Pieces.Position(offset: 0, total: total, sequence: 0)
      let outcome = [UInt8](1...4).withUnsafeBytes {
        assembly.add($0, at: position, of: [], now: start + .seconds(seconds))
      }
      return if case .incomplete = outcome { true } else { false }
    }
    #expect(accepted == [true, true, false, true, true])
  }

  @Test func aSenderWaitsForCredit() throws {
    var queue = SendQueue()
    var count = 0
    func flushed() throws -> Int {
      try queue.flush { _ in
        count += 1
        return true
      }
      return count
    }
    queue.put(
      try OutgoingMessage(header: [], payload: SharedBytes(of: Self.numbers), isDivided: true),
      in: .vector(.model, step: 0), atMost: 1)
    #expect(try flushed() == Pieces.window && !queue.isReady)
    queue.receiveCredit(upTo: 1_000)
    #expect(try flushed() == Pieces.window)
    queue.receiveCredit(upTo: 8)
    #expect(try flushed() == Pieces.window + 8)
    // The peer may be waiting, too.
    queue.credit = try OutgoingMessage(header: [1])
    #expect(try flushed() == Pieces.window + 9)
    // A vote has a deadline.
    let message = Message.agreement(AgreementMessage(InstanceID(.momentum, step: 0)))
    let configuration = ProtocolConfiguration(
      quorums: Quorums(servers: (5, 1), workers: (4, 1)), training: TrainingParameters(), settings: ProtocolSettings(),
      rule: MinimumDiameterAveraging(), dimension: 1)
    let codec = Codec(node: .server(0), digest: Array(0..<32), configuration: configuration)
    queue.put(try OutgoingMessage(message, codec), in: message.slot(retaining: 3), atMost: 1)
    #expect(try flushed() == Pieces.window + 10)
  }
}
