import ByzAggregation
import ByzNumerics
import ByzProtocol
import ByzText

/// The parameters of all attacks that use honest momentums.
let observationParameters: [Parameter] = [
  .integer(
    "known", nil, in: 1...1000,
    "how many honest momentums of a step it waits for, if accomplices forward them; by default as many as make a "
      + "quorum with those of the accomplices"),
  .integer(
    "batches", 5, in: 2...1000,
    "the number of batches from which it estimates honest momentums, if no server forwards them"),
  .integer("absent", 0, in: 0...1000, "how many honest momentums it expects not to reach the servers in time"),
]

private let minMaxSource = "Shejwalkar and Houmansadr, Manipulating the Byzantine (NDSS 2021)"

extension Parameter {
  /// How far workers shift their vectors to drive servers apart.
  static func push(_ deviations: Double?, _ explanation: String) -> Parameter {
    Parameter(name: "push", defaultValue: deviations, explanation: explanation, range: 0...1e3)
  }

  /// The parameter `onset`: the share of the run after which an attack begins its last phase, which `phase` describes.
  static func onset(_ share: Double?, of phase: String) -> Parameter {
    Parameter(
      name: "onset", defaultValue: share, explanation: "the share of the steps after which \(phase)", range: 0...1)
  }

  private static let rounding = Parameter.integer(
    "rounding", 0, in: 0...100,
    "in a quantized run, how many roundings of each block a search tries in order to send the most harmful one")

  /// The parameters of attacks that use a `DirectionSearch`, with `kind` as the default of `disguise`.
  static func ofSearch(disguise kind: Disguise.Kind) -> [Parameter] {
    [disguise(kind), rounding] + StandingTactics.parameters
  }

  /// Their names.
  static let searchNames = ofSearch(disguise: .off).map(\.name)

  static func disguise(_ kind: Disguise.Kind) -> Parameter {
    .integer(
      "disguise", kind.rawValue, in: 0...4,
      "how it hides from a rule that remembers earlier steps: 0 not at all, 1 by keeping its lasting deviation "
        + "like an honest worker's, 2 by also staying ahead of the honest median, 3 by also using all of the rule's "
        + "allowance, in any coordinate, 4 like 3, but by keeping quiet and then taking one large step")
  }
}

private func search(_ what: String) -> Parameter {
  .integer("search", 0, in: 0...1, "1 to search in each step for the strongest vector in the direction \(what)")
}

private func conflict(of given: String, with values: [String: Double], for fault: String) -> String? {
  guard values["search"] == 1, values[given] != nil else { return nil }
  return "'\(given)' of '\(fault)' conflicts with search=1, which chooses it; remove one of them"
}

/// An error message if a parameter of the search is changed without `search=1`, and so would have no effect.
///
/// - Parameter usual: the fault's default of `disguise`.
private func optionNeedingSearch(in values: [String: Double], for fault: String, usual: Disguise.Kind) -> String? {
  guard values["search"] != 1 else { return nil }
  let changed = Parameter.ofSearch(disguise: usual).first { values[$0.name] ?? $0.defaultValue != $0.defaultValue }
  return changed.map { "'\($0.name)' of '\(fault)' has no effect without search=1" }
}

private func onlyForWorkers(_ role: Role, _ values: [String: Double], of fault: String, besides: String) -> String? {
  guard role == .server,
    let name = (["search"] + Parameter.searchNames + observationParameters.map(\.name)).first(where: {
      values[$0] != nil
    })
  else {
    return nil
  }
  return "'\(name)' of '\(fault)' is only for workers; servers take \(besides), from and until"
}

