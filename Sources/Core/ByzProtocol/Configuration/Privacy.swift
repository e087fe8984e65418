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
    FieldDeclaration(
      "privacy", scope: .shared,
      "Turns on [differential privacy](../guides/privacy.md) (DP-SGD) for a program that calls `byzsgd.train`. "
        + "Workers clip each example's gradient to the norm `clip`, and add noise. Set either `epsilon`, the budget "
        + "of the whole run, or `noise`, the noise multiplier. `delta` (default 1e-5) is the probability that the "
        + "bound fails. `reserve` (default 0.35) is the share of the steps that can be repeated after restarts "
        + "within the budget.",
      schema: .mapping(
        [
          "clip": .number(in: Privacy.clips), "epsilon": .number(in: Privacy.epsilons),
          "noise": .number(in: Privacy.noises), "delta": .number(in: Privacy.deltas),
          "reserve": .number(in: Privacy.reserves),
        ], required: ["clip"]),
      yaml: { training in
        training.privacy.map { privacy in
          let amount = privacy.epsilon.map { "epsilon: \($0)" } ?? "noise: \(privacy.noise ?? 0)"
          return "{clip: \(privacy.clip), \(amount), delta: \(privacy.delta), reserve: \(privacy.reserve)}"
        }
      },
      read: { field, training in
        guard field.value != nil else { return }
        let section = Section<String>(field, known: ["clip", "epsilon", "noise", "delta", "reserve"])
        func number(_ key: String, in bounds: NumberBounds) -> Double? {
          section[key].value.map { _ in section[key].number(in: bounds, defaultValue: 0.1) }
        }
        var privacy = Privacy()
        privacy.clip = section["clip"].required("the largest norm of an example's gradient, such as 1")
          .number(in: Privacy.clips, defaultValue: 1)
        privacy.epsilon = number("epsilon", in: Privacy.epsilons)
        privacy.noise = number("noise", in: Privacy.noises)
        privacy.delta = number("delta", in: Privacy.deltas) ?? privacy.delta
        privacy.reserve = number("reserve", in: Privacy.reserves) ?? privacy.reserve
        if privacy.noise == nil {
          _ = section["epsilon"].required("what a site may spend on this run, such as 3, or noise in its place")
        } else if privacy.epsilon != nil {
          section["noise"].report("follows from epsilon; give only one of them")
        }
        training.privacy = privacy
      })
  }
}
