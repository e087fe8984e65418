import ByzNumerics
import ByzProtocol
import ByzText

private func scale(_ defaultValue: Double, _ explanation: String) -> Parameter {
  Parameter(name: "scale", defaultValue: defaultValue, explanation: explanation, range: 0...1e30)
}

private func share(_ defaultValue: Double, _ explanation: String) -> Parameter {
  Parameter(name: "share", defaultValue: defaultValue, explanation: explanation, range: 0...1)
}

private func step(_ explanation: String) -> Parameter {
  Parameter(
    name: "step", defaultValue: nil, isRequired: true, explanation: explanation, range: 0...1e9, isInteger: true)
}

extension FaultCatalogue {
  static let vectors: [FaultDescription] = [
    FaultDescription(
      "reversed", [scale(100, "the factor, without its sign")],
      summary: "sends its vectors times a large negative factor",
      formula: "y = -scale x",
      source: "Garfield (Guerraoui et al., DSN 2021, arXiv 2010.05888), with the factor 100"
    ) { Forging(scalingBy: -$0.float("scale")) },
    FaultDescription(
      "sign-flip", summary: "sends every vector with the opposite sign", formula: "y = -x",
      source: "Allen-Zhu et al., Byzantine-Resilient Non-Convex SGD (ICLR 2021, arXiv 2012.14368)"
    ) { _ in Forging(scalingBy: -1) },
    FaultDescription(
      "random", [scale(200, "the standard deviation of every coordinate")],
      summary: "sends Gaussian noise, drawn again in each step",
      formula: "y = scale N(0, I)",
      source: "Krum (Blanchard et al., NeurIPS 2017, arXiv 1703.02757), with a standard deviation of 200"
    ) { setting in
      let scale = setting.float("scale")
      return RandomCoordinates(purpose: RandomPurpose.noise, seed: setting.seed, node: setting.node) {
        scale * $1.normal()
      }
    },
    FaultDescription("zero", summary: "sends zeros", formula: "y = 0") { _ in
      Forging { Vector(repeating: 0, count: $0.count) }
    },
    FaultDescription(
      "nan", traits: [.sendsInvalidVectors], summary: "sends NaNs, which receivers reject", formula: "y = NaN"
    ) { _ in
      Forging { Vector(repeating: .nan, count: $0.count) }
    },
    FaultDescription(
      "infinite", traits: [.sendsInvalidVectors], summary: "sends infinities, which receivers reject",
      formula: "y = infinity"
    ) { _ in Forging { Vector(repeating: .infinity, count: $0.count) } },
    FaultDescription(
      "huge-norm",
      [
        Parameter(
          name: "norm", defaultValue: 1e30, explanation: "the norm of every vector that it sends", range: 0...1e38)
      ],
      summary: "sends every vector scaled to a huge norm", formula: "y = norm x / |x|"
    ) { setting in
      Forging { vector in
        let own = vector.norm
        // A zero vector has no direction. The product of the two factors may overflow a Float.
        return own > 0 ? vector.scaled(by: Float(1 / own)).scaled(by: setting.float("norm")) : vector
      }
    },
    FaultDescription(
      "bias",
      [
        Parameter(name: "shift", defaultValue: 1, explanation: "the constant", range: -1e30...1e30)
      ],
      summary: "adds a constant to every coordinate", formula: "y = x + shift (1, ..., 1)"
    ) { setting in
      Forging { $0.adding(setting.float("shift"), times: Vector(repeating: 1, count: $0.count)) }
    },
    FaultDescription(
      "partial-drop", [share(0.5, "the probability for each coordinate")],
      summary: "sets random coordinates of its vectors to zero",
      details: "It draws them again in each step.",
      formula: "y_i = 0 with probability share, else x_i",
      source: "Garfield (Guerraoui et al., DSN 2021, arXiv 2010.05888)"
    ) { setting in
      let share = setting.float("share")
      return RandomCoordinates(purpose: RandomPurpose.partialDrop, seed: setting.seed, node: setting.node) {
        $1.uniform() < share ? 0 : $0
      }
    },
    FaultDescription(
      "label-flip", of: [.worker],
      summary: "trains on examples with flipped labels",
      details: "This is data poisoning: the worker follows the protocol otherwise.",
      formula: "label c becomes C - 1 - c, with C classes; the target of a quadratic problem becomes its negative",
      source: "Allen-Zhu et al., Byzantine-Resilient Non-Convex SGD (ICLR 2021, arXiv 2012.14368)"
    ) { DataPoisoning(poison: $0.specification.poison) },
  ]

