import ByzAdversary
import ByzAggregation
import ByzModels
import ByzProtocol
import ByzSchema
import ByzText

extension Topology {
  /// All that a topology has, in the order in which it is read and written. Sections are declared beside their types.
  static let fields: [FieldDeclaration<Topology>] =
    identity + modelFields + [trainingSection] + protection + [.population(.server), .population(.worker), .quorum]
    + remainingSections

  /// Has the defaults of all fields, and placeholders for the required ones.
  static let defaults = Topology(
    name: "", seed: 1, model: AnalyticProblem.quadratic(dimension: 1, noise: 0), training: TrainingParameters(),
    quorums: Quorums(servers: (1, 0), workers: (1, 0)), settings: ProtocolSettings(kind: .agreed),
    rule: GuardedMinimumDiameterAveraging())

  private static let identity: [FieldDeclaration<Topology>] = [
    .init(
      "format",
      "Marks a topology that ByzSGD has written, so that [later releases](../resuming.md#upgrade-byzsgd) give it "
        + "the same meaning. Leave it out of your own.",
      schema: .integer(in: formats), hasFixedDefault: false, yaml: { "\($0.format)" },
      read: { $1.format = $0.integer(in: formats) ?? formatVersion }),
    .init(
      "name", \.name, .runName, hasFixedDefault: false,
      "The name of the run, with which the name of its directory begins. Default: the file's name."),
    .init(
      "run_id", scope: .shared,
      "Tells this run from others with the same fields and keys, in letters, digits, `.`, `_` and `-`. Nodes sign "
        + "each step only once under an id, so a new run needs a new one. `launch` and `propose` choose it.",
      schema: .anyText, hasFixedDefault: false, yaml: { $0.runID?.yamlScalar ?? "null" },
      digest: { "'\($0.runID ?? "")'" },
      read: { $1.runID = Form.runName.read($0) }
    ).inDigest(rank: -1),
    .init(
      "seed", \.seed, Form(.integer(in: 0...Int.max)) { $0.integer(in: 0...Int.max).map(UInt64.init) }, scope: .shared,
      "The seed for the initial model, the batches and other random choices. The noise of differential privacy "
        + "does not follow from it."
    ).inDigest(rank: -1),
  ]

  private static let modelFields: [FieldDeclaration<Topology>] = [
    .init(
      "model",
      "What the run trains. Set one of these fields: `python`, `flower` or `swift` for your own model, "
        + "`architecture` for a built-in network, or `analytic` for a small problem that needs no data.",
      schema: Workloads.schema, hasFixedDefault: false, yaml: { $0.model.yaml.model }
    ).withNeighbours { root, topology in
      topology.model = Workloads.read(root["model"], data: root["data"]) ?? topology.model
    }.inDigest(rank: -1) { topology, _ in topology.model.digestInput },
    .init(
      "data",
      "Where the examples are, and how they are divided among the workers.",
      schema: NeuralNetwork.dataFields.schema(), yaml: { $0.model.yaml.data }),
    .init(
      "initial_model", optional: \.initialModel, .path,
      "A file of `byzsgd export` [from which the run starts](../results.md#starting-a-run-from-a-file). Each server "
        + "needs a copy on its host, and so does each worker if the model has frozen or local tensors. Default: the "
        + "model's own initial parameters."
    ).inDigest { topology, _ in topology.initialModel == nil ? [] : ["initial model"] },
  ]

  private static let trainingSection = FieldDeclaration<Topology>.section(
    "training",
    "How the model is trained. If your program has its own optimizer, set the learning rate, its schedule and "
      + "weight decay there.",
    TrainingParameters.fields.within(\.training) + [.aggregation], lines: { $1.stated($0) })

  private static let protection: [FieldDeclaration<Topology>] = [
    .init(
      "protocol", \.settings,
      Form<ProtocolKind>.choice().converted(by: { kind, _ in ProtocolSettings(kind: kind) }, back: { $0.kind }),
      scope: .shared,
      "In the [`agreed`](../protocol.md) protocol, nodes sign their vectors, and servers agree on the "
        + "inputs of each step. It tolerates at most two Byzantine servers. `paper` and `synchronous` are "
        + "[the two algorithms of the ByzSGD paper](../protocol.md#the-papers-protocols), which do neither. A run "
        + "with a single server never signs."
    ).inDigest(rank: -1),
    .init(
      "security", \.security, .choice(), hasFixedDefault: false,
      "With `curve`, the links between nodes are encrypted, and authenticated by the nodes' keys. That is the "
        + "default if the nodes have public keys. With `none`, anyone on the network can read and forge messages, "
        + "so you must state it explicitly if other hosts can reach a server. The private sockets of a local "
        + "`launch` are authenticated, but not encrypted."
    ).inDigest(rank: 1) { topology, _ in topology.publicKeys.sorted { $0.key < $1.key }.map { "key \($0) \($1)" } },
    .disclose,
  ]

  private static let remainingSections: [FieldDeclaration<Topology>] = [
    .section(
      "checkpoint",
      "A checkpoint is a node's state on its disk, from which a stopped run [continues](../resuming.md).",
      ProtocolSettings.checkpointFields.within(\.settings), lines: { $1.stated($0) }
    ).inDigest { $1.map { "checkpoint \($0)" } },
    // `FaultValues` reads it, together with the options `--fault`.
    .init(
      "faults",
      "The [attacks and failures](faults.md) to inject for an experiment, as in `{worker-3: reversed}`. "
        + "`worker-5-9` stands for five workers, and a site's name for all its nodes. If several entries name a "
        + "node, it gets the faults of all.",
      schema: .mapping(from: "^.+$", to: FaultSpecification.schema), hasFixedDefault: false,
      yaml: { $0.faults.isEmpty ? "{}" : $0.faults.sorted { $0.key < $1.key }.map { "\($0): \($1.yaml)" }.yamlBlock }),
    .section(
      "launch",
      "What `launch` takes along to other hosts. See [Your program on hosts](../hosts.md#your-program-on-hosts).",
      LaunchSettings.fields.within(\.launch), lines: { $1.launch == LaunchSettings() ? nil : $0.yaml(of: $1) }),
    .section(
      "simulation",
      "How the network and the nodes behave in [the simulator](../experiments.md). Times are virtual "
        + "milliseconds, and shares are between 0 and 1. Real runs ignore this section.",
      Schedule.fields.within(\.schedule), lines: { $0.yaml(of: $1) }),
  ]

  /// The lines of those `fields` that have their values, and are not left to the program.
  func stated(_ fields: [FieldDeclaration<Topology>]) -> [String] {
    let lines = fields.filter { field in !leftToProgram.contains { $0.rawValue.hasSuffix(".\(field.key)") } }.yaml(
      of: self)
    guard leftToProgram.contains(.momentumCoefficient) else { return lines }
    // The coefficient follows from the number of steps, which is not known yet.
    return lines.map { $0.hasPrefix("momentum:") ? "momentum: {at: worker}" : $0 }
  }

  /// The fields of `training` but the rule, a line each.
  var trainingLines: [String] { stated(TrainingParameters.fields.within(\.training)) }
}

extension Form<String> {
  package static var runName: Form {
    .text { $0.text() }.checked { name, field in RunName.problem(of: name).map(field.report) }
  }
}
