import ByzSchema

/// How gradients accumulate over steps. The momentum m is zero before the first step.
///
/// The papers on robust aggregation prove their guarantees for momentum at the workers, which reduces the variance of
/// the rule's inputs. Momentum at the server is the outer optimizer of FedAvgM, DiLoCo, FedAdam and FedYogi.
package struct Momentum: Hashable, Sendable, Encodable {
  package enum Form: String, CaseIterable, Sendable, Encodable {
    /// m <- beta m + (1 - beta) g; m is used (RESAM: Farhadkhani et al., ICML 2022, algorithm 1).
    case dampened
    /// m <- beta m + g; m is used (El-Mhamdi et al., ICLR 2021, section 2.3). At equal eta, steps are up to 1 / (1 -
    /// beta) times as long.
    case classical
    /// m <- beta m + g; g + beta m is used: Nesterov's momentum, expressed at the point where the gradient was taken
    /// (Sutskever et al., "On the importance of initialization and momentum in deep learning", ICML 2013, section 2).
    case nesterov
    /// m is dampened, and the *second moment* is v <- beta_2 v + (1 - beta_2) g^2; m / (sqrt(v) + tau) is used (Reddi
    /// et al., "Adaptive Federated Optimization", ICLR 2021, algorithm 2), with the bias correction of Flower's
    /// FedAdam.
    case adam
    /// As `adam`, but v <- v - (1 - beta_2) g^2 sign(v - g^2), and without a bias correction.
    case yogi

    /// Whether the form has a second moment, which gives each parameter a step size of its own.
    package var isAdaptive: Bool { self == .adam || self == .yogi }
  }

  package enum Location: String, CaseIterable, Sendable, Encodable {
    /// Each worker has a momentum of its gradients.
    case worker
    /// Each server has a momentum of the aggregates that it computes.
    case server
  }

  /// The momentum of long runs whose topologies do not mention it.
  package static let `default` = Momentum(coefficient: 0.9, form: .dampened)

  /// beta, from 0 to below 1.
  package var coefficient: Double
  package let form: Form
  /// The server, if the form is adaptive.
  package let location: Location
  /// beta_2 of an adaptive form, above beta^2 and below 1.
  package var beta2 = 0.99
  /// What an adaptive form adds to the square root of its second moment.
  package var tau = 0.001

  package init(coefficient: Double, form: Form, at location: Location = .worker) {
    self.coefficient = coefficient
    self.form = form
    self.location = location
  }

  /// The default coefficient of the dampened form at workers, in a run of `steps` steps.
  ///
  /// The momentum then averages over about a fifteenth of the run, and over at most ten steps. A longer average would
  /// still hold the first gradients when a short run ends. The grid `short-runs` measures that.
  package static func defaultCoefficient(steps: Int) -> Double {
    let hundredths = (100 - 1500 / Double(steps)).rounded()
    return min(Self.default.coefficient, max(0.3, hundredths / 100))
  }
}

extension FieldDeclaration<TrainingParameters> {
  /// With `at: none`, the other fields are checked but have no effect, so that one `--set` can switch off the
  /// momentum of a mapping.
  static var momentum: Self {
    FieldDeclaration(
      "momentum", scope: .shared,
      "Workers send a moving average m of their gradients g, which has less noise for attackers to hide in. A number "
        + "is short for the `coefficient` b. The form `dampened` computes `m = b m + (1 - b) g`, and `classical` "
        + "computes `m = b m + g`. `nesterov` does the latter, but uses `g + b m`. `at: server` averages only after "
        + "the aggregation, as FedAvgM does. So do the forms `adam` and `yogi`, which are "
        + "[FedAdam and FedYogi](../slow-sites.md#optimizers-at-the-servers), with `beta_2` (default "
        + "0.99) and `tau` (default 0.001). `at: none` turns momentum off, which is the default for programs with "
        + "their own optimizer. With the dampened form at workers, a run of fewer than 150 steps has a smaller "
        + "default coefficient: `1 - 15 / steps`, and at least 0.3.",
      schema: .either(
        .number(in: .belowOne),
        .mapping([
          "coefficient": .number(in: .belowOne), "form": .choice(of: Momentum.Form.allCases.map(\.rawValue)),
          "at": .choice(of: Momentum.Location.allCases.map(\.rawValue) + ["none"]),
          "beta_2": .number(in: .belowOne), "tau": .number(in: Momentum.taus),
        ])),
      yaml: { training in
        training.momentum.map {
          let adaptive = $0.form.isAdaptive ? ", beta_2: \($0.beta2), tau: \($0.tau)" : ""
          return "{coefficient: \($0.coefficient), form: \($0.form.rawValue), at: \($0.location.rawValue)\(adaptive)}"
        } ?? "{at: none}"
      },
      digest: { training in
        training.momentum.map { momentum in
          let location = momentum.location == .worker ? "" : " at \(momentum.location.rawValue)"
          let adaptive = momentum.form.isAdaptive ? " \(momentum.beta2) \(momentum.tau)" : ""
          return "\(momentum.form.rawValue) \(momentum.coefficient)\(location)\(adaptive)"
        } ?? "none"
      },
      read: { field, training in training.momentum = Momentum.read(field) })
  }
}

extension Momentum {
  /// A smaller tau would be lost beside the rounding errors of 32-bit floats, or be 0 itself.
  fileprivate static let taus = NumberBounds(1e-12...1e6, description: "a number from 1e-12 to 1e6")

  /// Nil for `at: none`.
  fileprivate static func read(_ field: Field) -> Momentum? {
    let usual = Momentum.default
    if let value = field.value, value.entries == nil {
      let bounds = NumberBounds(
        0...1, isOpenAbove: true, description: "a number from 0 to below 1, or a mapping such as {at: none}")
      return Momentum(coefficient: field.number(in: bounds) ?? usual.coefficient, form: usual.form)
    }
    let section = field.expect(keys: ["coefficient", "form", "at", "beta_2", "tau"])
    let coefficient = section["coefficient"].number(in: .belowOne) ?? usual.coefficient
    let form = section["form"].choice(of: Form.self) ?? usual.form
    let locations: [(name: String, choice: Location?)] = Location.allCases.map { ($0.rawValue, $0) } + [("none", nil)]
    let location: Location? = section["at"].choice(of: locations) ?? .some(form.isAdaptive ? .server : .worker)
    var momentum = Momentum(coefficient: coefficient, form: form, at: location ?? .server)
    momentum.beta2 = section["beta_2"].number(in: .belowOne) ?? momentum.beta2
    momentum.tau = section["tau"].number(in: taus) ?? momentum.tau
    momentum.check(section)
    let isChanged = [section["coefficient"], section["form"]].contains { $0.value != nil && $0.origin.isOption }
    if location == nil, isChanged, !section["at"].origin.isOption {
      section["at"].report("is none, so the option would have no effect; also set this to worker or server")
    }
    return location == nil ? nil : momentum
  }

  private func check(_ section: Field) {
    guard form.isAdaptive else {
      for field in [section["beta_2"], section["tau"]] where field.value != nil {
        field.report("applies only to the forms adam and yogi")
      }
      return
    }
    if location == .worker { section["at"].report("only servers can use the form \(form.rawValue); leave this out") }
    if beta2 <= coefficient * coefficient {
      section.report(
        "beta_2, which is \(beta2), must exceed the square of the coefficient \(coefficient); otherwise a step can "
          + "be arbitrarily long")
    }
  }
}