extension FaultCatalogue {
  static let informed: [FaultDescription] = [
    FaultDescription(
      "little-is-enough",
      [
        Parameter(
          name: "z", defaultValue: nil,
          explanation:
            "the shift in standard deviations; by default the largest that still hides among n - f honest vectors",
          range: -1e6...1e6),
        search("-deviation(honest)"),
      ] + Parameter.ofSearch(disguise: .ratchet) + observationParameters, usesHonestMomentums: true,
      summary: "shifts the honest mean a little in every coordinate",
      details: "The shift hides in the noise of honest workers, but adds up, since it always has the same sign. Papers "
        + "call this attack ALIE. A server instead shifts its own model, by the deviation of the servers' models in "
        + "the last gather.",
      formula:
        "y = mean(honest) - z deviation(honest), coordinate by coordinate; default z = Phi^-1((n - f - s) / (n - f)) "
        + "with s = floor(n / 2 + 1) - f",
      source: "Baruch, Baruch and Goldberg, A Little Is Enough (NeurIPS 2019, arXiv 1902.06156), section 3",
      conflict: { role, values in
        onlyForWorkers(role, values, of: "little-is-enough", besides: "z")
          ?? conflict(of: "z", with: values, for: "little-is-enough")
          ?? optionNeedingSearch(in: values, for: "little-is-enough", usual: .ratchet)
      }
    ) { setting in
      let quorums = setting.configuration.quorums
      let group = setting.node.role == .server ? quorums.servers : quorums.workers
      let z = setting.optional("z") ?? LittleIsEnough.maxHiddenShift(among: group)
      if setting.node.role == .server { return LittleIsEnoughOnModels(deviations: Float(z), node: setting.node) }
      if setting.specification.searches { return setting.searching { _, honest, _ in honest.deviation.scaled(by: -1) } }
      return setting.forging { samples in
        let (mean, deviation) = LittleIsEnough.moments(of: samples)
        return mean.adding(Float(-z), times: deviation)
      }
    },
    FaultDescription(
      "fall-of-empires", of: [.worker],
      [
        Parameter(name: "epsilon", defaultValue: 0.1, explanation: "the factor, without its sign", range: 0...1e30),
        search("-mean(honest)"),
      ] + Parameter.ofSearch(disguise: .off)
        + observationParameters, usesHonestMomentums: true,
      summary: "sends the honest mean times a negative factor",
      details: "Papers also call this inner product manipulation (IPM).",
      formula: "y = -epsilon mean(honest)",
      source: "Xie, Koyejo and Gupta, Fall of Empires (UAI 2019, arXiv 1903.03936), section 3",
      conflict: { _, values in
        conflict(of: "epsilon", with: values, for: "fall-of-empires")
          ?? optionNeedingSearch(in: values, for: "fall-of-empires", usual: .off)
      }
    ) { setting in
      if setting.specification.searches { return setting.searching { _, honest, _ in honest.mean.scaled(by: -1) } }
      let factor = -setting.float("epsilon")
      return setting.forging { Forgery.mean(of: $0).scaled(by: factor) }
    },
    FaultDescription(
      "anti-cge", of: [.worker], observationParameters, usesHonestMomentums: true,
      summary: "sends a short vector that opposes the honest mean",
      details: "It is as long as the shortest honest momentum, so rules that prefer short vectors keep it.",
      formula: "y = -min |honest| mean(honest) / |mean(honest)|",
      source: "against comparative gradient elimination (Gupta, Liu and Vaidya, arXiv 2008.04699)"
    ) { $0.forging(Forgery.antiCGE) },
    FaultDescription(
      "min-max", of: [.worker], observationParameters, usesHonestMomentums: true,
      summary: "strays as far as honest workers are from each other",
      details: "It shifts the honest mean until its largest distance to an honest momentum equals the largest distance "
        + "between two of those.",
      formula:
        "y = mean(honest) - gamma deviation(honest), with the largest gamma for max |y - x_i| <= max |x_i - x_j|",
      source: minMaxSource
    ) { $0.forging { samples in Forgery.withinDistances(of: samples) { $0.max() ?? 0 } } },
    FaultDescription(
      "min-sum", of: [.worker], observationParameters, usesHonestMomentums: true,
      summary: "is like min-max, but limits the sum of squared distances",
      formula:
        "y = mean(honest) - gamma deviation(honest), with the largest gamma for sum |y - x_i|^2 <= max over j of "
        + "sum |x_j - x_i|^2", source: minMaxSource
    ) { $0.forging { samples in Forgery.withinDistances(of: samples) { $0.reduce(0, +) } } },
    FaultDescription(
      "mimic", of: [.worker], usesHonestMomentums: true,
      summary: "copies one honest worker, whose data then count more",
      details: "It copies the honest worker with the lowest number, which does harm if the sites' data differ. If it "
        + "does not know that momentum, it sends its own.",
      formula: "y = the momentum of that worker",
      source:
        "Karimireddy, He and Jaggi, Byzantine-Robust Learning on Heterogeneous Datasets via Bucketing (ICLR 2022, "
        + "arXiv 2006.09365)"
    ) { setting in
      let plan = setting.faultPlan
      let quorums = setting.configuration.quorums
      let copied = plan.neededMomentums(in: quorums) == nil ? nil : plan.honestWorkers(in: quorums).first
      return InformedAttack(
        need: copied.map { .of($0) }, batches: 1, node: setting.node, configuration: setting.configuration,
        forge: { observed, _ in [observed.samples[0]] })
    },
  ]

  static let wedge = FaultDescription(
    "wedge", Wedge.parameters + observationParameters, usesHonestMomentums: true, traits: [.splitsServers],
    summary: "helps to poison half of the honest servers unnoticed",
    details: "Give this fault to workers and to a server. The workers poison half of the honest servers. The server "
      + "hides that half from the honest workers and keeps it apart in gathers, until it makes the last gather "
      + "choose it. With agreed inputs, this needs `simulation.slow_links`: from the first honest server to "
      + "the last one and to all workers, by 20 s for example. The server then makes the last one's agreements fail.",
    formula: "y = mean(honest) ± push deviation(honest) in the last layer; a server sends x ± 100 there"
  ) { Wedge($0).fault }

  static let custom = FaultDescription(
    CustomFunction.prefix,
    [
      search("that the function returns"), .disguise(.off),
      .integer("equivocate", 0, in: 0...1, "1 to call the function for each receiver"),
    ] + observationParameters, usesHonestMomentums: true,
    summary: "sends what your Python function returns",
    details: "Write the fault as `python:FILE.py:NAME`. The function gets the honest momentums, or a server's model, "
      + "and any parameters that are not listed here.",
    formula: "y = f(honest)",
    conflict: { role, values in
      onlyForWorkers(role, values, of: CustomFunction.prefix, besides: "equivocate")
        ?? (values["equivocate"] == 1 ? conflict(of: "equivocate", with: values, for: CustomFunction.prefix) : nil)
        ?? optionNeedingSearch(in: values, for: CustomFunction.prefix, usual: .off)
    }
  ) { CustomAttack($0).fault }
}
