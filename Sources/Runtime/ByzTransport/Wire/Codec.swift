import ByzNumerics
import ByzProtocol

/// Encodes messages as frames, and decodes frames.
package struct Codec: Sendable {
  /// The node whose messages this codec encodes.
  package let node: NodeID
  /// What headers carry, and peers must share: the hash of a site's terms, or else `topologyDigest`.
  package let digest: [UInt8]
  /// What signatures cover.
  let topologyDigest: [UInt8]
  let configuration: ProtocolConfiguration
  /// The generation in the headers that this codec writes.
  package var generation = 0

  package init(node: NodeID, digest: [UInt8], terms: [UInt8]? = nil, configuration: ProtocolConfiguration) {
    precondition(digest.count == WireFormat.digestLength, "a topology digest has 32 bytes")
    self.node = node
    self.digest = terms ?? digest
    topologyDigest = digest
    self.configuration = configuration
  }

  /// Whether the node is a site's.
  var hasTerms: Bool { digest != topologyDigest }

  /// The largest frame of an honest peer, in bytes.
  package var maxFrameBytes: Int {
    max(
      WireFormat.maxFrameBytes(dimension: gatherLength), areVectorsSigned ? maxStatementsBytes : 0,
      configuration.maxAgreementMessageBytes, usesPieces ? 0 : configuration.momentumBytes, maxSharesBytes,
      maxReportsBytes)
  }

  private var maxReportsBytes: Int {
    configuration.comparesData ? DataReport.maxLength * configuration.quorums.workers.count : 0
  }

  private var maxSharesBytes: Int { ClassShares.bytesPerClass * configuration.maxClasses }

  private var maxStatementsBytes: Int { SignedStatement.length * configuration.maxStatements }

  /// The most messages that an honest peer sends in a row: models and gathered models of R steps for a lagging peer
  /// and, if vectors are signed, forwarded models and proofs. Each round of an agreement on inputs adds a message, as
  /// do an announcement, a decision, a ping and a pong. Few servers also report and forward the models of a gather.
  package var maxBurst: Int {
    let quorums = configuration.quorums
    let proofs = quorums.servers.byzantine + quorums.workers.byzantine
    let agreeing = configuration.agreesOnInputs ? quorums.servers.byzantine + 5 : 0
    let witnessing = configuration.hasFewServers ? quorums.servers.count : 0
    return 2 * retainedSteps + configuration.maxIncrementsInReply + agreeing + witnessing
      + (areVectorsSigned ? quorums.adoptionQuorum + proofs + 2 : 0)
  }

  /// The number of elements of a gather's vector, the longest that a server makes.
  var gatherLength: Int { configuration.length(of: .gatherModel) }

  /// Whether vectors travel in `Pieces`. If any does, all do.
  var usesPieces: Bool { Pieces.areUsed(for: gatherLength) }

  /// The possible sizes of a vector on a link, in bytes.
  var vectorByteCounts: [Int] {
    [4 * dimension, 4 * gatherLength, configuration.momentumBytes, configuration.incrementBytes]
  }

  /// How long a busy host may take to copy, write or hash a vector: at 10 MB/s.
  var handlingTime: Duration { .seconds(4 * Double(gatherLength) / 10e6) }

  /// Whether vectors are signed.
  package var areVectorsSigned: Bool { configuration.areVectorsSigned }

  /// The number of parameters, d.
  package var dimension: Int { configuration.dimension }

  /// The nodes that connect to this one if it is a server.
  package var connectingPeers: [NodeID] {
    configuration.quorums.nodeIDs.filter { $0 > node }
  }

  /// The number of steps for which nodes keep vectors, R.
  package var retainedSteps: Int { configuration.settings.retainedSteps }

  /// The codec of another node of the same run.
  package func with(node: NodeID) -> Codec {
    var codec = Codec(node: node, digest: topologyDigest, terms: digest, configuration: configuration)
    codec.generation = generation
    return codec
  }
}

