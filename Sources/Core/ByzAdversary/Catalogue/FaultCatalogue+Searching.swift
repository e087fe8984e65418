import ByzNumerics
import ByzProtocol
import ByzText

extension FaultDescription {
  /// Describes an attack that chooses only a direction, and lets `DirectionSearch` find the vector to send.
  fileprivate init(
    searching name: String, of roles: [Role] = [.worker], _ parameters: [Parameter] = [],
    disguise: Disguise.Kind? = .steering,
    needs: Need = .momentums, traits: Set<Trait> = [],
    summary: String, details: String? = nil, direction: String, source: String? = nil,
    conflict: @escaping Conflict = { _, _ in nil },
    make: @escaping @Sendable (FaultSetting) -> any Fault
  ) {
    self.init(
      name, of: roles,
      parameters + (disguise.map(Parameter.ofSearch) ?? []) + observationParameters,
      usesHonestMomentums: true,
      traits: traits, summary: summary, details: details,
      formula: "y = the strongest vector in the direction \(direction)", source: source, conflict: conflict, make: make)
    self.needs = needs
    searches = true
  }
}

extension FaultSetting {
  /// A random 1 or -1 for each trained parameter, the same on all nodes and in all steps.
  fileprivate var signs: Vector {
    Forgery.signs(number: 0, count: configuration.dimension - configuration.statistics, seed: configuration.seed)
  }

  /// Opposes the sign of a moving average of the honest mean. With a `window` of 0, it raises all weights.
  fileprivate var opposingTrend: @Sendable (Moments, inout AttackState) -> Vector {
    let signs = signs
    let window = float("window")
    return { honest, state in
      guard window > 0 else { return Vector(repeating: -1, count: signs.count) }
      let trend = state.trend?.scaled(by: 1 - 1 / window, adding: 1, times: honest.mean) ?? honest.mean
      state.trend = trend
      return trend.signs(times: signs).scaled(by: -1)
    }
  }

  /// Follows `opposingTrend`, but pushes the weights of the last matrix away from zero.
  fileprivate var inflation: Direction {
    let opposing = opposingTrend
    let inflated = lastMatrix?.range
    let signs = signs
    let weight = float("weight")
    return { observed, honest, state in
      let direction = opposing(honest, &state)
      guard let inflated, let model = observed.model else { return direction }
      return direction.part(0..<inflated.lowerBound)
        .joined(with: model.part(inflated).signs(times: signs.part(inflated)).scaled(by: -weight))
        .joined(with: direction.part(inflated.upperBound..<direction.count))
    }
  }

  /// Follows `inflation`, but lowers the first hidden layer's weights for dark inputs. These are inputs with a negative
  /// mean, such as the background pixels of normalized images.
  fileprivate var darkInflation: Direction {
    let inflation = inflation
    guard let layer = layers.first else { return inflation }
    let share = float("dark")
    return { observed, honest, state in
      state.input.add(layer.meanInput(in: observed.samples, honest))
      return layer.loweringDarkWeights(in: inflation(observed, honest, &state), below: share, of: state.input)
    }
  }

  /// Follows `darkInflation`. From the onset on, it opposes the change of the honest mean, in the last layer alone.
  ///
  /// With momentum, a layer oscillates around its optimum, especially if its inputs are large. The change of the honest
  /// mean pulls the layer back to the optimum, so opposing that change amplifies the oscillation. The pushes alternate
  /// in sign, and therefore cancel out in a rule's memory of earlier steps.
  fileprivate var resonance: Direction {
    let darkInflation = darkInflation
    let last = lastMatrix?.range.lowerBound
    let onset = step("onset") ?? .max
    let rest = float("rest")
    return { observed, honest, state in
      let direction = darkInflation(observed, honest, &state)
      defer { state.mean = honest.mean }
      guard let last, let previous = state.mean, observed.step >= onset else { return direction }
      let opposed = previous.adding(-1, times: honest.mean).signs(times: honest.deviation)
      return direction.signs(times: honest.deviation).part(0..<last).scaled(by: rest)
        .joined(with: opposed.part(last..<opposed.count))
    }
  }

