import ByzNumerics
import ByzProtocol
import ByzTransport
import Testing

/// Each kind of invalid frames has its own error.
@Suite struct MalformedInputTests {
  private static let momentum = frames(
    of: .vector(.momentum, step: 7, Vector([1, 2, 3, 4, 5, 6])), from: .worker(4))
  private static let request = frames(of: .request(.model, step: 7), from: .worker(4))
  private static let modelHash = frames(of: .hash(.model, step: 7, Statement.Hash(otherDigest)), from: .server(2))
  private static let done = frames(of: .done([]), from: .worker(4))
  private static let hello = [codec(.worker(4)).hello]
  private static let refusal = [codec(.worker(4)).refusalHeader, otherDigest]

  /// Replaces the bytes from `offset` of the header.
  private static func changed(_ frames: [[UInt8]], at offset: Int, to bytes: UInt8...) -> [[UInt8]] {
    var frames = frames
    frames[0].replaceSubrange(offset..<offset + bytes.count, with: bytes)
    return frames
  }

  private func expect(_ error: WireError, _ frames: [[UInt8]], at location: SourceLocation = #_sourceLocation) {
    #expect(throws: error, sourceLocation: location) { try decode(frames) }
  }

  /// The other tests change these frames.
  @Test func theUnchangedAreValid() throws {
    for frames in [Self.momentum, Self.request, Self.modelHash, Self.done, Self.hello, Self.refusal] {
      _ = try decode(frames)
    }
  }

  @Test func numberOfFrames() {
    expect(.frameCount(0), [])
    expect(.frameCount(3), Self.momentum + [[]])
    expect(.frameCount(9), Array(repeating: Self.request[0], count: 9))
  }

  @Test func lengthOfTheHeader() {
    expect(.headerLength(0), [[]])
    expect(.headerLength(0), [[], Self.momentum[1]])
    expect(.headerLength(24), Self.momentum.reversed())
    expect(.headerLength(63), [Array(Self.request[0].dropLast())])
    expect(.headerLength(65), [Self.request[0] + [0]])
  }

  @Test func magicAndVersion() {
    for offset in 0..<4 { expect(.magic, Self.changed(Self.request, at: offset, to: 0)) }
    expect(.version(0), Self.changed(Self.request, at: 4, to: 0))
    expect(.version(1), Self.changed(Self.request, at: 4, to: 1))
    expect(.version(0x0102), Self.changed(Self.request, at: 4, to: 2, 1))
  }

  @Test func kind() {
    let known: Set<UInt8> = [
      1, 2, 3, 4, 5, 6, 13, 16, 17, 18, 19, 20, 21, 22, 32, 33, 35, 36, 37, 38, 39, 40, 41, 42, 43, 44, 64,
    ]
    for kind in 0...UInt8.max where !known.contains(kind) {
      expect(.kind(kind), Self.changed(Self.request, at: 6, to: kind))
      expect(.kind(kind), Self.changed(Self.momentum, at: 6, to: kind))
    }
  }

  @Test func aNumberWhereThereIsNone() {
    let done = frames(of: .done([]), from: .worker(4))
    for offset in 12..<16 { expect(.reserved, Self.changed(done, at: offset, to: 1)) }
  }

  @Test func senderThatDoesNotExist() {
    for role in 2...UInt8.max { expect(.sender, Self.changed(Self.request, at: 7, to: role)) }
    expect(.sender, Self.changed(Self.request, at: 8, to: 7))
    expect(.sender, Self.changed(Self.request, at: 7, to: 0, 5))
    // 2^24 and 2^32 - 1.
    expect(.sender, Self.changed(Self.request, at: 8, to: 0, 0, 0, 1))
    expect(.sender, Self.changed(Self.request, at: 8, to: 255, 255, 255, 255))
  }