// MARK: - Writing

extension Codec {
  /// The header of `message`.
  ///
  /// - Parameters:
  ///   - message: the message to send.
  ///   - number: the number that `InFlight` gave it.
  package func header(of message: Message, number: UInt32 = 0) -> [UInt8] {
    switch message {
    case .vector(let kind, let step, let vector):
      header(kind.wireKind, number: number, step: step, elements: vector.count)
    case .forwarded(let kind, let step, let vector, let author):
      with(node: author).header(kind.forwardedKind, number: number, step: step, elements: vector.count)
    case .request(let kind, let step): header(kind.requestKind, number: number, step: step)
    case .increment(let step, let increment): header(.increment, number: number, step: step, elements: increment.count)
    case .incrementRequest(let step, let base): header(.incrementRequest, number: number, step: step, elements: base)
    case .hash(let kind, let step, _): header(kind == .model ? .modelHash : .gatherModelHash, step: step)
    case .agreement(let message):
      header(message.instance.kind == .momentum ? .momentumAgreement : .gatherAgreement, step: message.instance.step)
    case .input(let instance, _, let author):
      header(instance.kind == .momentum ? .momentumInput : .gatherInput, step: instance.step, elements: author.index)
    case .resumption: header(.resumption)
    case .generation: header(.generation)
    case .statements(let topic, _): header(.statements, elements: Int(topic.rawValue))
    case .counts: header(.counts)
    case .classShares: header(.classShares)
    case .examples(let count): header(.examples, elements: count)
    case .dataReports: header(.dataReports)
    case .ping(let step): header(.ping, step: step)
    case .pong(let step): header(.pong, step: step)
    case .left(let step): header(.left, step: step)
    case .done: header(.done)
    }
  }

  /// The message number in a valid header.
  package func number(in header: UnsafeRawBufferPointer) -> UInt32 {
    UInt32(littleEndian: header.loadUnaligned(fromByteOffset: 12, as: UInt32.self))
  }

  /// The sender's generation in a valid header.
  package func generation(in header: UnsafeRawBufferPointer) -> Int {
    Int(UInt32(littleEndian: header.loadUnaligned(fromByteOffset: 20, as: UInt32.self)))
  }

  /// The hello, which is a single frame.
  package var hello: [UInt8] { header(.hello) }

  /// The single frame that acknowledges the pieces up to `sequence`.
  package func credit(upTo sequence: UInt64) -> [UInt8] { header(.credit, elements: Int(truncatingIfNeeded: sequence)) }

  /// The header of a refusal, which answers a message of another topology. The payload is that topology's digest.
  package var refusalHeader: [UInt8] { header(.refusal) }

  /// The frames that tell a peer the `states` of this node's links.
  func frames(claiming states: [NodeID: LinkState], isTest: Bool) -> (header: [UInt8], payload: [UInt8]) {
    let codes = configuration.quorums.peers(of: node).map { LinkState.allCases.firstIndex(of: states[$0] ?? .absent) }
    return (header(.claims, elements: isTest ? 1 : 0), codes.map { UInt8($0 ?? 0) })
  }

  private func header(_ kind: WireFormat.Kind, number: UInt32 = 0, step: Int = 0, elements: Int = 0) -> [UInt8] {
    var bytes = WireFormat.magic
    bytes.reserveCapacity(WireFormat.headerLength)
    bytes.append(littleEndian: WireFormat.version)
    bytes.append(kind.rawValue)
    bytes.append(node.role == .server ? 0 : 1)
    bytes.append(littleEndian: UInt32(node.index))
    bytes.append(littleEndian: number)
    bytes.append(littleEndian: UInt32(clamping: step))
    bytes.append(littleEndian: UInt32(kind.hasGeneration ? generation : 0))
    bytes.append(littleEndian: UInt64(truncatingIfNeeded: elements))
    return bytes + digest
  }
}