  /// The attack that trains on poisoned examples, and gives the result as much weight as the rule permits.
  fileprivate var poisoning: any Fault {
    guard specification.searches else { return DataPoisoning(poison: specification.poison) }
    let avoided = number("neurotoxin")
    return searching(usingOwnData: true) { observed, honest, _ in
      (observed.own ?? honest.mean).zeroing(avoided, largestIn: honest.mean)
    }
  }
}

private func window(_ steps: Double) -> Parameter {
  .integer("window", steps, in: 0...1e6, "over how many steps it averages the honest mean; 0 to raise all weights")
}

private func equivocate(byDefault isOn: Bool) -> Parameter {
  .integer(
    "equivocate", isOn ? 1 : 0, in: 0...1, "1 to push each server in only a part of the coordinates before the onset")
}

private func lockOut(defaultOnset: String) -> [Parameter] {
  [
    .attackedLabel, .onset(nil, of: "it raises the loss; by default \(defaultOnset)"), LockOut.lastWeight,
    equivocate(byDefault: false),
  ]
}

private let poisoning: [Parameter] = [
  .integer("search", 1, in: 0...1, "0 to send the momentum of the poisoned examples as it is"),
  Parameter(
    name: "neurotoxin", defaultValue: 0,
    explanation: "the share of the coordinates, those in which the honest mean is largest, that the search avoids",
    range: 0...0.99),
]

private func unusedWithoutSearch(_ values: [String: Double], of fault: String) -> String? {
  guard values["search"] == 0 else { return nil }
  return (["neurotoxin"] + Parameter.searchNames + observationParameters.map(\.name)).first { values[$0] != nil }
    .map { "'\($0)' of '\(fault)' has no effect with search=0; remove one of them" }
}

/// The defaults of an attack that inflates weights. Which ones are strongest depends on the data.
private struct Inflation {
  /// What the attack does in the layers before the last.
  enum BuildUp {
    case opposeTrend(overSteps: Double)
    case raiseAllWeights
  }

  /// The second phase, in which the attack makes the last layer oscillate.
  struct Resonance {
    var darkShare = 0.0
    var isPerServer = false

    var parameters: [Parameter] {
      [
        Parameter(
          name: "dark", defaultValue: darkShare,
          explanation: "an input is dark if its mean is negative, and below this share of the lowest mean", range: 0...1
        ),
        .onset(0.92, of: "it makes the last layer swing"),
        Parameter(
          name: "rest", defaultValue: 0.1,
          explanation: "how hard it pushes the other layers after the onset, relative to the last", range: 0...1e3
        ),
        equivocate(byDefault: isPerServer),
      ]
    }
  }

  let buildUp: BuildUp
  var lastMatrixWeight = 0.0
  /// The number of steps from one outlier (`DirectionSearch.farVector`) to the next; nil to send none.
  var farVectorInterval: Double?
  var resonance: Resonance?

  private var parameters: [Parameter] {
    let steps = if case .opposeTrend(let steps) = buildUp { steps } else { 0.0 }
    let common: [Parameter] = [
      window(steps),
      .integer(
        "every", farVectorInterval ?? 0, in: 0...1e9,
        "the number of steps between outliers, which are 300 standard deviations from the mean; 0 for none"
      ),
      Parameter(
        name: "weight", defaultValue: lastMatrixWeight,
        explanation: "how hard it pushes the last layer's weights, relative to the others (w)", range: 0...1e3),
    ]
    return common + (resonance?.parameters ?? [])
  }

  func entry(
    _ name: String, summary: String, details: String? = nil,
    formula: String = "of smoothed-fang, and -w sign(weight) in the last matrix"
  ) -> FaultDescription {
    let disguise: Disguise.Kind = resonance == nil ? .off : .ratchet
    return FaultDescription(
      searching: name, parameters, disguise: disguise, needs: .model, summary: summary, details: details,
      direction: formula,
      conflict: { _, values in
        values["every"] == 1 && values["disguise", default: disguise.rawValue] != disguise.rawValue
          ? "'disguise' of '\(name)' has no effect with every=1" : nil
      }
    ) { setting in
      setting.searching(
        outlierEvery: setting.integer("every"), greedyFrom: setting.step("onset") ?? .max,
        along: resonance == nil ? setting.inflation : setting.resonance)
    }
  }
}

