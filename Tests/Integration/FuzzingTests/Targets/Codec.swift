import ByzAggregation
import ByzNumerics
import ByzProtocol

@testable import ByzTransport

extension FuzzTarget {
  /// The frames of a message from another node. Encoding an accepted message must give the same bytes.
  ///
  /// The first byte of an input has options for the others:
  ///
  /// - bits 0 and 1: the offset of their memory from the alignment of floats, in bytes
  /// - bit 2: whether the run is quantized
  /// - bits 3 and 4: how the bytes are divided into frames
  /// - bit 5: whether a quantized run has `int2`, and another one the protocol `paper` instead of `agreed`
  /// - bit 6: whether any other quantized run has `int4` instead of `int8`
  /// - bit 7: whether momentums have a weight
  static let codec = FuzzTarget(name: "codec", seeds: Run.frames) { input in
    guard let options = input.first else { return }
    let codec = Run.codecs[Int(options)]
    let memory = FrameMemory(input.dropFirst(), misalignedBy: Int(options & 3))
    let header = UnsafeRawBufferPointer(rebasing: memory.bytes.prefix(WireFormat.headerLength))
    let payload = UnsafeRawBufferPointer(rebasing: memory.bytes.dropFirst(WireFormat.headerLength))
    let frames =
      switch options >> 3 & 3 {
      case 0: [header]
      case 1: [header, payload]
      case 2: [memory.bytes]
      default: [header, payload, payload]
      }
    let claimed = codec.claimedAuthor(ofVectorIn: frames[0])
    let frame: Frame
    do { frame = try codec.decode(frames, owner: memory) } catch { return }
    switch frame {
    case .message(let message, let sender):
      let isVector = message.vector != nil
      try demand(
        claimed == (isVector ? sender : nil),
        "\(message) is of \(sender), but the claimed sender of a vector is \(claimed.map { "\($0)" } ?? "missing")")
      try demand(message.traits.senders.contains(sender.role), "\(sender) cannot send \(message)")
      // The final model has the step `Run.steps`. The machines reject other messages of that step.
      try demand((message.step ?? 0) <= Run.steps, "\(message) is after the final model")
      var writer = codec.with(node: sender)
      writer.generation = codec.generation(in: header)
      let written = writer.header(of: message, number: codec.number(in: header))
      try demand(written.elementsEqual(header), "\(message) is encoded as \(written)")
      switch message {
      case .vector(_, _, let vector), .forwarded(_, _, let vector, _), .input(_, let vector, _),
        .increment(_, let vector):
        try demand(vector.storedBytes.elementsEqual(payload), "the payload is not \(vector)")
        try demand(vector.isFinite == vector.elements.allSatisfy(\.isFinite), "\(vector) is mistaken for finite or not")
      case .hash(_, _, let digest): try demand(digest.bytes.elementsEqual(payload), "the payload is not \(digest)")
      case .agreement(let message): try demand(message.bytes.elementsEqual(payload), "the payload is not \(message)")
      case .resumption(let vote): try demand(vote.bytes.elementsEqual(payload), "the payload is not \(vote)")
      case .generation(let vote): try demand(vote.bytes.elementsEqual(payload), "the payload is not \(vote)")
      case .done([]): try demand(frames.count == 1, "\(message) has a payload")
      case .statements(_, let statements), .done(let statements):
        try demand(statements.flatMap(\.bytes).elementsEqual(payload), "the payload is not \(statements)")
      case .counts(let counts):
        try demand(
          counts.bytes.elementsEqual(payload) && counts.isPossible(in: Run.steps), "the payload is not \(counts)")
      case .classShares(let shares):
        try demand(shares.bytes.elementsEqual(payload), "the payload is not \(shares)")
        try demand(shares.values.allSatisfy { 0...1.001 ~= $0 }, "\(shares) are not shares")
      case .dataReports(let reports):
        try demand(reports.bytes.elementsEqual(payload), "the payload is not \(reports)")
      case .request, .incrementRequest, .ping, .pong, .left, .examples:
        try demand(frames.count == 1, "\(message) has a payload")
      }
    case .hello(let sender):
      try demand(frames.count == 1, "a hello has a payload")
      try demand(codec.with(node: sender).hello.elementsEqual(header), "the hello is not that of \(sender)")
    case .credit(let sequence, let sender):
      let written = codec.with(node: sender).credit(upTo: sequence)
      try demand(frames.count == 1 && written.elementsEqual(header), "the credit is encoded as \(written)")
    case .claims(let states, let isTest, let sender):
      let written = codec.with(node: sender).frames(claiming: states, isTest: isTest)
      try demand(written.header + written.payload == Array(header) + payload, "the claims are encoded as \(written)")
    case .foreign(let claimed, let theirs):
      try demand(
        theirs != codec.digest && header.suffix(32).elementsEqual(theirs),
        "the digest is that of this run, or differs from the header")
      try demand(claimed.map(Run.quorums.contains) ?? true, "the claimed sender is not in the run")
    case .refusal(let claimed, let theirs, let seen):
      try demand(
        header.suffix(32).elementsEqual(theirs) && payload.elementsEqual(seen), "the digests differ from the message")
      try demand(claimed.map(Run.quorums.contains) ?? true, "the claimed sender is not in the run")
    }
  }
}

