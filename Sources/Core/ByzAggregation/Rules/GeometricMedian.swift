import ByzNumerics

/// The geometric median: the point with the smallest sum of distances to the inputs, by smoothed Weiszfeld steps.
///
///     GeometricMedian = argmin over z of  |x_1 - z| + ... + |x_n - z|
///
///     z_0     = the coordinate-wise median
///     m       = the upper middle one of the distances |x_i - z_0|
///     z_(t+1) = (sum over i of w_i x_i) / (sum over i of w_i),   w_i = 1 / max(nu_t, |x_i - z_t|)
///     nu_t    = m times the larger one of 10^-t and the parameter `smoothing`
///
/// - x_i: vectors of d elements, like the result. |.|: the Euclidean norm.
/// - Condition: n >= 2f + 1.
/// - Start: every coordinate of z_0 is between honest values, and m is at most an honest input's distance from z_0. So
///   Byzantine inputs do not delay convergence. From the mean, f inputs of 1e30 would cost about 30 / log10((n - f) /
///   f) steps.
/// - Smoothing: keeps the weight of an input at z_t finite. It decreases tenfold in each step, because little smoothing
///   would make the first steps away from an input tiny. `smoothing` is relative to m, so the rule commutes with
///   scaling. If most inputs are at z_0, m is 0 and z_0 is the geometric median.
/// - End: at the first z_(t+1) within `tolerance` times m of z_t, if nu_t has its minimum or no input is within nu_t of
///   z_t; at the latest at z_T, where T is the parameter `iterations`. The distance is bounded by the sum over i
///   of |p_i' - p_i| |x_i - z_t|, for the normalised weights p of z_t and p' of z_(t+1). (The sum of distances does not
///   show convergence if one of them is 1e30.)
/// - At an input: steps towards an input that is the median become shorter and shorter. So an input x_k with more than
///   0.6 of all weight is tested: it is the median, and the result, if the sum of the unit vectors from it to the
///   others is no longer than the number of inputs at x_k, up to rounding (Vardi and Zhang, "The multivariate L1-median
///   and associated data depth", PNAS 97(4), 2000). If an input is nearly the median, or two inputs are at one point,
///   the sum of distances can be 0.2 % above the minimum after 100 steps.
/// - Accuracy: steps shrink by a constant factor, which is close to 1 if the others nearly pull the median away from an
///   input. For random inputs with few elements, the sum of distances was then within 0.2 % of the minimum, and much
///   closer otherwise. Vectors with many elements usually take fewer than ten steps.
/// - Ties: if the inputs are on a line, all points between two middle ones can be equally good. z_0 decides.
/// - Rounding: z_t is a combination of the inputs with f64 weights; z_0 is f32.
/// - Complexity: O(n d) and one pass over the inputs for each step, two for each tested input, and two more.
/// - Example: (0, 0), (4, 0), (0, 3), (1, 1) have z_0 = (0.5, 0.5) and the geometric median (1, 1).
/// - Reference: Pillutla, Kakade and Harchaoui, "Robust Aggregation for Federated Learning" (RFA), IEEE Transactions on
///   Signal Processing 70, 2022, arXiv 1912.13445.
public struct GeometricMedian: MixingRule {
  private let smoothing: Double
  private let tolerance: Double
  private let iterations: Int

  /// Makes the rule with the given accuracy.
  ///
  /// Both distances are relative to m, the median distance of the inputs from the starting point.
  ///
  /// - Parameters:
  ///   - smoothing: the distance below which an input's weight stops growing. It must be above 0.
  ///   - tolerance: the length of a step that ends the iteration. It must be at least 0.
  ///   - iterations: the maximum number of steps. It must be at least 1.
  public init(smoothing: Double = 1e-6, tolerance: Double = 1e-6, iterations: Int = 100) {
    precondition(
      smoothing > 0 && tolerance >= 0 && iterations >= 1,
      "smoothing must be above 0, tolerance at least 0 and iterations at least 1")
    self.smoothing = smoothing
    self.tolerance = tolerance
    self.iterations = iterations
  }

  /// The name in a topology, `geometric-median`, with the parameters `smoothing`, `tolerance` and `iterations`.
  public var specification: AggregationSpecification {
    AggregationSpecification(
      "geometric-median", ["smoothing": smoothing, "tolerance": tolerance, "iterations": Double(iterations)])
  }

  /// The rule itself, since the point to which it converges minimizes a sum of distances, which rotations preserve.
  public var isotropicPart: (any AggregationRule)? { self }

