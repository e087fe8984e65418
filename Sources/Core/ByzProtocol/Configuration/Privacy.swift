import ByzSchema

/// Differential privacy for the examples of each site, which needs no trust in any other node.
///
/// A worker draws each example with a fixed probability, clips its gradient, and adds Gaussian noise to the sum (Abadi
/// et al., "Deep Learning with Differential Privacy", CCS 2016). The Python package does this, and the accounting.
package struct Privacy: Hashable, Sendable, Encodable {
  /// C: the largest Euclidean norm of an example's gradient.
  package var clip = 1.0
  /// Each worker's privacy budget for the whole run. Either this or `noise` is set.
  package var epsilon: Double?
  /// sigma: the standard deviation of the noise, divided by C.
  package var noise: Double?
  /// The probability with which the bound `epsilon` may fail.
  package var delta = Self.defaultDelta
  /// The steps that a worker can repeat after restarts, as a share of the run's steps.
  package var reserve = 0.35

  /// The checkpoint interval, in steps, at which `reserve` covers five rollbacks in a run of `steps` steps.
  package func checkpointInterval(steps: Int) -> Int { max(1, Int(Double(steps) * reserve / 5)) }

  package static let defaultDelta = 1e-5
  package static let epsilons = NumberBounds(0.05...500, description: "a number from 0.05 to 500")
  package static let deltas = NumberBounds(1e-12...0.1, description: "a number from 1e-12 to 0.1")
  /// The squares of a much shorter gradient would underflow: its norm would seem to be 0, and it would not be clipped.
  fileprivate static let clips = NumberBounds(1e-6...1e6, description: "a number from 1e-6 to 1e6")
  fileprivate static let noises = NumberBounds(0.1...1000, description: "a number from 0.1 to 1000")
  fileprivate static let reserves = NumberBounds(0...100, description: "a share from 0 to 100")
}

extension FieldDeclaration<TrainingParameters> {
  static var privacy: Self {
    let form = Form.mapping(
      from: Privacy(),
      [
        .init(
          "clip", \.clip, .number(in: Privacy.clips), required: "the largest norm of an example's gradient, such as 1"),
        .init("epsilon", optional: \.epsilon, .number(in: Privacy.epsilons)),
        .init("noise", optional: \.noise, .number(in: Privacy.noises)),
        .init("delta", \.delta, .number(in: Privacy.deltas)),
        .init("reserve", \.reserve, .number(in: Privacy.reserves)),
      ]
    ).checked { _, field in
      if field["noise"].value == nil {
        _ = field["epsilon"].required("what a site may spend on this run, such as 3, or noise in its place")
      } else if field["epsilon"].value != nil {
        field["noise"].report("follows from epsilon; give only one of them")
      }
    }
    return FieldDeclaration(
      "privacy", optional: \.privacy, form, scope: .shared,
      "Turns on [differential privacy](../privacy.md) (DP-SGD) for a program that calls `byzsgd.train`. "
        + "Workers clip each example's gradient to the norm `clip`, and add noise. Set either `epsilon`, the budget "
        + "of the whole run, or `noise`, the noise multiplier. `delta` (default 1e-5) is the probability that the "
        + "bound fails. `reserve` (default 0.35) is the share of the steps that can be repeated after restarts "
        + "within the budget.")
  }
}
