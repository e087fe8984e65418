import ByzNumerics
import ByzProtocol
import ByzTransport
import Testing

/// Encoded messages can be decoded, and match the table of `WireFormat`.
@Suite struct CodecTests {
  @Test(arguments: [0, 1, 2, 3]) func roundTrip(misalignedBy offset: Int) throws {
    for seed in 0..<1000 as Range<UInt64> {
      var generator = SeededGenerator(seed: seed)
      let message = generator.message()
      let sender = generator.sender(of: message)
      let read = try decode(frames(of: message, from: sender), misalignedBy: offset)
      #expect(read == .message(message, claimed: sender), "seed \(seed)")
    }
  }

  /// Written by hand from the format.
  private static let layouts: [(Message, NodeID, UInt8, UInt8, UInt8, [UInt8], UInt8)] = [
    (.vector(.model, step: 5, Vector(repeating: 0, count: 6)), .server(2), 1, 0, 2, [5, 0, 0, 0, 0, 0, 0, 0], 6),
    (.vector(.momentum, step: 99, Vector(repeating: 0, count: 6)), .worker(6), 2, 1, 6, [99, 0, 0, 0, 0, 0, 0, 0], 6),
    (.vector(.gatherModel, step: 0, Vector(repeating: 0, count: 6)), .server(0), 3, 0, 0, [0, 0, 0, 0, 0, 0, 0, 0], 6),
    (.request(.model, step: 1), .worker(1), 17, 1, 1, [1, 0, 0, 0, 0, 0, 0, 0], 0),
    (.request(.momentum, step: 2), .server(3), 18, 0, 3, [2, 0, 0, 0, 0, 0, 0, 0], 0),
    (.ping(step: 2), .server(3), 40, 0, 3, [2, 0, 0, 0, 0, 0, 0, 0], 0),
    (.pong(step: 2), .server(3), 41, 0, 3, [2, 0, 0, 0, 0, 0, 0, 0], 0),
    (.request(.gatherModel, step: 3), .server(4), 19, 0, 4, [3, 0, 0, 0, 0, 0, 0, 0], 0),
    (.hash(.model, step: 6, Statement.Hash(otherDigest)), .server(1), 4, 0, 1, [6, 0, 0, 0, 0, 0, 0, 0], 0),
    // Larger than any run, to show the byte order.
    (.request(.model, step: 0x0102_0304), .worker(0), 17, 1, 0, [4, 3, 2, 1, 0, 0, 0, 0], 0),
    (.done([]), .worker(3), 32, 1, 3, [0, 0, 0, 0, 0, 0, 0, 0], 0),
    (.counts(MomentumCounts()), .server(4), 35, 0, 4, [0, 0, 0, 0, 0, 0, 0, 0], 0),
  ]

  @Test(arguments: layouts)
  func headerLayout(
    message: Message, sender: NodeID, kind: UInt8, role: UInt8, index: UInt8, step: [UInt8], elements: UInt8
  ) {
    let magic: [UInt8] = [0x42, 0x59, 0x5A, 0x53]
    var expected = magic + [20, 0, kind, role, index, 0, 0, 0, 0, 0, 0, 0]
    expected += step
    expected += [elements, 0, 0, 0, 0, 0, 0, 0]
    expected += digest
    #expect(expected.count == 64)
    #expect(codec(sender).header(of: message) == expected)
  }

  @Test func largeNumbersAreWrittenLowestByteFirst() {
    let vector = Vector(repeating: 0, count: 0x01_0203)
    let header = codec(.worker(0x0102_0304)).header(of: .vector(.momentum, step: 0, vector))
    #expect(Array(header[8..<12]) == [4, 3, 2, 1])
    #expect(Array(header[24..<32]) == [3, 2, 1, 0, 0, 0, 0, 0])
  }