  @Test func senderOfTheWrongRole() {
    expect(.sender, Self.changed(Self.momentum, at: 7, to: 0))
    for kind in [1, 3] as [UInt8] { expect(.sender, Self.changed(Self.momentum, at: 6, to: kind)) }
    for kind in [18, 19] as [UInt8] { expect(.sender, Self.changed(Self.request, at: 6, to: kind)) }
    // There is a worker-2, but workers send no digests.
    expect(.sender, Self.changed(Self.modelHash, at: 7, to: 1))
  }

  @Test func step() {
    expect(.step(101), Self.changed(Self.momentum, at: 16, to: 101))
    expect(.step(101), Self.changed(Self.request, at: 16, to: 101))
    expect(.step(7 + 1 << 24), Self.changed(Self.request, at: 19, to: 1))
    expect(.step(0xFFFF_FFFF), Self.changed(Self.request, at: 16, to: 255, 255, 255, 255))
    expect(.step(7 + 1 << 31), Self.changed(Self.momentum, at: 19, to: 0x80))
    expect(.step(101), Self.changed(Self.modelHash, at: 16, to: 101))
    expect(.step(7 + 1 << 24), Self.changed(Self.modelHash, at: 19, to: 1))
    expect(.step(7 + 1 << 31), Self.changed(Self.modelHash, at: 19, to: 0x80))
    expect(.step(0xFFFF_FFFF), Self.changed(Self.modelHash, at: 16, to: 255, 255, 255, 255))
    expect(.step(1), Self.changed(Self.done, at: 16, to: 1))
    expect(.step(1), Self.changed(Self.hello, at: 16, to: 1))
    expect(.step(1), Self.changed(Self.refusal, at: 16, to: 1))
  }

  @Test func dimension() {
    expect(.dimension(0), Self.changed(Self.momentum, at: 24, to: 0))
    expect(.dimension(5), Self.changed(Self.momentum, at: 24, to: 5))
    expect(.dimension(7), Self.changed(Self.momentum, at: 24, to: 7))
    expect(.dimension(6 + 1 << 62), Self.changed(Self.momentum, at: 31, to: 0x40))
    expect(.dimension(6), Self.changed(Self.request, at: 24, to: 6))
    // A digest must have no dimension. Neither the model's dimension nor the payload's length is valid.
    for elements in [1, 6, 8, 32] as [UInt8] {
      expect(.dimension(UInt64(elements)), Self.changed(Self.modelHash, at: 24, to: elements))
    }
    expect(.dimension(1 << 56), Self.changed(Self.modelHash, at: 31, to: 1))
    expect(.dimension(1), Self.changed(Self.done, at: 24, to: 1))
    expect(.dimension(1), Self.changed(Self.hello, at: 24, to: 1))
    expect(.dimension(1), Self.changed(Self.refusal, at: 24, to: 1))
  }

  @Test func payload() {
    expect(.payloadLength(0), [Self.momentum[0]])
    expect(.payloadLength(0), [Self.momentum[0], []])
    expect(.payloadLength(23), [Self.momentum[0], Array(Self.momentum[1].dropLast())])
    expect(.payloadLength(25), [Self.momentum[0], Self.momentum[1] + [0]])
    expect(.payloadLength(24), Self.request + [Self.momentum[1]])
    expect(.payloadLength(0), Self.request + [[]])
    expect(.payloadLength(24), Self.done + [Self.momentum[1]])
    expect(.payloadLength(24), Self.hello + [Self.momentum[1]])
    expect(.payloadLength(0), [Self.modelHash[0]])
    expect(.payloadLength(0), [Self.modelHash[0], []])
    expect(.payloadLength(31), [Self.modelHash[0], Array(Self.modelHash[1].dropLast())])
    expect(.payloadLength(33), [Self.modelHash[0], Self.modelHash[1] + [0]])
    // The payload of a vector of 6 elements, and 32 bytes for a vector.
    expect(.payloadLength(24), [Self.modelHash[0], Self.momentum[1]])
    expect(.payloadLength(32), [Self.momentum[0], Self.modelHash[1]])
    expect(.payloadLength(0), [Self.refusal[0]])
    expect(.payloadLength(31), [Self.refusal[0], Array(otherDigest.dropLast())])
    expect(.payloadLength(33), [Self.refusal[0], otherDigest + [0]])
  }

