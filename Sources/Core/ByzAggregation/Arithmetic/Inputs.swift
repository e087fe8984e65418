import ByzNumerics

/// The number of elements of each input. Traps if there are no inputs, or if their lengths differ.
func commonLength(of inputs: [Vector]) -> Int {
  precondition(!inputs.isEmpty, "an aggregation needs an input")
  let length = inputs[0].count
  for input in inputs {
    precondition(input.count == length, "inputs must have the same length, not \(length) and \(input.count)")
  }
  return length
}

/// Computes a vector coordinate by coordinate, on up to `threads` threads.
///
/// `body` gets, for a range of the coordinates, a pointer to its first element in each input, its length, and where to
/// write the results.
func coordinatewise(
  _ inputs: [Vector], threads: Int,
  _ body: @Sendable ([UnsafePointer<Float>?], Int, UnsafeMutablePointer<Float>?) -> Void
) -> Vector {
  let length = commonLength(of: inputs)
  return Vector(uninitialized: length) { result in
    // Threads write to disjoint chunks.
    nonisolated(unsafe) let target = result.baseAddress
    CoordinateChunks.forEach(of: length, threads: threads) { _, chunk in
      withElements(of: inputs, in: chunk) { rows in
        body(rows, chunk.count, target.map { $0 + chunk.lowerBound })
      }
    }
  }
}

extension Sequence<Double> {
  /// The (`count` + 1)-th largest. If up to `count` of the numbers are attackers', an honest one is at least as large.
  func largest(after count: Int) -> Double { sorted(by: >)[count] }
}