extension VectorKind {
  fileprivate var wireKind: WireFormat.Kind {
    switch self {
    case .model: .model
    case .momentum: .momentum
    case .gatherModel: .gatherModel
    case .checkpoint: .checkpoint
    case .finalModel: .finalModel
    }
  }

  fileprivate var forwardedKind: WireFormat.Kind {
    switch self {
    case .model: .forwardedModel
    case .checkpoint: .forwardedCheckpoint
    case .gatherModel: .forwardedGatherModel
    case .momentum, .finalModel: preconditionFailure("no node forwards a vector of kind \(self)")
    }
  }

  fileprivate var requestKind: WireFormat.Kind {
    switch self {
    case .model: .modelRequest
    case .momentum: .momentumRequest
    case .gatherModel: .gatherModelRequest
    case .checkpoint: .checkpointRequest
    case .finalModel: .finalModelRequest
    }
  }
}

extension [UInt8] {
  mutating func append(littleEndian value: some FixedWidthInteger) {
    Swift.withUnsafeBytes(of: value.littleEndian) { append(contentsOf: $0) }
  }
}

// MARK: - Reading

extension Codec {
  /// Decodes the frames of a message. Nothing is used before all of it is valid.
  ///
  /// - Parameters:
  ///   - frames: the frames of one message.
  ///   - owner: keeps the memory alive. A vector borrows its elements from the second frame. If this is a
  ///     `VectorFile`, it has exactly that frame.
  /// - Throws: `WireError` for the first invalid part.
  package func decode(_ frames: [UnsafeRawBufferPointer], owner: AnyObject) throws(WireError) -> Frame {
    if let first = frames.first { try WireFormat.checkVersion(of: first) }
    guard (1...2).contains(frames.count) else { throw .frameCount(frames.count) }
    let fields = try HeaderFields(frames[0])
    let claimed = sender(of: fields)
    let payload = frames.count == 2 ? frames[1] : nil
    if fields.kind == .refusal {
      return .refusal(claimed: claimed, theirs: fields.digest, seen: try digest(in: payload, of: fields, at: 0))
    }
    guard fields.digest == digest else { return .foreign(claimed: claimed, theirs: fields.digest) }
    guard let claimed else { throw .sender }
    if fields.kind == .hello {
      try requireNothing(in: fields, payload)
      return .hello(claimed: claimed)
    }
    if fields.kind == .credit {
      guard fields.step == 0 else { throw .step(fields.step) }
      if let payload { throw .payloadLength(payload.count) }
      return .credit(fields.elements, claimed: claimed)
    }
    if fields.kind == .claims { return try claims(of: claimed, fields, payload) }
    let message = try message(fields, payload, owner: owner)
    guard message.traits.senders.contains(claimed.role) else { throw .sender }
    return .message(message, claimed: claimed)
  }

  private func claims(of sender: NodeID, _ fields: HeaderFields, _ payload: UnsafeRawBufferPointer?) throws(WireError)
    -> Frame
  {
    let peers = configuration.quorums.peers(of: sender)
    guard let payload, payload.count == peers.count else { throw .payloadLength(payload?.count ?? 0) }
    let states = LinkState.allCases
    guard fields.step == 0, fields.elements <= 1, payload.allSatisfy({ $0 < states.count }) else { throw .claims }
    let byPeer = Dictionary(uniqueKeysWithValues: zip(peers, payload.map { states[Int($0)] }))
    return .claims(byPeer, isTest: fields.elements == 1, claimed: sender)
  }

  /// The node that the header of a vector names; nil if `frame` is not such a header of this topology, or names no node
  /// of the run.
  package func claimedAuthor(ofVectorIn frame: UnsafeRawBufferPointer) -> NodeID? {
    guard let fields = try? HeaderFields(frame), fields.digest == digest else { return nil }
    switch fields.kind {
    case .model, .momentum, .gatherModel, .checkpoint, .forwardedModel, .forwardedCheckpoint, .forwardedGatherModel,
      .momentumInput, .gatherInput, .increment, .finalModel:
      return sender(of: fields)
    default:
      return nil
    }
  }

