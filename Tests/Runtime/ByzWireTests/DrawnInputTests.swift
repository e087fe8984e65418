import ByzNumerics
import ByzProtocol
import ByzTransport
import Testing

/// Decoding any input ends with a named error, or with a message that is valid in this run.
@Suite struct DrawnInputTests {
  /// Valid frames with random damage, and random bytes.
  private func draw(_ generator: inout SeededGenerator) -> [[UInt8]] {
    if generator.index(below: 10) == 0 { return noise(&generator) }
    let message = generator.message()
    var drawn = frames(of: message, from: generator.sender(of: message))
    if generator.index(below: 12) == 0 { drawn = [codec(.server(1), digest: otherDigest).refusalHeader, digest] }
    if generator.index(below: 12) == 0 { drawn = [codec(.server(1)).hello] }
    for _ in 0..<generator.index(below: 3) { damage(&drawn, &generator) }
    return drawn
  }

  private func noise(_ generator: inout SeededGenerator) -> [[UInt8]] {
    let lengths = [0, 1, 24, 32, 63, 64, 65, 200]
    return (0..<generator.index(below: 5)).map { _ in
      let length = lengths[generator.index(below: lengths.count)]
      return (0..<length).map { _ in UInt8(truncatingIfNeeded: generator.next()) }
    }
  }

  private func damage(_ frames: inout [[UInt8]], _ generator: inout SeededGenerator) {
    guard !frames.isEmpty else { return }
    let frame = generator.index(below: frames.count)
    let count = frames[frame].count
    let byte = UInt8(truncatingIfNeeded: generator.next())
    switch generator.index(below: 9) {
    case 0: frames[frame] = Array(frames[frame].prefix(generator.index(below: count + 1)))
    case 1: frames[frame].append(byte)
    case 2: frames.remove(at: frame)
    case 3: frames.append(frames[frame])
    case 4: frames.reverse()
    case 5 where count > 0: frames[frame][generator.index(below: count)] ^= 1 << (byte & 7)
    case 6 where count > 0: frames[frame][generator.index(below: count)] = byte
    // Small numbers between magic and digest are often meaningful.
    default: if count >= 32 { frames[frame][4 + generator.index(below: 28)] = byte & 0x23 }
    }
  }

  @Test func onlyMessagesOfTheRunAreAccepted() {
    var messages = 0
    var foreign = 0
    var refusals = 0
    var hellos = 0
    var errors: Set<String> = []
    for seed in 0..<20_000 as Range<UInt64> {
      var generator = SeededGenerator(seed: seed)
      let frames = draw(&generator)
      do throws(WireError) {
        switch try decode(frames, misalignedBy: generator.index(below: 4)) {
        case .message(let message, let claimed):
          messages += 1
          #expect(isOfTheRun(message, claimed), "seed \(seed): \(message) from \(claimed)")
          // Encoding the message again gives the input.
          let number = frames[0].withUnsafeBytes { codec(claimed).number(in: $0) }
          var sender = codec(claimed)
          sender.generation = frames[0].withUnsafeBytes(sender.generation(in:))
          let header = sender.header(of: message, number: number)
          #expect([header] + ByzWireTests.frames(of: message, from: claimed).dropFirst() == frames, "seed \(seed)")
        case .claims(let states, _, let claimed):
          #expect(states.keys.sorted() == configuration.quorums.peers(of: claimed), "seed \(seed)")
        case .hello(let claimed):
          hellos += 1
          #expect(configuration.quorums.contains(claimed) && [codec(claimed).hello] == frames, "seed \(seed)")
        case .credit(let sequence, let claimed):
          #expect([codec(claimed).credit(upTo: sequence)] == frames, "seed \(seed)")
        case .foreign(let claimed, let theirs):
          foreign += 1
          #expect(claimed.map(configuration.quorums.contains) ?? true, "seed \(seed)")
          #expect(theirs != digest && theirs.count == 32, "seed \(seed)")
        case .refusal(let claimed, let theirs, let seen):
          refusals += 1
          #expect(claimed.map(configuration.quorums.contains) ?? true, "seed \(seed)")
          #expect(theirs.count == 32 && seen.count == 32, "seed \(seed)")
        }
      } catch {
        errors.insert(error.name)
      }
    }
    // The inputs must cover all cases.
    #expect(messages > 4000 && foreign > 200 && refusals > 200 && hellos > 200)
    #expect(errors.count == 11, "\(errors)")
  }

  private func isOfTheRun(_ message: Message, _ claimed: NodeID) -> Bool {
    guard configuration.quorums.contains(claimed), message.traits.senders.contains(claimed.role) else { return false }
    switch message {
    case .vector(_, let step, let vector): return (0..<100).contains(step) && vector.count == 6
    case .request(_, let step), .hash(_, let step, _), .left(let step): return (0..<100).contains(step)
    // Vectors are not signed in this run, and servers do not agree on inputs.
    case .forwarded, .statements, .agreement, .input: return false
    case .resumption(let vote):
      let steps = vote.saved.union(vote.ready)
      return steps.allSatisfy((0..<100).contains) && max(vote.saved.count, vote.ready.count) <= ResumeVote.maxSteps
    case .generation(let vote): return vote.record.entered <= vote.record.ready
    case .classShares, .examples, .dataReports: return false
    case .counts(let counts): return counts.isPossible(in: 100)
    case .increment: return false
    case .incrementRequest(let step, let base): return (0..<step).contains(base) && step < configuration.modelSteps
    case .ping, .pong, .done: return true
    }
  }
}
