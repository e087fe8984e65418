import ByzAggregation
import ByzNumerics
import ByzProtocol
import ByzTransport

/// A run of 5 servers, 7 workers, 100 steps and 6 parameters.
let configuration = ProtocolConfiguration(
  quorums: Quorums(servers: (5, 1), workers: (7, 2)),
  training: TrainingParameters(steps: 100, gatherEvery: 10, learningRate: LearningRate(initial: 1), momentum: nil),
  settings: ProtocolSettings(), rule: MinimumDiameterAveraging(), dimension: 6)

/// Each byte is different.
let digest = (0..<32).map { UInt8(0xA0 + $0) }
let otherDigest = (0..<32).map { UInt8(0x40 + $0) }

func codec(_ node: NodeID, digest: [UInt8] = digest) -> Codec {
  Codec(node: node, digest: digest, configuration: configuration)
}

/// The memory of a frame, `offset` bytes after an aligned address.
final class FrameMemory {
  let bytes: UnsafeRawBufferPointer
  private let memory: UnsafeMutableRawPointer

  init(_ frame: [UInt8], misalignedBy offset: Int = 0) {
    memory = .allocate(byteCount: frame.count + offset + 1, alignment: 64)
    let target = memory + offset
    frame.withUnsafeBytes { if let source = $0.baseAddress { target.copyMemory(from: source, byteCount: frame.count) } }
    bytes = UnsafeRawBufferPointer(start: target, count: frame.count)
  }

  deinit { memory.deallocate() }
}

final class Frames {
  let memories: [FrameMemory]

  init(_ memories: [FrameMemory]) { self.memories = memories }
}

/// Decodes `frames` at server 0, from memory that is released with the result.
func decode(_ frames: [[UInt8]], misalignedBy offset: Int = 0) throws(WireError) -> Frame {
  let owner = Frames(frames.map { FrameMemory($0, misalignedBy: offset) })
  return try codec(.server(0)).decode(owner.memories.map(\.bytes), owner: owner)
}

func frames(of message: Message, from sender: NodeID, digest: [UInt8] = digest) -> [[UInt8]] {
  let header = codec(sender, digest: digest).header(of: message)
  switch message {
  case .vector(_, _, let vector), .forwarded(_, _, let vector, _), .input(_, let vector, _),
    .increment(_, let vector):
    return [header, bytes(of: vector)]
  case .hash(_, _, let digest): return [header, digest.bytes]
  case .agreement(let message): return [header, message.bytes]
  case .resumption(let vote): return [header, vote.bytes]
  case .generation(let vote): return [header, vote.bytes]
  case .statements(_, let statements): return [header, statements.flatMap(\.bytes)]
  case .classShares(let shares): return [header, shares.bytes]
  case .dataReports(let reports): return [header, reports.bytes]
  case .counts(let counts): return [header, counts.bytes]
  case .request, .incrementRequest, .ping, .pong, .left, .examples, .done: return [header]
  }
}

func bytes(of vector: Vector) -> [UInt8] { vector.withUnsafeBufferPointer { Array(UnsafeRawBufferPointer($0)) } }

extension SeededGenerator {
  /// A random vector, including infinities, NaNs and denormals.
  mutating func vector() -> Vector {
    Vector((0..<configuration.dimension).map { _ in Float(bitPattern: UInt32(truncatingIfNeeded: next())) })
  }

  mutating func modelHash() -> Statement.Hash {
    Statement.Hash((0..<32).map { _ in UInt8(truncatingIfNeeded: next()) })
  }

  mutating func kind() -> VectorKind { VectorKind.allCases[index(below: VectorKind.allCases.count)] }

  mutating func message() -> Message {
    let step = index(below: configuration.training.steps)
    switch index(below: 8) {
    case 7:
      var counts = MomentumCounts()
      counts.steps = step
      counts.early = index(below: step + 1)
      counts.late = step - counts.early
      counts.used = Double(index(below: 4 * counts.early + 1)) / 4
      counts.neededMicroseconds = index(below: 1 << 30)
      return .counts(counts)
    case 6 where index(below: 2) == 0:
      let record = GenerationRecord(entered: index(below: 300), ready: index(below: 300))
      return .generation(
        GenerationVote(record, isRestarted: step % 2 == 0, isComplaining: step % 3 == 0, isWaiting: step % 5 == 0))
    case 6:
      let steps = (0..<index(below: 20)).map { _ in index(below: configuration.training.steps) }
      return .resumption(
        ResumeVote(saved: Set(steps), ready: Set(steps.prefix(3)), isWaiting: index(below: 2) == 1))
    case 0, 1: return .vector(kind(), step: step, vector())
    case 2, 3: return .request(kind(), step: step)
    case 4: return .hash(.model, step: step, modelHash())
    default: return .done([])
    }
  }

  /// A node that may send `message`.
  mutating func sender(of message: Message) -> NodeID {
    let senders = Role.allCases.filter(message.traits.senders.contains)
    let role = senders[index(below: senders.count)]
    return NodeID(role, index(below: role == .server ? 5 : 7))
  }
}