  @Test func theNumberPrecedesTheStep() {
    let header = codec(.worker(0)).header(of: .request(.model, step: 1), number: 0x0102_0304)
    #expect(Array(header[12..<24]) == [4, 3, 2, 1, 1, 0, 0, 0, 0, 0, 0, 0])
    #expect(header.withUnsafeBytes { codec(.server(0)).number(in: $0) } == 0x0102_0304)
  }

  @Test func theGenerationFollowsTheStep() {
    var sender = codec(.worker(0))
    sender.generation = 0x0102_0304
    let header = sender.header(of: .request(.model, step: 1))
    #expect(Array(header[16..<24]) == [1, 0, 0, 0, 4, 3, 2, 1])
    #expect(sender.hello == codec(.worker(0)).hello)
    #expect(header.withUnsafeBytes { codec(.server(0)).generation(in: $0) } == 0x0102_0304)
  }

  @Test func refusalLayout() {
    let start: [UInt8] = [0x42, 0x59, 0x5A, 0x53, 20, 0, 64, 0, 3, 0, 0, 0]
    #expect(codec(.server(3)).refusalHeader == start + [UInt8](repeating: 0, count: 20) + digest)
  }

  @Test(arguments: [4, 5]) func onlyFewServersForwardTheModelsOfAGather(servers: Int) throws {
    let run = ProtocolConfiguration(
      quorums: Quorums(servers: (servers, 1), workers: (4, 1)), training: configuration.training,
      settings: ProtocolSettings(kind: .agreed), rule: configuration.rule, dimension: 6)
    let model = Vector(repeating: 1, count: 6)
    let message = Message.forwarded(.gatherModel, step: 9, model, of: .server(2))
    let codec = Codec(node: .server(1), digest: digest, configuration: run)
    let owner = Frames([FrameMemory(codec.header(of: message)), FrameMemory(bytes(of: model))])
    let frame = try? codec.decode(owner.memories.map(\.bytes), owner: owner)
    #expect(frame == (servers == 4 ? .message(message, claimed: .server(2)) : nil))
  }

  @Test func theVectorOfAGatherIncludesTheServersMomentum() throws {
    var training = configuration.training
    training.momentum = Momentum(coefficient: 0.9, form: .nesterov, at: .server)
    let run = ProtocolConfiguration(
      quorums: configuration.quorums, training: training, settings: ProtocolSettings(kind: .agreed),
      rule: configuration.rule, dimension: 100_000, statistics: 10)
    let codec = Codec(node: .server(1), digest: digest, configuration: run)
    func isDecoded(_ kind: VectorKind, count: Int) -> Bool {
      let vector = Vector(repeating: 1, count: count)
      let message = Message.vector(kind, step: 9, vector)
      let header = codec.with(node: .server(2)).header(of: message)
      let owner = Frames([FrameMemory(header), FrameMemory(bytes(of: vector))])
      let frame = try? codec.decode(owner.memories.map(\.bytes), owner: owner)
      return frame == Frame.message(message, claimed: .server(2))
    }
    #expect(isDecoded(.gatherModel, count: 199_990))
    #expect(!isDecoded(.gatherModel, count: 100_000))
    #expect(isDecoded(.model, count: 100_000))
    #expect(codec.maxFrameBytes == 799_960)
  }

  @Test func helloLayout() throws {
    let start: [UInt8] = [0x42, 0x59, 0x5A, 0x53, 20, 0, 33, 1, 2, 0, 0, 0]
    #expect(codec(.worker(2)).hello == start + [UInt8](repeating: 0, count: 20) + digest)
    #expect(try decode([codec(.worker(2)).hello]) == .hello(claimed: .worker(2)))
  }

  /// Independent of the host's byte order.
  @Test func payloadIsLittleEndianBinary32() throws {
    let header = codec(.worker(0)).header(of: .vector(.momentum, step: 0, Vector(repeating: 0, count: 6)))
    let payload: [UInt8] = [
      0, 0, 0x80, 0x3F, 0, 0, 0, 0xC0, 0, 0, 0, 0x80, 1, 0, 0, 0, 0, 0, 0x80, 0x7F, 0xDA, 0x0F, 0x49, 0x40,
    ]
    let vector = Vector([1, -2, -0.0, .leastNonzeroMagnitude, .infinity, .pi])
    #expect(try decode([header, payload]) == .message(.vector(.momentum, step: 0, vector), claimed: .worker(0)))
  }