  static let replays: [FaultDescription] = [
    FaultDescription(
      "stale",
      [.integer("lag", 10, in: 1...1000, "the age of the vectors in steps")],
      summary: "sends old vectors as current ones",
      formula: "y_t = x_(t - lag)"
    ) { Stale(lag: $0.integer("lag"), retainedSteps: $0.configuration.settings.retainedSteps) },
    FaultDescription(
      "frozen", summary: "sends its first vector again in every step", formula: "y_t = x_0"
    ) { _ in Frozen() },
    FaultDescription(
      "late-gather", of: [.server],
      summary: "answers each gather with its message of the previous one",
      formula: "(step, y)_t = (t - T, x_(t - T))"
    ) { _ in LateGather() },
  ]

  /// Faults that send receivers different vectors, or attack the detection of equivocation.
  static let equivocations: [FaultDescription] = [
    FaultDescription(
      "equivocation",
      [
        scale(1, "the norm of the noise, relative to the vector"),
        share(1, "the share of the receivers that get wrong vectors, the same ones at all steps"),
        .integer(
          "ahead", 0, in: 0...1e6,
          "if not 0: equivocates only at every step that this number divides, and sends those vectors this many "
            + "steps early"
        ),
      ],
      summary: "adds different noise for each receiver",
      formula: "y_r = x + scale |x| s_r / sqrt(d) with random signs s_r for receiver r"
    ) {
      Equivocation(
        scale: $0.float("scale"), share: $0.float("share"), seed: $0.seed, node: $0.node, ahead: $0.integer("ahead"),
        steps: $0.configuration.training.steps)
    },
    FaultDescription(
      "split", [scale(1, "the norm of the shift, relative to the vector")],
      summary: "pushes two halves of the receivers apart",
      details: "Every second node gets the vector shifted one way, and the others get it shifted the opposite way. All "
        + "nodes with this fault use the same direction.",
      formula:
        "y_r = x + scale |x| s / sqrt(d) for even r, x - scale |x| s / sqrt(d) for odd r, with one vector s of "
        + "random signs"
    ) { Split(scale: $0.float("scale"), seed: $0.seed, quorums: $0.configuration.quorums) },
    FaultDescription(
      "two-faced", of: [.server],
      [
        scale(100, "the factor, without its sign"),
        .integer("gather", 1, in: 0...1, "1 for wrong models in Gather rounds, 0 for Scatter rounds"),
      ],
      summary: "lies only in gathers, or only outside them",
      formula: "y = -scale x in these rounds, else x"
    ) { setting in
      Selective(fault: Forging(scalingBy: -setting.float("scale"))) { action in
        guard case .send(.vector(let kind, _, _), _) = action else { return false }
        return (kind == .gatherModel) == (setting.integer("gather") == 1)
      }
    },
    FaultDescription(
      "false-accusation", [.integer("times", 1, in: 1...100, "the number of accusations with every vector")],
      traits: [.sendsHonestVectors], summary: "accuses honest nodes of equivocation",
      details: "It presents signatures that prove nothing, and sends servers their own models back. The run must have "
        + "signatures."
    ) { FalseAccusation(times: $0.integer("times")) },
    FaultDescription(
      "forged-signatures",
      traits: [.sendsHonestVectors], summary: "reports other nodes' vectors with forged signatures",
      details: "It tries to get the forgeries in before the genuine signatures. The run must have signatures."
    ) { ForgedSignatures(servers: $0.configuration.quorums.serverIDs.filter { [node = $0.node] in $0 != node }) },
    FaultDescription(
      "buried-equivocation",
      [
        step("the step at which it equivocates"),
        .integer("count", 64, in: 0...10_000, "for how many later steps it sends zeros"),
      ], isTimed: true,
      summary: "equivocates once, and tries to bury the evidence",
      details: "It immediately sends zeros for many later steps, so that receivers might discard the contradictory "
        + "vectors before they report them."
    ) {
      BuriedEquivocation(
        equivocation: Equivocation(scale: 1, share: 1, seed: $0.seed, node: $0.node), step: $0.integer("step"),
        count: $0.integer("count"), steps: $0.configuration.training.steps)
    },
    FaultDescription(
      "false-checkpoint", of: [.server], [scale(1, "the factor, without its sign")],
      summary: "sends a wrong model to servers that catch up",
      details: "It signs the model as a checkpoint, since such a signature cannot prove equivocation.",
      formula: "y = -scale x to servers, x to workers"
    ) { FalseCheckpoint(factor: -$0.float("scale"), node: $0.node) },
    FaultDescription(
      "arbitrary", [share(0.5, "the probability for each message")],
      summary: "tampers with its messages at random",
      details: "For each receiver, it may change the vector or the step, drop or repeat the message, or add one that "
        + "was not requested."
    ) {
      Arbitrary(
        share: $0.float("share"), node: $0.node, steps: $0.configuration.training.steps,
        generator: $0.generator(for: RandomPurpose.arbitrary))
    },
  ]

