import ByzNumerics
import Synchronization

/// The newest model of any simulated server. Servers that agree on inputs compute the same one, one after the other.
final class LastModel: Sendable {
  private let last = Mutex<Vector?>(nil)

  /// The previous model if that is equal, and else `model`.
  func shared(_ model: Vector) -> Vector {
    last.withLock { last in
      if let last, last == model { return last }
      last = model
      return model
    }
  }
}