  /// Digests are bytes, at any address.
  @Test(arguments: [0, 1, 2, 3]) func digestsTravelAsTheirBytes(misalignedBy offset: Int) throws {
    let bytes = (0..<32).map { UInt8(0xFF - 7 * $0) }
    let expected = Statement.Hash(bytes)
    for step in [0, 1, 99] {
      // The header does not depend on the digest.
      let header = codec(.server(3)).header(of: .hash(.model, step: step, Statement.Hash(otherDigest)))
      let read = try decode([header, bytes], misalignedBy: offset)
      #expect(read == .message(.hash(.model, step: step, expected), claimed: .server(3)), "step \(step)")
    }
  }

  @Test func alignedPayloadIsBorrowedAndKeptAlive() throws {
    let message = Message.vector(.momentum, step: 0, Vector([1, 2, 3, 4, 5, 6]))
    let written = frames(of: message, from: .worker(0))
    var owner: Frames? = Frames(written.map { FrameMemory($0) })
    weak let observed = owner
    let address = UInt(bitPattern: owner?.memories[1].bytes.baseAddress)
    var read: Vector? = try vector(in: try #require(owner))
    #expect(read?.withUnsafeBufferPointer { UInt(bitPattern: $0.baseAddress) } == address)
    owner = nil
    #expect(observed != nil)
    #expect(read?.elements == [1, 2, 3, 4, 5, 6])
    read = nil
    #expect(observed == nil)
  }

  @Test(arguments: [1, 2, 3]) func misalignedPayloadIsCopied(offset: Int) throws {
    let message = Message.vector(.momentum, step: 0, Vector([1, 2, 3, 4, 5, 6]))
    let written = frames(of: message, from: .worker(0))
    var owner: Frames? = Frames(written.map { FrameMemory($0, misalignedBy: offset) })
    weak let observed = owner
    let read = try vector(in: try #require(owner))
    owner = nil
    #expect(observed == nil)
    #expect(read.elements == [1, 2, 3, 4, 5, 6])
    #expect(read.withUnsafeBufferPointer { UInt(bitPattern: $0.baseAddress) % 64 } == 0)
  }

  private func vector(in frames: Frames) throws -> Vector {
    let frame = try codec(.server(0)).decode(frames.memories.map(\.bytes), owner: frames)
    guard case .message(.vector(_, _, let vector), _) = frame else { throw WireError.kind(0) }
    return vector
  }

  @Test func maxFrameIsThatOfAVoteOrAVector() {
    #expect(codec(.server(0)).maxFrameBytes == 392)
    #expect([1, 16, 17, 79_510].map { WireFormat.maxFrameBytes(dimension: $0) } == [392, 392, 392, 318_040])
    #expect(WireFormat.headerLength == 64)
    #expect(WireFormat.digestLength == 32)
    #expect(WireFormat.version == 20)
  }

  @Test(arguments: 0..<7) func noPeerCanClaimAnIDInAGap(index: Int) {
    let quorums = Quorums(servers: (1, 0), workers: (2, 0)).numbered(servers: [2], workers: [1, 5])
    let gaps = ProtocolConfiguration(
      quorums: quorums, training: configuration.training, settings: ProtocolSettings(), rule: configuration.rule,
      dimension: 6)
    let frame = FrameMemory(codec(.worker(index)).header(of: .done([])))
    let read = try? Codec(node: .server(2), digest: digest, configuration: gaps).decode([frame.bytes], owner: frame)
    #expect(read == ([1, 5].contains(index) ? .message(.done([]), claimed: .worker(index)) : nil))
  }
}
