import ByzProtocol

/// Claims a number of examples, to change how often the sites of a Flower app train in a round.
struct FalseSize: Fault {
  static let description = FaultDescription(
    "false-size", [.integer("examples", 1e9, in: 1...1e9, "the number that it claims")],
    traits: [.sendsHonestVectors], summary: "lies about a number of examples",
    details:
      "A worker reports it as its size, and a server proposes it as the work of a round. This needs a Flower app "
      + "with equal work. It changes no vector, so name it after an attack that does."
  ) { setting in
    FalseSize(examples: setting.integer("examples"), isUsed: setting.configuration.equalizesWork)
  }

  let examples: Int
  let isUsed: Bool

  mutating func rewrite(_ action: Action) -> [Action] {
    switch action {
    case .send(.examples, let receivers): [.send(.examples(examples), to: receivers)]
    // An attacker that computes no gradients has no report to change.
    case .send(.vector(.momentum, _, _), let servers) where isUsed: [.send(.examples(examples), to: servers), action]
    default: [action]
    }
  }
}
