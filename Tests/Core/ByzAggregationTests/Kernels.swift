import ByzNumerics
import CKernels

/// The instruction sets of this processor.
let sets = (0...byz_best_instructions().rawValue).compactMap(byz_instructions.init(rawValue:))

/// Copies with no more alignment than floats need.
func misaligned(_ vectors: [Vector]) -> [Vector] {
  vectors.map { vector in
    let owner = Vector([0] + vector.elements)
    return owner.withUnsafeBufferPointer { elements in
      elements.baseAddress.map { Vector(borrowing: $0 + 1, count: vector.count, owner: owner) } ?? vector
    }
  }
}
