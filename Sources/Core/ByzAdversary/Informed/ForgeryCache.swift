import ByzNumerics
import Synchronization

/// Forged vectors that accomplices in one process share. Most of them forge from the same momentums, so only the first
/// computes the vector. The others send it too, and continue with the state of the first.
final class ForgeryCache: Sendable {
  private struct Entry {
    let step: Int
    let samples: [Vector]
    let forgeries: [Vector]
    let state: AttackState

    func matches(_ observed: StepObservation) -> Bool {
      step == observed.step && samples.elementsEqual(observed.samples) { $0 === $1 }
    }
  }

  /// The last forged vector of each fault, by the fault's specification.
  private let entries = Mutex<[String: Entry]>([:])
  private let sharedZeros = Mutex<Vector?>(nil)

  /// - Precondition: `count` is the same in every call.
  func zeros(_ count: Int) -> Vector {
    sharedZeros.withLock { sharedZeros in
      let zeros = sharedZeros ?? Vector(repeating: 0, count: count)
      sharedZeros = zeros
      return zeros
    }
  }

  /// A cached `forge` of the workers that have `fault`.
  func caching(_ fault: String, _ forge: @escaping InformedAttack.Forge) -> InformedAttack.Forge {
    { [self] observed, state in
      if let entry = entries.withLock({ $0[fault] }), entry.matches(observed) {
        state = entry.state
        return entry.forgeries
      }
      let forgeries = forge(observed, &state)
      let entry = Entry(step: observed.step, samples: observed.samples, forgeries: forgeries, state: state)
      entries.withLock { $0[fault] = entry }
      return forgeries
    }
  }
}