/// A run of 5 servers, 7 workers, 100 steps and 6 parameters.
private enum Run {
  static let steps = 100
  static let dimension = 6
  static let quorums = Quorums(servers: (5, 1), workers: (7, 2))
  /// By the first byte of an input.
  static let codecs = (0...UInt8.max).map { options in
    let quantized: Precision = options & 32 != 0 ? .int2 : options & 64 != 0 ? .int4 : .int8
    let precision = options & 4 == 0 ? .float32 : quantized
    let kind: ProtocolKind = precision == .float32 && options & 32 != 0 ? .paper : .agreed
    let configuration = configuration(precision, in: kind, isWeighted: options & 128 != 0)
    return Codec(node: .server(0), digest: Array(0xA0..<0xC0), configuration: configuration)
  }

  /// The elements that quantized runs round.
  private static let rounded = 0..<dimension

  /// All kinds of messages, in all precisions.
  static func frames() -> [[UInt8]] {
    let vector = Vector([1, -2, 0.5, 0, 1e30, 3])
    let payload = vector.withUnsafeBufferPointer { Array(UnsafeRawBufferPointer($0)) }
    func blocks(bits: Int) -> [UInt8] {
      let format = Quantization(bits: bits, step: 3, rounding: [rounded])
      return withExtendedLifetime(vector.quantized(as: format)) { Array($0.storedBytes) }
    }
    let server = codecs[0].with(node: .server(1))
    let worker = codecs[0].with(node: .worker(2))
    func frames(_ codec: Codec, _ message: Message) -> [[UInt8]] {
      let header = codec.header(of: message, number: 7)
      switch message {
      case .vector, .input, .increment:
        let variants: [(UInt8, [UInt8])] = [
          (8, payload), (12, blocks(bits: 8)), (76, blocks(bits: 4)), (44, blocks(bits: 2)),
        ]
        let weight = Array(payload.suffix(4))
        let weighted: [(UInt8, [UInt8])] = variants.map { ($0 | 128, $1 + weight) }
        return (variants + weighted).map { [$0] + header + $1 }
      case .forwarded: return [[8] + header + payload]
      case .hash(_, _, let digest): return [[8] + header + digest.bytes]
      case .agreement(let message): return [[8] + header + message.bytes]
      case .resumption(let vote): return [[8] + header + vote.bytes]
      case .generation(let vote): return [[8] + header + vote.bytes]
      case .done([]): return [[0] + header]
      case .statements(_, let statements), .done(let statements): return [[8] + header + statements.flatMap(\.bytes)]
      case .counts(let counts): return [[8] + header + counts.bytes]
      case .classShares(let shares): return [[8] + header + shares.bytes]
      case .dataReports(let reports): return [[8] + header + reports.bytes]
      case .request, .incrementRequest, .ping, .pong, .left, .examples: return [[0] + header]
      }
    }
    var counts = MomentumCounts()
    counts.steps = 50
    counts.early = 30
    counts.grace = 10
    counts.late = 5
    counts.used = 20
    let digest = Array<UInt8>(0x40..<0x60)
    let otherRun = Codec(node: .server(1), digest: digest, configuration: configuration(.float32))
    let claims = worker.frames(claiming: [.server(1): .proxyFails], isTest: true)
    let claimed: [[UInt8]] = [[8] + claims.header + claims.payload]
    let requests = [3, 5].flatMap { frames(worker, .incrementRequest(step: 5, base: $0)) }
    let increments = frames(server, .increment(step: 3, vector)) + requests
    return VectorKind.allCases.flatMap { kind in
      let (sender, asker) = kind.sender == .worker ? (worker, server) : (server, kind == .model ? worker : server)
      return frames(sender, .vector(kind, step: 3, vector)) + frames(asker, .request(kind, step: 99))
    } + frames(server, .hash(.model, step: 5, Statement.Hash(digest))) + frames(worker, .left(step: 5))
      + frames(worker, .done([])) + frames(worker, .done(statements)) + claimed + increments
      + frames(worker, .classShares(ClassShares(proportionalTo: [1, 0, 3])!))
      + frames(server, .counts(counts)) + messages.flatMap { frames(server, .agreement($0)) }
      + frames(server, .input(InstanceID(.momentum, step: 3), vector, of: .worker(6)))
      + frames(server, .generation(GenerationVote(GenerationRecord(entered: 1, ready: 2), isComplaining: true)))
      + frames(server, .resumption(ResumeVote(saved: [3, 50], ready: [3], isWaiting: true)))
      + frames(worker, .forwarded(.model, step: 3, vector, of: .server(1)))
      + frames(worker, .forwarded(.checkpoint, step: 3, vector, of: .server(1)))
      + frames(worker, .statements(.incarnation, statements)) + [
        [0] + server.hello, [8] + server.refusalHeader + digest,
      ] + frames(otherRun, .done([]))
  }

