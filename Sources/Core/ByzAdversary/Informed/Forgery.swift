import ByzNumerics
import CKernels

/// Vectors that attackers compute from honest momentums (`samples`), which they know or estimate.
enum Forgery {
  /// The negative mean, scaled to the norm of the shortest sample: an attack on aggregation rules that keep short
  /// vectors.
  static func antiCGE(_ samples: [Vector]) -> Vector {
    let mean = mean(of: samples)
    let length = mean.norm
    let shortest = samples.map(\.norm).min() ?? 0
    return length > 0 ? mean.scaled(by: Float(-shortest / length)) : mean
  }

  /// The vector mean - gamma deviation with the largest gamma that a limit on distances permits.
  ///
  /// - Parameter measure: combines the squared distances from one vector to all samples, by their maximum or their sum.
  ///   The limit is the largest measure of any sample.
  static func withinDistances(of samples: [Vector], by measure: ([Double]) -> Double) -> Vector {
    let (mean, deviation) = LittleIsEnough.moments(of: samples)
    guard mean.isFinite, deviation.isFinite, deviation.norm > 0 else { return mean }
    let short = AttackedAggregation.embedded(samples + [mean, deviation])
    func size(_ vector: Vector) -> Double {
      measure(short.prefix(samples.count).map { $0.distance(to: vector) }.map { $0 * $0 })
    }
    let limit = short.prefix(samples.count).map(size).max() ?? 0
    // No sample is further than sqrt(k) deviations from the mean.
    var low = Float(0)
    var high = 2 * Float(samples.count).squareRoot()
    for _ in 0..<20 {
      let middle = (low + high) / 2
      let forgery = short[samples.count].adding(-middle, times: short[samples.count + 1])
      if size(forgery) <= limit { low = middle } else { high = middle }
    }
    return mean.adding(-low, times: deviation)
  }

  /// Random elements 1 and -1, which are the same on all nodes for the same `number`.
  static func signs(number: Int, count: Int, seed: UInt64) -> Vector {
    var generator = SeededGenerator(seed: seed, path: [RandomPurpose.signs, UInt64(number)])
    return Vector(uninitialized: count) { result in
      for start in stride(from: 0, to: count, by: 64) {
        let bits = generator.next()
        for bit in 0..<min(64, count - start) { result[start + bit] = Float(Int32(bits &>> UInt64(bit) & 1) * 2 - 1) }
      }
    }
  }

  /// The direction of the PoisonedFL attack: fixed `signs`, with the magnitudes of the honest workers' part in the
  /// model's last change. To estimate that part, it scales the last forgery to the norm of the change, and subtracts
  /// it.
  static func poisonedFL(signs: Vector, model: Vector?, after last: (model: Vector, forgery: Vector)?) -> Vector {
    guard let model, let last, case let change = last.model.adding(-1, times: model), change.norm > 0,
      last.forgery.norm > 0
    else { return signs }
    return Vector.elementwise(signs, change.adding(-1, times: last.forgery.resized(to: change.norm))) { $0 * abs($1) }
  }

  /// - Precondition: `samples` is not empty.
  static func mean(of samples: [Vector]) -> Vector {
    Vector(uninitialized: samples[0].count) { mean in
      withElements(of: samples) {
        byz_moments(byz_best_instructions(), $0, $0.count, mean.count, mean.baseAddress, nil)
      }
    }
  }
}

extension Vector {
  /// `magnitudes` with the signs of this vector, and zeros where it has zeros.
  func signs(times magnitudes: Vector) -> Vector {
    Vector.elementwise(self, magnitudes) { $0 == 0 ? 0 : Float(signOf: $0, magnitudeOf: $1) }
  }

  /// This vector with `part` in place of its elements from `start` on.
  func replacing(from start: Int, with part: Vector) -> Vector {
    Vector(uninitialized: count) { result in
      withUnsafeBufferPointer { _ = result.initialize(fromContentsOf: $0) }
      part.withUnsafeBufferPointer { _ = result[start...].update(fromContentsOf: $0) }
    }
  }

  /// This vector with the elements in `range` multiplied by `factor`.
  func scaling(_ range: Range<Int>, by factor: Float) -> Vector {
    replacing(from: range.lowerBound, with: part(range).scaled(by: factor))
  }

  /// Zeros in about the `share` of the coordinates in which `other` has its largest magnitudes.
  func zeroing(_ share: Double, largestIn other: Vector) -> Vector {
    guard share > 0 else { return self }
    // A sample gives the quantile without sorting the whole vector.
    let sample = stride(from: 0, to: count, by: count / 2048 | 1).map { abs(other[$0]) }.sorted()
    let limit = sample[Int((1 - share) * Double(sample.count - 1))]
    return Vector.elementwise(self, other) { abs($1) > limit ? 0 : $0 }
  }

  /// This direction with zeros in the coordinates that are not assigned to `server`. Each coordinate is assigned to a
  /// bare majority of the `servers`, which is enough to move their median. With fewer nonzero coordinates, a vector of
  /// the same norm can shift each of them further.
  ///
  /// - Parameter run: the number of consecutive coordinates that are assigned to the same servers.
  func share(of server: Int, among servers: Int, run: Int) -> Vector {
    guard servers > 2 else { return self }
    return scaled(repeating: (0..<servers * run).map { (server + $0 / run) % servers <= servers / 2 ? 1 : 0 })
  }

  /// Multiplies element i by `factors[i % factors.count]`. A factor of 0 gives +0, whatever the element is.
  func scaled(repeating factors: [Float]) -> Vector {
    // Repeats the factors to more than 512 elements, so that the inner loop can be vectorized.
    let row = Array(repeatElement(factors, count: 512 / factors.count + 1).joined())
    return Vector(uninitialized: count) { result in
      withUnsafeBufferPointer { elements in
        for start in stride(from: 0, to: count, by: row.count) {
          let end = min(start + row.count, count)
          Self.multiply(.init(rebasing: elements[start..<end]), by: row, into: .init(rebasing: result[start..<end]))
        }
      }
    }
  }

  private static func multiply(
    _ elements: UnsafeBufferPointer<Float>, by factors: [Float], into result: UnsafeMutableBufferPointer<Float>
  ) {
    for index in 0..<min(elements.count, factors.count, result.count) {
      let product = factors[index] * elements[index]
      result[index] = factors[index] == 0 ? 0 : product
    }
  }

  /// The same direction with another norm; the vector must not be zero.
  func resized(to length: Double) -> Vector {
    // In f64, since the factor for a tiny vector can exceed the largest float.
    let factor = length / norm
    return Vector.elementwise(self, self) { element, _ in Float(Double(element) * factor) }
  }

  /// The inner product, by the law of cosines in f64.
  func dot(_ other: Vector) -> Double {
    let distance = distance(to: other)
    return (norm * norm + other.norm * other.norm - distance * distance) / 2
  }
}