  /// Each step counts once, and no run has more steps.
  @Test func impossibleCounts() throws {
    let header = codec(.server(2)).header(of: .counts(MomentumCounts()))
    func frames(_ fields: [UInt64]) -> [[UInt8]] {
      [header, fields.flatMap { field in (0..<8).map { UInt8(truncatingIfNeeded: field >> (8 * UInt64($0))) } }]
    }
    let good: [UInt64] = [100, 60, 30, 10, 5_000, 0, 89.5.bitPattern, 80.0.bitPattern]
    guard case .message(.counts(let counts), claimed: .server(2)) = try decode(frames(good)) else {
      Issue.record("these counts are those of a run")
      return
    }
    #expect(counts.steps == 100 && counts.inTime == 90 && counts.late == 10 && counts.neededMicroseconds == 5_000)
    // The fields are steps, early, grace, late, two times, and the own and the usual sum of weights.
    let impossible: [(field: Int, value: UInt64)] = [
      (0, 99), (0, 101), (1, 61), (2, 31), (3, 11), (4, 1 << 42), (5, .max), (6, 90.5.bitPattern),
      (6, (-1.0).bitPattern), (6, Double.nan.bitPattern), (7, 101.0.bitPattern),
    ]
    for (field, value) in impossible {
      var fields = good
      fields[field] = value
      expect(.counts, frames(fields))
    }
    expect(.payloadLength(0), [header])
    expect(.payloadLength(56), frames(Array(good.dropLast())))
    expect(.payloadLength(72), frames(good + [0]))
    expect(.sender, Self.changed(frames(good), at: 7, to: 1))
  }

  /// Messages of another topology are recognised whatever they contain, if the sender is readable.
  @Test func otherTopology() throws {
    let foreign = frames(of: .request(.model, step: 7), from: .worker(4), digest: otherDigest)
    #expect(try decode(foreign) == .foreign(claimed: .worker(4), theirs: otherDigest))
    for offset in 32..<64 {
      var theirs = digest
      theirs[offset - 32] ^= 1
      let flipped = Self.changed(Self.momentum, at: offset, to: theirs[offset - 32])
      #expect(try decode(flipped) == .foreign(claimed: .worker(4), theirs: theirs), "byte \(offset)")
    }
    // Steps, dimension and nodes may differ.
    #expect(
      try decode(Self.changed(foreign, at: 16, to: 200)) == .foreign(claimed: .worker(4), theirs: otherDigest))
    #expect(try decode(foreign + [[1, 2]]) == .foreign(claimed: .worker(4), theirs: otherDigest))
    #expect(try decode(Self.changed(foreign, at: 8, to: 7)) == .foreign(claimed: nil, theirs: otherDigest))
    #expect(try decode(Self.changed(foreign, at: 7, to: 2)) == .foreign(claimed: nil, theirs: otherDigest))
    expect(.version(1), Self.changed(foreign, at: 4, to: 1))
    let digestOfIt = frames(of: .hash(.model, step: 7, Statement.Hash(digest)), from: .server(2), digest: otherDigest)
    #expect(try decode(digestOfIt) == .foreign(claimed: .server(2), theirs: otherDigest))
  }

  @Test func refusal() throws {
    let frames = [codec(.server(1), digest: otherDigest).refusalHeader, digest]
    #expect(try decode(frames) == .refusal(claimed: .server(1), theirs: otherDigest, seen: digest))
    #expect(
      try decode(Self.changed(frames, at: 8, to: 5)) == .refusal(claimed: nil, theirs: otherDigest, seen: digest))
  }

  @Test func everyErrorHasAName() {
    let errors: [WireError] = [
      .frameCount(3), .headerLength(1), .magic, .version(2), .kind(0), .reserved, .sender, .step(1), .dimension(1),
      .payloadLength(1), .statement, .counts,
    ]
    // The name of the case.
    for error in errors { #expect("\(error)".split(separator: "(").first.map(String.init) == error.name) }
  }
}
