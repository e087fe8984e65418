import ByzCrypto
import ByzNumerics
import ByzProtocol
import ByzTransport
import Glibc

@testable import CommandSupport

/// Runs a plan on one connection.
struct PlanRunner {
  let plan: Plan
  /// For the node that is played.
  let codec: Codec
  private let peer: ZMTPPeer
  private var generator: SeededGenerator
  private var waiting: [UInt8] = []

  init(_ plan: Plan, as codec: Codec, _ peer: ZMTPPeer, seed: UInt64, connection: Int) {
    self.plan = plan
    self.codec = codec
    self.peer = peer
    // Contents have their own generator, so that plans do not depend on them.
    generator = SeededGenerator(seed: seed, path: [UInt64(connection), 1])
  }

  /// Runs the plan, and returns how far it got.
  mutating func run() -> String {
    let metadata = plan.metadata.flatMap(\.bytes)
    var contents = generator
    let shook = peer.shakeHands(parts: plan.handshake, metadata: metadata, isPipelined: plan.isPipelined) {
      part, bytes in
      guard let damage = plan.damage, damage.part == part else { return bytes }
      return damaged(bytes, damage.kind, &contents)
    }
    for action in plan.actions {
      perform(action)
      if !plan.isBatched { guard flush() else { break } }
    }
    let isTaken = flush()
    switch plan.end {
    case .close, .stay: break
    case .reset: peer.connection.resetAtEnd()
    case .halfClose:
      peer.connection.end(SHUT_WR)
      peer.connection.drain(milliseconds: 50)
    }
    return "\(shook ? "admitted" : "not admitted"), \(isTaken ? "all" : "not all") taken"
  }

  private mutating func flush() -> Bool {
    defer { waiting = [] }
    return waiting.isEmpty || peer.connection.send(waiting)
  }

  private func damaged(_ bytes: [UInt8], _ kind: Plan.Damage, _ contents: inout SeededGenerator) -> [UInt8] {
    var bytes = bytes
    switch kind {
    case .flipped: bytes[contents.index(below: bytes.count)] ^= 1 << contents.index(below: 8)
    case .cut: bytes.removeLast(contents.index(below: bytes.count))
    case .longer: bytes += contents.bytes(contents.size())
    case .random: bytes = contents.bytes(bytes.count)
    case .twice: bytes += bytes
    case .trickled:
      while bytes.count > 1, peer.connection.send([bytes.removeFirst()]) {}
    case .otherVersion where bytes.count == 64: bytes[10] = UInt8(contents.index(below: 5))
    case .otherVersion: break
    }
    return bytes
  }

  private mutating func send(_ content: [UInt8], flags: UInt8 = 0) {
    waiting += peer.message(content, flags: flags)
  }

  private mutating func perform(_ action: Plan.Action) {
    switch action {
    case .empties(let count): for _ in 0..<count { send([]) }
    case .message(let sizes, let isOpen):
      for (index, size) in sizes.enumerated() {
        send(generator.bytes(size), flags: isOpen || index < sizes.count - 1 ? 1 : 0)
      }
    case .longForm(let size):
      let frame = peer.message(generator.bytes(size))
      waiting += frame[0] & 2 != 0 ? frame : [frame[0] | 2] + bigEndian(UInt64(frame[1])) + frame[2...]
    case .endless(let count, let size): for _ in 0..<count { send([UInt8](repeating: 0, count: size), flags: 1) }
    case .dripped(let count):
      let parts = (0..<count).map { _ in peer.message([0], flags: 1) }
      wait { $0.drip(parts) }
    case .proper(let kind): for (content, flags) in proper(kind) { send(content, flags: flags) }
    case .ping(let ttl, let context):
      send(Array("\u{4}PING".utf8) + bigEndian(ttl) + generator.bytes(context), flags: 4)
    case .command(let name, let size):
      send([UInt8(name.utf8.count)] + Array(name.utf8) + generator.bytes(size), flags: 4)
    case .frame(let flags, let announced, let size):
      waiting += flags & 2 == 0 ? [flags, UInt8(truncatingIfNeeded: announced)] : [flags] + bigEndian(announced)
      waiting += generator.bytes(size)
    case .outerFlags(let flags):
      var frame = peer.message(generator.bytes(3))
      frame[0] ^= flags
      waiting += frame
    case .flippedBit:
      var frame = peer.message(generator.bytes(9))
      frame[frame.count - 1 - generator.index(below: min(frame.count, 30))] ^= 1 << generator.index(below: 8)
      waiting += frame
    case .nonce(let change): peer.nonce = peer.nonce &+ UInt64(bitPattern: change)
    case .bytes(let count): waiting += generator.bytes(count)
    case .handshakeAgain(let part): waiting += peer.encode(part, plan.metadata.flatMap(\.bytes))
    case .pause(let milliseconds): wait { $0.pause(milliseconds: milliseconds) }
    case .read(let milliseconds): wait { $0.drain(milliseconds: milliseconds) }
    case .stopReading: wait { $0.end(SHUT_RD) }
    case .stopWriting: wait { $0.end(SHUT_WR) }
    }
  }

  private mutating func wait(_ act: (TCPConnection) -> Void) {
    _ = flush()
    act(peer.connection)
  }

  private mutating func proper(_ kind: Int) -> [([UInt8], UInt8)] {
    let step = generator.index(below: generator.element(of: [1, 100, 10_000]))
    let vector = Vector((0..<codec.dimension).map { _ in generator.normal() })
    func integer(_ message: Message, _ payload: [UInt8]) -> [([UInt8], UInt8)] {
      [(codec.header(of: message), 1), (payload, 0)]
    }
    let elements = vector.withUnsafeBufferPointer { Array(UnsafeRawBufferPointer($0)) }
    switch kind {
    case 0: return [(codec.hello, 0)]
    case 1: return [(codec.header(of: .request(.model, step: step)), 0)]
    case 2: return [(codec.header(of: .request(.gatherModel, step: step)), 0)]
    case 3: return [(codec.header(of: .request(.momentum, step: step)), 0)]
    case 4: return [(codec.header(of: .done([])), 0)]
    case 5: return integer(.vector(.model, step: step, vector), elements)
    case 6: return integer(.vector(.gatherModel, step: step, vector), elements)
    case 7:
      return integer(.vector(.momentum, step: step, vector), elements + generator.bytes(generator.index(below: 5)))
    case 8: return [(codec.refusalHeader, 1), (generator.bytes(32), 0)]
    case 9: return [(generator.bytes(64), 0)]
    case 10: return integer(.counts(MomentumCounts()), generator.bytes(MomentumCounts.length))
    default: return integer(.vector(.momentum, step: step, vector), elements)
    }
  }
}