  private func sender(of fields: HeaderFields) -> NodeID? {
    guard fields.role <= 1 else { return nil }
    let claimed = NodeID(fields.role == 0 ? .server : .worker, Int(fields.index))
    return configuration.quorums.contains(claimed) ? claimed : nil
  }

  private func message(
    _ fields: HeaderFields, _ payload: UnsafeRawBufferPointer?, owner: AnyObject
  ) throws(WireError) -> Message {
    switch fields.kind {
    case .model: return try vector(.model, fields, payload, owner)
    case .momentum: return try vector(.momentum, fields, payload, owner)
    case .gatherModel: return try vector(.gatherModel, fields, payload, owner)
    case .checkpoint: return try vector(.checkpoint, fields, payload, owner)
    case .finalModel: return try vector(.finalModel, fields, payload, owner)
    case .forwardedModel: return try forwarded(.model, fields, payload, owner)
    case .forwardedCheckpoint: return try forwarded(.checkpoint, fields, payload, owner)
    case .forwardedGatherModel: return try forwarded(.gatherModel, fields, payload, owner)
    case .modelRequest: return .request(.model, step: try step(of: fields, without: payload))
    case .momentumRequest: return .request(.momentum, step: try step(of: fields, without: payload))
    case .gatherModelRequest: return .request(.gatherModel, step: try step(of: fields, without: payload))
    case .checkpointRequest: return .request(.checkpoint, step: try step(of: fields, without: payload))
    case .finalModelRequest: return .request(.finalModel, step: try step(of: fields, without: payload))
    case .increment:
      let step = try step(of: fields)
      guard let format = configuration.quantization(at: step) else { throw .kind(fields.kind.rawValue) }
      guard fields.elements == dimension else { throw .dimension(fields.elements) }
      return .increment(step: step, try vector(in: payload, count: dimension, as: format, owner))
    case .incrementRequest:
      guard fields.elements <= fields.step else { throw .step(fields.elements) }
      if let payload { throw .payloadLength(payload.count) }
      return .incrementRequest(step: try step(of: fields), base: Int(fields.elements))
    case .modelHash, .gatherModelHash:
      let hash = Statement.Hash(try digest(in: payload, of: fields, at: try step(of: fields)))
      return .hash(fields.kind == .modelHash ? .model : .gatherModel, step: Int(fields.step), hash)
    case .momentumAgreement, .gatherAgreement:
      let instance = try instance(of: fields, isOfStep: fields.kind == .momentumAgreement)
      guard fields.elements == 0 else { throw .dimension(fields.elements) }
      guard let message = payload.flatMap({ AgreementMessage($0, of: instance, in: configuration) }) else {
        throw .agreement
      }
      return .agreement(message)
    case .momentumInput, .gatherInput:
      let instance = try instance(of: fields, isOfStep: fields.kind == .momentumInput)
      let author = NodeID(instance.kind.sender, Int(UInt32(clamping: fields.elements)))
      guard configuration.quorums.contains(author) else { throw .sender }
      let format = configuration.quantization(of: instance.kind, at: instance.step)
      let count = configuration.length(of: instance.kind)
      return .input(instance, try vector(in: payload, count: count, as: format, owner), of: author)
    case .resumption:
      try requireNothing(in: fields, nil)
      guard let payload, let vote = ResumeVote(payload, steps: configuration.training.steps) else {
        throw .payloadLength(payload?.count ?? 0)
      }
      return .resumption(vote)
    case .generation:
      try requireNothing(in: fields, nil)
      guard let vote = payload.flatMap(GenerationVote.init) else { throw .payloadLength(payload?.count ?? 0) }
      return .generation(vote)
    case .statements:
      guard areVectorsSigned else { throw .kind(fields.kind.rawValue) }
      guard fields.step == 0 else { throw .step(fields.step) }
      guard let topic = StatementTopic(rawValue: UInt8(clamping: fields.elements)) else {
        throw .dimension(fields.elements)
      }
      return .statements(topic, try statements(in: payload))
    case .counts:
      try requireNothing(in: fields, nil)
      guard let payload, payload.count == MomentumCounts.length else { throw .payloadLength(payload?.count ?? 0) }
      guard let counts = MomentumCounts(payload, steps: configuration.training.steps) else { throw .counts }
      return .counts(counts)
    case .classShares:
      try requireNothing(in: fields, nil)
      guard let payload, payload.count <= maxSharesBytes else { throw .payloadLength(payload?.count ?? 0) }
      guard let shares = ClassShares(payload) else { throw .classShares }
      return .classShares(shares)
    case .examples:
      guard configuration.equalizesWork else { throw .kind(fields.kind.rawValue) }
      guard fields.step == 0 else { throw .step(fields.step) }
      if let payload { throw .payloadLength(payload.count) }
      guard let count = Int(exactly: fields.elements) else { throw .dimension(fields.elements) }
      return .examples(count)
    case .dataReports:
      try requireNothing(in: fields, nil)
      guard let payload, payload.count <= maxReportsBytes else { throw .payloadLength(payload?.count ?? 0) }
      guard let reports = DataReports(payload) else { throw .dataReports }
      return .dataReports(reports)
    case .ping: return .ping(step: try step(of: fields, without: payload))
    case .pong: return .pong(step: try step(of: fields, without: payload))
    case .left: return .left(step: try step(of: fields, without: payload))
    case .done:
      try requireNothing(in: fields, areVectorsSigned ? nil : payload)
      return .done(payload == nil ? [] : try statements(in: payload))
    case .refusal, .hello, .credit, .claims: throw .kind(fields.kind.rawValue)
    }
  }