  /// One with relays and a request, and one of a gather that compares memories.
  private static var messages: [AgreementMessage] {
    let hash = Statement.Hash(SIMD4(1, 2, 3, 4))
    let view: HashVector = [.hash(hash), .convicted] + Array(repeating: .empty, count: 5)
    var ofStep = AgreementMessage(InstanceID(.momentum, step: 3))
    ofStep.rounds = [[view], [view, nil, view, view, nil]]
    ofStep.decision = view
    ofStep.requests = [AgreementMessage.Request(slot: 0, holder: 2)]
    var ofGather = AgreementMessage(InstanceID(.gatherModel, step: 9))
    ofGather.announced = view + [.empty, .empty, .empty]
    ofGather.memory = hash
    ofGather.isWaiting = true
    return [ofStep, ofGather]
  }

  private static var statements: [SignedStatement] {
    let subjects: [(NodeID, Statement.Subject)] = [
      (.server(1), .vector(.gatherModel, step: 9)), (.worker(6), .vector(.momentum, step: 3)),
      (.worker(2), .incarnation),
    ]
    return subjects.map { author, subject in
      SignedStatement(
        Statement(by: author, of: subject, Statement.Hash(SIMD4(1, 2, 3, 4))),
        signature: Array(repeating: 0x5A, count: 64))
    }
  }

  private static func configuration(
    _ precision: Precision, in kind: ProtocolKind = .agreed, isWeighted: Bool = false
  ) -> ProtocolConfiguration {
    var training = TrainingParameters(
      steps: steps, gatherEvery: 10, learningRate: LearningRate(initial: 1), momentum: nil)
    training.precision = precision
    training.balance = .adjusted
    var settings = ProtocolSettings(kind: kind)
    settings.memoryCheckEvery = 10
    let rule: any AggregationRule = isWeighted ? FederatedAveraging() : MinimumDiameterAveraging()
    var configuration = ProtocolConfiguration(
      quorums: quorums, training: training, settings: settings, rule: rule, dimension: dimension)
    if precision != .float32 {
      configuration.firstQuantization = Quantization(bits: precision.bits, step: 0, rounding: [rounded])
    }
    return configuration
  }
}

/// Memory with exactly these bytes, `offset` bytes after an aligned address.
private final class FrameMemory {
  let bytes: UnsafeRawBufferPointer
  private let memory: UnsafeMutableRawPointer

  init(_ frame: Slice<UnsafeRawBufferPointer>, misalignedBy offset: Int) {
    memory = .allocate(byteCount: max(1, frame.count + offset), alignment: 16)
    let target = UnsafeMutableRawBufferPointer(start: memory + offset, count: frame.count)
    target.copyBytes(from: frame)
    bytes = UnsafeRawBufferPointer(target)
  }

  deinit { memory.deallocate() }
}