  /// Attacks on workers of a synchronous run, which pull a model from one server.
  static let pulls: [FaultDescription] = [
    FaultDescription(
      "drift", of: [.server], [share(0.9, "the distance from the true model, as a share of the filter's bound")],
      summary: "holds the model back without alarming the workers",
      details: "It shifts its model towards that of the previous step, nearly as far as the workers' outliers filter "
        + "tolerates.",
      formula:
        "y = x + share eta_s |g_s| ((3 T + 2) (n_w - f_w) / (4 f_w) + 2 ((t - 1) mod T)) u with u the direction "
        + "from this step's model to the one before"
    ) { setting in
      Drift(
        share: setting.number("share"), configuration: setting.configuration,
        ignored: Set(setting.faultPlan.faults.keys))
    },
    FaultDescription(
      "before-gather", of: [.server], [scale(100, "the factor, without its sign")],
      summary: "sends wrong models just before and in each gather",
      formula: "y = -scale x if T divides t + 1, else x"
    ) { setting in
      Selective(fault: Forging(scalingBy: -setting.float("scale"))) {
        $0.step.map(setting.configuration.gathers(after:)) ?? false
      }
    },
    FaultDescription(
      "unfair", of: [.server], [scale(100, "the factor, without its sign")],
      summary: "sends wrong models to every second worker",
      formula: "y_j = x for even j, -scale x for odd j"
    ) { Unfair(factor: -$0.float("scale"), quorums: $0.configuration.quorums) },
  ]

  /// Attacks that withhold vectors.
  static let silences: [FaultDescription] = [
    FaultDescription("silent", summary: "sends requests, but no vectors") {
      Silent(node: $0.node, configuration: $0.configuration)
    },
    FaultDescription(
      "intermittent", [.integer("steps", 10, in: 1...1e6, "the length of each period in steps")],
      summary: "alternates between honest and silent periods"
    ) { setting in
      Selective(fault: Silent(node: setting.node, configuration: setting.configuration)) {
        !(($0.step ?? 0) / setting.integer("steps")).isMultiple(of: 2)
      }
    },
    FaultDescription(
      "partial",
      [
        share(0.5, "the share of the nodes that it favours"),
        .integer("step", 0, in: 0...1e9, "the step of the first vector that only the favoured nodes receive"),
      ], isTimed: true,
      summary: "talks to only some of the nodes",
      details: "What it sends to these is honest. All nodes with this fault favour the same nodes."
    ) { Partial(share: $0.float("share"), step: $0.integer("step"), seed: $0.seed) },
  ]

  /// Attacks with true vectors, which arrive late, damaged or too often.
  static let disruptions: [FaultDescription] = [
    FaultDescription(
      "dawdle",
      [
        share(0.9, "the delay, as a share of the time that receivers wait"),
        .integer("victims", 0, in: 0...1e9, "if not 0: delays only messages to nodes whose index is below this number"),
      ],
      summary: "sends each message just before receivers stop waiting"
    ) { Dawdle(share: $0.number("share"), victims: $0.integer("victims"), configuration: $0.configuration) },
    FaultDescription(
      "corrupt",
      [
        share(0.1, "the probability for each message"),
        .integer("bytes", 1, in: 1...1000, "the number of damaged bytes"),
      ],
      summary: "damages random bytes of some messages",
      details: "It does so for each receiver separately. Half of the damage hits the header, and half hits the vector, "
        + "which has no checksum and may stay valid."
    ) {
      Corrupt(share: $0.float("share"), bytes: $0.integer("bytes"), generator: $0.generator(for: RandomPurpose.links))
    },
    FaultDescription(
      "flood", [.integer("copies", 20, in: 0...10_000, "the number of additional copies")],
      summary: "sends every message many times"
    ) { Flood(copies: $0.integer("copies")) },
    FaultDescription(
      "greedy",
      [
        .integer(
          "times", 20, in: 0...10_000, "how many times it sends its requests for vectors whenever it sends a vector")
      ],
      summary: "keeps requesting the other nodes' vectors"
    ) { Greedy(times: $0.integer("times"), node: $0.node, configuration: $0.configuration) },
  ]
}