  /// The bounds of the exact geometric median: lambda is at most (n - f - 1) / sqrt(n (n - 2f)), and kappa at most
  /// 2 (n - f) / (n - 2f).
  ///
  /// There are none if `smoothing` or `tolerance` exceeds 0.001, or if `iterations` is below 100.
  public func guarantee(inputs count: Int, tolerating f: Int, dimension: Int) -> Guarantee {
    // The proof, with the symbols of Guarantee+Derived.swift:
    //
    // The rule returns the point with the smallest sum of distances to the inputs. Its lambda follows from Minsker's
    // lemma ("Geometric median and robust estimation in Banach spaces", Bernoulli 2015, lemma 2.1) with the centre m
    // and the radius D (h - 1) / h, within which S lies.
    //
    // For kappa, let r = |F - m|, let w be the unit vector from F to m, g_i that from F to x_i, and
    // v_i = |x_i - m|^2 / r^2.
    //
    // 1. The sum of all g_i is zero (an input at F itself counts with some vector no longer than 1). So the sum of
    //    g_i . w over S is at most f.
    // 2. g_i . w >= 1 - 2 v_i: if v_i < 1 it is at least sqrt(1 - v_i), else at least -1. So h - 2 h V / r^2 <= f.
    //
    // This is for the exact median. `check --all` states it for parameters that end near it: at least 100 `iterations`,
    // `smoothing` and `tolerance` at most 1e-3.
    guard smoothing <= 1e-3, tolerance <= 1e-3, iterations >= 100 else {
      return Guarantee(remark: "with these parameters, it can end far from the median")
    }
    let n = Double(count)
    let f = Double(f)
    return .derived(
      inputs: count, tolerating: Int(f), lambda: (n - f - 1) / (n * (n - 2 * f)).squareRoot(),
      kappa: 2 * (n - f) / (n - 2 * f), remark: "proven for the point that the steps converge to")
  }

  func mixture(of inputs: [Vector], tolerating f: Int, in context: AggregationContext) -> Vector {
    let start = coordinatewiseMedian(of: inputs, threads: context.threads)
    let squares = squaredDistances(
      of: inputs + [start], fromCombination: inputs.map { _ in 0.0 } + [1], threads: context.threads)
    let distances = squares.prefix(inputs.count).map { $0.squareRoot() }
    let scale = distances.sorted()[inputs.count / 2]
    guard scale > 0 else { return start }
    let weights = weights(of: inputs, startingAt: distances, scale: scale, threads: context.threads)
    return combination(of: inputs, weights: weights, threads: context.threads)
  }

  /// Runs the Weiszfeld steps, and returns the inputs' weights in the final point. `distances` are those from z_0 to
  /// the inputs, and `scale` is m.
  private func weights(of inputs: [Vector], startingAt distances: [Double], scale: Double, threads: Int) -> [Double] {
    let minNu = scale * smoothing
    var nu = max(scale, minNu)
    var weights = normalised(distances.map { 1 / max(nu, $0) })
    var tested: Set<Int> = []
    for _ in 1..<iterations {
      nu = max(nu / 10, minNu)
      let squares = squaredDistances(of: inputs, fromCombination: weights, threads: threads)
      let distances = squares.map { $0.squareRoot() }
      let next = normalised(distances.map { 1 / max(nu, $0) })
      var step = 0.0
      for index in inputs.indices { step += abs(next[index] - weights[index]) * distances[index] }
      weights = next
      if let input = weights.firstIndex(where: { $0 > 0.6 }), tested.insert(input).inserted,
        isMedian(input, of: inputs, threads: threads)
      {
        return inputs.indices.map { $0 == input ? 1 : 0 }
      }
      if step <= tolerance * scale && (nu == minNu || !distances.contains { $0 < nu }) { break }
    }
    return weights
  }

  /// Whether the unit vectors from the input at `index` to the others add up to at most the number of inputs there.
  private func isMedian(_ index: Int, of inputs: [Vector], threads: Int) -> Bool {
    let position = inputs.indices.map { $0 == index ? 1.0 : 0 }
    let distances = squaredDistances(of: inputs, fromCombination: position, threads: threads).map { $0.squareRoot() }
    let pulls = distances.map { $0 > 0 ? 1 / $0 : 0 }
    let sum = pulls.reduce(0, +)
    if sum == 0 { return true }
    // The sum of the unit vectors is `sum` times the vector to the mean of the inputs, weighted with `pulls`.
    let squares = squaredDistances(of: inputs, fromCombination: pulls.map { $0 / sum }, threads: threads)
    return sum * squares[index].squareRoot() <= Double(distances.count { $0 == 0 }) * (1 + 1e-9)
  }

  private func normalised(_ weights: [Double]) -> [Double] {
    let sum = weights.reduce(0, +)
    return weights.map { $0 / sum }
  }
}