  private func forwarded(
    _ kind: VectorKind, _ fields: HeaderFields, _ payload: UnsafeRawBufferPointer?, _ owner: AnyObject
  ) throws(WireError) -> Message {
    guard configuration.forwards(kind) else { throw .kind(fields.kind.rawValue) }
    guard case .vector(_, let step, let vector) = try vector(kind, fields, payload, owner),
      let author = sender(of: fields), author.role == .server
    else { throw .sender }
    return .forwarded(kind, step: step, vector, of: author)
  }

  private func instance(of fields: HeaderFields, isOfStep: Bool) throws(WireError) -> InstanceID {
    guard configuration.agreesOnInputs else { throw .kind(fields.kind.rawValue) }
    return InstanceID(isOfStep ? .momentum : .gatherModel, step: try step(of: fields))
  }

  /// Decodes a signed statement; nil if no node of this run can make it.
  package func statement(at bytes: UnsafeRawBufferPointer) -> SignedStatement? {
    SignedStatement(at: bytes, in: configuration.quorums, steps: configuration.modelSteps)
  }

  private func statements(in payload: UnsafeRawBufferPointer?) throws(WireError) -> [SignedStatement] {
    let length = SignedStatement.length
    guard let payload, !payload.isEmpty, payload.count % length == 0, payload.count <= maxStatementsBytes else {
      throw .payloadLength(payload?.count ?? 0)
    }
    var statements: [SignedStatement] = []
    for start in stride(from: 0, to: payload.count, by: length) {
      guard let signed = statement(at: UnsafeRawBufferPointer(rebasing: payload[start..<start + length])) else {
        throw .statement
      }
      statements.append(signed)
    }
    return statements
  }