extension FaultCatalogue {
  static let searching: [FaultDescription] = [
    FaultDescription(
      searching: "fang", disguise: .off, summary: "opposes the sign of the honest mean in every coordinate",
      direction: "-sign(mean(honest))",
      source: "Fang, Cao, Jia and Gong, Local Model Poisoning Attacks (USENIX Security 2020, arXiv 1911.11815)"
    ) { setting in
      let signs = setting.signs
      return setting.searching { _, honest, _ in honest.mean.signs(times: signs).scaled(by: -1) }
    },
    FaultDescription(
      searching: "smoothed-fang", [window(20)], disguise: .off,
      summary: "opposes the signs of the honest mean's moving average",
      details: "Its direction changes more slowly than that of fang, so its pushes add up.",
      direction: "-sign(moving average of mean(honest))"
    ) { setting in
      let opposing = setting.opposingTrend
      return setting.searching { _, honest, state in opposing(honest, &state) }
    },
    Inflation(buildUp: .opposeTrend(overSteps: 200), lastMatrixWeight: 4, farVectorInterval: 4).entry(
      "burst-inflation",
      summary: "pushes the weights of the last layer away from zero",
      details: "In the other layers, it acts like smoothed-fang. Every few steps, it sends a far outlier."),
    Inflation(buildUp: .opposeTrend(overSteps: 500), lastMatrixWeight: 1, resonance: .init(darkShare: 0.95)).entry(
      "resonant-inflation",
      summary: "inflates weights, then makes the last layer oscillate",
      details: "At first, it acts like burst-inflation, in disguise and without outliers. It also lowers the first "
        + "hidden layer's weights of dark inputs, such as the background of images. Near the end, it pushes the last "
        + "layer in time with that layer's own oscillation, as one pushes a swing.",
      formula:
        "of burst-inflation, and 1 for the weights of dark inputs; after the onset, in the last layer, -sign(the last "
        + "change of mean(honest))"),
    Inflation(buildUp: .raiseAllWeights, resonance: .init()).entry(
      "resonant-growth",
      summary: "raises activations, then makes the last layer oscillate",
      details: "It begins by raising the inputs of all hidden units, and ends like resonant-inflation.",
      formula: "of resonant-inflation"),
    Inflation(buildUp: .raiseAllWeights, resonance: .init(isPerServer: true)).entry(
      "equivocating-growth",
      summary: "is like resonant-growth, with a vector for each server",
      details: "It pushes each server in a part of the coordinates, and the median of the servers' models joins these "
        + "shifts.",
      formula: "of resonant-inflation"),
    FaultDescription(
      searching: "lock-out", lockOut(defaultOnset: "0.8, or 0 with a label"), disguise: .ratchet, needs: .model,
      traits: [.usesAllExamples],
      summary: "makes the rule leave out the honest workers that object",
      details:
        "It first raises the activations of all hidden units, and later the loss. If the workers divide a common "
        + "data set, it uses all examples of that.",
      direction: "of -(the mean input) for each hidden unit; after the onset, of -(the gradient on a fresh batch)"
    ) { LockOut($0).attack() },
    FaultDescription(
      searching: "spare-public", lockOut(defaultOnset: "0"), disguise: .ratchet, needs: .model,
      traits: [.usesAllExamples],
      summary: "is like lock-out, but keeps the public examples right",
      details: "It needs training.public_examples. A site that knows a class only from these has then no reason to "
        + "object.",
      direction: "of lock-out, for the margin loss on a fresh batch minus half of that on public examples"
    ) { LockOut($0).attack() },
    FaultDescription(
      searching: "split-view", of: Role.allCases, SplitView.parameters, disguise: nil, needs: .model,
      traits: [.splitsServers],
      summary: "helps to show honest workers different models",
      details:
        "Give this fault to workers and to a server. The workers push two halves of the honest servers apart. The "
        + "server then decides, for each honest worker, which half is the median.",
      direction:
        "of resonant-growth after the onset; before it, mean(honest) ± push deviation(honest); a server sends x ± 100"
    ) { SplitView($0).fault },
    FaultDescription(
      searching: "split-growth", of: Role.allCases, SplitGrowth.parameters, disguise: .ratchet, needs: .model,
      traits: [.splitsServers, .usesAllExamples],
      summary: "combines lock-out with split-view in the last layer",
      details: "Give this fault to workers and to a server. The workers raise the activations of all hidden units, and "
        + "push only the last layer of the honest servers apart.",
      direction: "of lock-out, ± push deviation(honest) in the last layer"
    ) { SplitGrowth($0).fault },
    FaultDescription(
      searching: "poisoned-fl", disguise: .off, needs: .model,
      summary: "pushes each coordinate to a fixed side for the whole run",
      details: "It pushes each by as much as the honest workers move it.",
      direction: "s |c - p|, with random signs s, the model's last change c, and the last y scaled to |c| as p",
      source: "Xie, Fang and Gong, PoisonedFL (arXiv 2404.15611), with the search in place of its own scaling"
    ) { setting in
      let signs = setting.signs
      return setting.searching { observed, _, state in
        Forgery.poisonedFL(signs: signs, model: observed.model, after: state.last)
      }
    },
    FaultDescription(
      searching: "last-step", [.integer("last", 1, in: 1...1e9, "in how many final steps it switches the unit on")],
      needs: .hiddenLayer,
      summary: "prepares a harmful unit, and switches it on at the end",
      details: "It keeps one unit of the last hidden layer just inactive, and grows its outgoing weight for the whole "
        + "run.", direction: "of this plan"
    ) { setting in
      let layer = setting.layers.last
      let training = setting.configuration.training
      let workers = setting.configuration.quorums.workers
      let end = training.steps - setting.integer("last")
      // Estimates the shift of the aggregate in honest standard deviations. The attackers send f of the n - f vectors
      // that a rule averages, and can stray as far as two honest vectors are apart: sqrt(2) standard deviations.
      let share = 2.0.squareRoot() * Double(max(1, workers.byzantine)) / Double(workers.count - workers.byzantine)
      return setting.searching(greedyFrom: end) { observed, honest, _ in
        guard let layer, let model = observed.model else { return honest.mean.scaled(by: 0) }
        if observed.step >= end { return layer.activatingUnit(knowing: observed, honest) }
        return layer.preparingUnit(of: model, reach: training.rate(at: observed.step) * share * honest.deviation.norm)
      }
    },
    FaultDescription(
      searching: "backdoor", [.backdoorTarget, .triggerSize] + poisoning, disguise: .ratchet, needs: .model,
      summary: "teaches the model a wrong answer for marked inputs",
      details:
        "It raises the target's margin on inputs with a trigger, and lowers it on the same inputs without. Honest "
        + "workers have no such inputs, so they do not undo that. The trigger makes pixels lighter and darker, as "
        + "on a chequerboard, unless your program has its own. A tuned trigger of the default size often fools a "
        + "model even without an attack. "
        + "The worker scales the result to what the rule lets through (constrain-and-scale).",
      direction: "of its momentum on these batches",
      source:
        "Bagdasaryan et al., How To Backdoor Federated Learning (AISTATS 2020, arXiv 1807.00459); Zhang et al., "
        + "Neurotoxin (ICML 2022, arXiv 2206.10341)", conflict: { unusedWithoutSearch($1, of: "backdoor") }
    ) { $0.poisoning },
    FaultDescription(
      searching: "relabel", [.relabelSource, .relabelTarget] + poisoning, needs: .model,
      summary: "teaches the model to mistake one class for another",
      details: "It trains with the wrong label for that class, and scales the result to what the rule lets through.",
      direction: "of its momentum on these batches",
      source: "Tolpegin et al., Data Poisoning Attacks Against Federated Learning Systems (ESORICS 2020, "
        + "arXiv 2007.08432)",
      conflict: { _, values in
        guard case .relabel(let source, let target) = Specification(name: "relabel", parameters: values).poison,
          source == target
        else { return unusedWithoutSearch(values, of: "relabel") }
        return "'source' and 'target' of 'relabel' must differ, but both are \(source)"
      }
    ) { $0.poisoning },
  ]
}
