import ByzNumerics
import ByzText

/// Bucketing: assigns the inputs to random buckets, and replaces each bucket by its average.
///
///     pi  = a permutation of the n indices, drawn from the context's seed
///     y_b = the average of x_pi((b - 1) s + 1), ..., x_pi(b s)   for b = 1, ..., ceil(n / s); the last may have fewer
///
/// - x_i: vectors of d elements, like the ceil(n / s) results.
/// - s: the parameter `size`, by default 2.
/// - Condition: n >= 1. A Byzantine input affects one bucket, so f stays the same while n decreases. The next step must
///   tolerate f of ceil(n / s).
/// - Randomness: servers with equal seeds and equal n form the same buckets.
/// - Rounding: a bucket with one input is that input.
/// - Complexity: O(n d).
/// - Example: 1, 3, 7 with s = 2 become 2 and 7, 4 and 3, or 5 and 1.
/// - Reference: Karimireddy, He and Jaggi, "Byzantine-Robust Learning on Heterogeneous Datasets via Bucketing", ICLR
///   2022, arXiv 2006.09365.
public struct Bucketing: PreAggregation {
  private let size: Int

  /// Makes the pre-aggregation with `size` inputs in each bucket, except that the last may have fewer.
  ///
  /// - Precondition: `size` is at least 1.
  public init(size: Int = 2) {
    precondition(size >= 1, "size must be at least 1, not \(size)")
    self.size = size
  }

  /// The name in a topology, `bucketing`, with the parameter `size`.
  public var specification: Specification { Specification(name: "bucketing", parameters: ["size": Double(size)]) }

  /// Checks n >= 1, and returns the reason if that fails, or else nil. The following rule checks f against the number
  /// of buckets.
  public func violation(inputs count: Int, tolerating f: Int) -> String? { emptinessViolation(inputs: count) }

  /// The number of buckets: `count` divided by the bucket size, rounded up.
  public func outputs(of count: Int) -> Int { count / size + (count % size == 0 ? 0 : 1) }

  /// Turns the following rule's kappa into (kappa + 1) (n - f) / ((B - f) r), for B buckets of at least r inputs.
  /// Lambda follows from that.
  public func guarantee(followedBy guarantee: Guarantee, inputs count: Int, tolerating f: Int) -> Guarantee {
    // The proof, with the symbols of Guarantee+Derived.swift:
    //
    // Bucketing divides the inputs into B buckets of at least r, and passes their means to the rule.
    //
    // 1. At least B - f buckets hold only vectors of S.
    // 2. Over B - f of these, the mean of |mean of the bucket - m|^2 is at most h V / ((B - f) r).
    // 3. The last step of the proof for NNM then gives kappa.
    // The smallest bucket gives its inputs the largest weights. It can consist of honest ones.
    let smallest = Double(count % size == 0 ? size : count % size)
    let honest = Double(outputs(of: count) - f)
    return .derived(
      inputs: count, tolerating: f,
      kappa: guarantee.kappa.map { ($0 + 1) * Double(count - f) / (honest * smallest) }, remark: guarantee.remark)
  }

  /// Returns the average of each bucket, with the indices of its inputs. The seed of `context` determines the buckets.
  ///
  /// - Precondition: the inputs are finite and equally long.
  public func apply(to inputs: [Vector], tolerating f: Int, in context: AggregationContext) -> [Aggregate] {
    var generator = SeededGenerator(seed: context.seed, path: [RandomPurpose.bucketing])
    let order = generator.permutation(of: inputs.count)
    return stride(from: 0, to: order.count, by: size).map { start in
      let members = order[start..<min(start + size, order.count)].sorted()
      if members.count == 1 { return Aggregate(vector: inputs[members[0]], selected: members) }
      return Aggregate(vector: mean(of: members.map { inputs[$0] }, threads: context.threads), selected: members)
    }
  }
}