  /// Checks that a message has no step, vector or payload.
  private func requireNothing(in fields: HeaderFields, _ payload: UnsafeRawBufferPointer?) throws(WireError) {
    guard fields.step == 0 else { throw .step(fields.step) }
    _ = try step(of: fields, without: payload)
  }

  private func step(of fields: HeaderFields) throws(WireError) -> Int {
    guard fields.step < UInt64(configuration.modelSteps) else { throw .step(fields.step) }
    return Int(fields.step)
  }

  private func step(
    of fields: HeaderFields, without payload: UnsafeRawBufferPointer?
  ) throws(WireError) -> Int {
    let step = try step(of: fields)
    guard fields.elements == 0 else { throw .dimension(fields.elements) }
    guard payload == nil else { throw .payloadLength(payload?.count ?? 0) }
    return step
  }

  private func vector(
    _ kind: VectorKind, _ fields: HeaderFields, _ payload: UnsafeRawBufferPointer?, _ owner: AnyObject
  ) throws(WireError) -> Message {
    let step = try step(of: fields)
    let count = configuration.length(of: kind)
    guard fields.elements == count else { throw .dimension(fields.elements) }
    let format = configuration.quantization(of: kind, at: step)
    return .vector(kind, step: step, try vector(in: payload, count: count, as: format, owner))
  }

  private func vector(
    in payload: UnsafeRawBufferPointer?, count: Int, as format: Quantization?, _ owner: AnyObject
  ) throws(WireError) -> Vector {
    guard let payload, payload.count == format?.byteCount(elements: count) ?? 4 * count else {
      throw .payloadLength(payload?.count ?? 0)
    }
    // Floats borrow an aligned payload, as large frames have. Others are copied.
    if let base = payload.baseAddress, format != nil || Int(bitPattern: base) % MemoryLayout<Float>.alignment == 0 {
      return Vector(at: base, count: count, quantization: format, owner: owner)
    }
    return Vector(uninitialized: count) { UnsafeMutableRawBufferPointer($0).copyMemory(from: payload) }
  }

  private func digest(
    in payload: UnsafeRawBufferPointer?, of fields: HeaderFields, at step: Int
  ) throws(WireError) -> [UInt8] {
    guard let payload, payload.count == WireFormat.digestLength else { throw .payloadLength(payload?.count ?? 0) }
    guard fields.step == UInt64(step) else { throw .step(fields.step) }
    guard fields.elements == 0 else { throw .dimension(fields.elements) }
    return Array(payload)
  }
}

/// The fields of a header. `init` checks only magic, version and kind, and that the message number is 0 in kinds
/// without one.
private struct HeaderFields {
  let kind: WireFormat.Kind
  let role: UInt8
  let index: UInt32
  let step: UInt64
  let elements: UInt64
  let digest: [UInt8]

  init(_ bytes: UnsafeRawBufferPointer) throws(WireError) {
    guard bytes.count == WireFormat.headerLength else { throw .headerLength(bytes.count) }
    guard bytes[0..<4].elementsEqual(WireFormat.magic) else { throw .magic }
    try WireFormat.checkVersion(of: bytes)
    guard let kind = WireFormat.Kind(rawValue: bytes[6]) else { throw .kind(bytes[6]) }
    guard kind.hasNumber || bytes.loadUnaligned(fromByteOffset: 12, as: UInt32.self) == 0 else { throw .reserved }
    guard kind.hasGeneration || bytes.loadUnaligned(fromByteOffset: 20, as: UInt32.self) == 0 else { throw .reserved }
    self.kind = kind
    role = bytes[7]
    index = UInt32(littleEndian: bytes.loadUnaligned(fromByteOffset: 8, as: UInt32.self))
    step = UInt64(UInt32(littleEndian: bytes.loadUnaligned(fromByteOffset: 16, as: UInt32.self)))
    elements = UInt64(littleEndian: bytes.loadUnaligned(fromByteOffset: 24, as: UInt64.self))
    digest = Array(bytes[32..<64])
  }
}
