import ByzNumerics
import ByzProtocol
import Testing

@testable import ByzTransport

struct QuantizedVectorTests {
  private static let zeros = Vector(repeating: 0, count: 6)

  private func block(scale: UInt16) -> [UInt8] {
    [UInt8(scale & 255), UInt8(scale >> 8), 1, 2, 3, 4, 5, 255] + Array(repeating: 0, count: 122)
  }

  private func decode(
    _ payload: [UInt8], as message: Message = .increment(step: 3, zeros), in precision: Precision = .int8
  )
    throws(WireError) -> Vector?
  {
    var training = configuration.training
    training.precision = precision
    var quantized = ProtocolConfiguration(
      quorums: configuration.quorums, training: training, settings: configuration.settings, rule: configuration.rule,
      dimension: configuration.dimension)
    if precision != .float32 {
      quantized.firstQuantization = Quantization(bits: precision.bits, step: 0, rounding: [0..<configuration.dimension])
    }
    let codec = Codec(
      node: message.traits.senders == .workers ? .worker(1) : .server(0), digest: digest, configuration: quantized)
    let frames = Frames([FrameMemory(codec.header(of: message)), FrameMemory(payload, misalignedBy: 1)])
    guard case .message(let decoded, _) = try codec.decode(frames.memories.map(\.bytes), owner: frames) else {
      return nil
    }
    return decoded.vector
  }

  @Test func aBlockIsAScaleAndIntegers() throws {
    // The scale is 2^22.
    #expect(try decode(block(scale: 0x4A80))?.elements == [2, 32, 162, 512, 1250, -2])
  }

  /// Machines count and drop what is not finite.
  @Test(arguments: [0, 0x0D7F, 0x7181, 0x7F80, 0x7FC0, 0xBF80] as [UInt16])
  func anInvalidScaleIsNotFinite(scale: UInt16) throws {
    #expect(try decode(block(scale: scale))?.isFinite == false)
  }

  @Test func theKindAndTheRunDecideTheFormat() {
    let block = block(scale: 0x4000)
    #expect(throws: WireError.kind(15)) { try decode(block, in: .float32) }
    #expect(throws: WireError.payloadLength(130)) { try decode(block, in: .int4) }
    #expect(throws: WireError.payloadLength(130)) { try decode(block, as: .vector(.model, step: 3, Self.zeros)) }
    #expect(throws: WireError.payloadLength(24)) {
      try decode(Array(block.prefix(24)), as: .vector(.momentum, step: 3, Self.zeros))
    }
  }
}
