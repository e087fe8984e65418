import ByzNumerics
import ByzProtocol

/// Flips random bits in the header or the vector of a `share` of the messages, independently for each receiver.
struct Corrupt: Fault {
  /// Damaged header bytes have positions below this, which wrap around in a shorter header (see ``Damage``).
  private static let headerBytes = 64

  let share: Float
  let bytes: Int
  var generator: SeededGenerator

  mutating func rewrite(_ action: Action) -> [Action] {
    // Another fault has already damaged this message.
    if case .garble = action { return [action] }
    guard let (message, receivers) = action.transmission else { return [action] }
    return receivers.map { receiver in
      guard generator.uniform() < share else { return action.addressed(to: [receiver]) }
      if case .vector(let kind, let step, let vector) = message, generator.index(below: 2) == 0 {
        return .send(.vector(kind, step: step, damaged(vector)), to: [receiver])
      }
      return .garble(message, to: [receiver], (0..<bytes).map { _ in damage(below: Self.headerBytes) })
    }
  }

  private mutating func damaged(_ vector: Vector) -> Vector {
    guard vector.count > 0 else { return vector }
    var elements = vector.elements
    for _ in 0..<bytes {
      let damage = damage(below: 4 * elements.count)
      let bits = elements[damage.byte / 4].bitPattern ^ (UInt32(damage.bits) << UInt32(8 * (damage.byte % 4)))
      elements[damage.byte / 4] = Float(bitPattern: bits)
    }
    return Vector(elements)
  }

  private mutating func damage(below count: Int) -> Damage {
    Damage(byte: generator.index(below: count), bits: UInt8(1 + generator.index(below: 255)))
  }
}
