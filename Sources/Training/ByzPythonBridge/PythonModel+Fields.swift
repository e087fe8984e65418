import ByzModels
import ByzNumerics
import ByzProtocol
import ByzSchema
import ByzText

extension PythonModel: WorkloadKind, DataWorkload {
  package static let identifyingKeys = ["python", "flower"]
  /// The keys that only a Flower app has.
  package static let flowerKeys = FlowerScripts.keys + settingFields.map(\.key)

  package static let fields: [FieldDeclaration<Self>] =
    sourceFields + optionFields + settingFields.within(\.options) + [lastArguments]
    + PythonDescription.fields.within(\.stated, unless: { !$0.isDescribed })

  package static let dataFields: [FieldDeclaration<Self>] = [
    refusing("dataset", "a Python program loads its own data set; leave it out"), .dataPath,
    .partition(\.partition, digestRank: -2),
    refusing("validation", "a Python program has its own validation data; pass validate= there instead"),
  ]

  /// `init(namedIn:)` reads these.
  private static let sourceFields: [FieldDeclaration<Self>] = [
    .init(
      "python",
      "The Python file with [your own model and data](../your-model.md), which calls `byzsgd.train`, "
        + "`byzsgd.join` or `byzsgd.tasks`. Each node runs its own copy, which must be beside the topology, in a "
        + "subdirectory there, or named with `--code`.",
      schema: .anyText, yaml: { $0.isFlowerApp ? nil : $0.source.path.yamlScalar }),
    .init(
      "flower",
      "The directory of [a Flower app](../flower.md), in place of `python`. It must be that of the topology, "
        + "be in it, or be named with `--code`. A round is a step, and by default each step is evaluated, saved and "
        + "ends with a gather. Without `training.steps`, the run has the app's number of rounds.",
      schema: .anyText, yaml: { $0.isFlowerApp ? $0.source.path.yamlScalar : nil }),
    .init(
      "server",
      "For [a Flower app of scripts](../flower.md#scripts): the one that calls `start_server` or "
        + "`start_simulation`, with its arguments, such as `server.py --rounds 3` or `-m app.server`.",
      schema: .anyText, yaml: { $0.source.scripts?.server.command.yamlScalar }),
    .init(
      "client",
      "The script that calls `start_client`, such as `\"client.py --id {index}\"`. `{index}` is the worker's index, "
        + "and `{count}` the number of workers. The `arguments` of the model and of the worker follow.",
      schema: .anyText, yaml: { $0.source.scripts?.client?.command.yamlScalar }),
  ]

  private static let optionFields: [FieldDeclaration<Self>] = [
    .init("arguments", \.options.arguments, .arguments, "The program's command-line arguments, at all nodes."),
    .init(
      "processes", optional: \.options.processes, .integer(in: ProgramOptions.processCounts),
      "For a program that calls `byzsgd.join`: each worker runs it under `torchrun` with this number of ranks."),
    .init(
      "step_limit_ms", optional: \.options.stepLimitMilliseconds, .integer(in: ProgramOptions.stepLimits),
      "A worker [restarts its program](../wrong-site.md#programs-that-fail) "
        + "if that computes one step for longer, and a node gives up an evaluation that takes longer. Each site "
        + "chooses its own limit. Default: none."),
  ]

  private static let settingFields: [FieldDeclaration<ProgramOptions>] = [
    .flowerSettings(
      "run_config",
      "For a Flower app: numbers, texts and booleans by name, which replace those of `[tool.flwr.app.config]`."),
    .flowerSettings(
      FlowerSettings.nodeKey,
      "For a Flower app: the `context.node_config` of all workers. The values `\"{index}\"` and `\"{count}\"` become "
        + "the worker's index and the number of workers. A worker with neither a `node_config` nor [data of its own]"
        + "(../flower.md#the-node-configuration) gets these as `partition-id` and `num-partitions`."),
    .flowerSettings(
      "roles",
      "For a Flower app: `trained`, `statistic` or `counter` for [arrays whose names do not show their role]"
        + "(../flower.md#statistics-and-counters), by name or by a pattern such as `\"*.mean\"`."),
    .flowerSettings(
      "metric_names",
      "For a Flower app: [its own names](../flower.md#names-of-metrics) for the metrics `loss`, `accuracy`, "
        + "`train_loss` and `examples`."),
  ]

  private static let lastArguments = FieldDeclaration<Self>(
    "last_arguments", \.lastArguments, .arguments,
    "Arguments that follow those of the model and of the node. What follows `--` in a command replaces them.")

  private static func refusing(_ key: String, _ message: String) -> FieldDeclaration<Self> {
    FieldDeclaration<Self>(key, "", schema: .anyText, yaml: { _ in nil }).withNeighbours { data, _ in
      data.refuse([key], message)
    }
  }

  private var stated: PythonDescription {
    get { description ?? PythonDescription(tensors: [], statistics: 0, loss: "loss") }
    set { description = newValue }
  }

  /// What the program trains. The program itself can differ between nodes.
  package var digestInput: [String] {
    (isDescribed ? [] : ["model python"]) + (Self.fields + Self.dataFields).digestLines(of: self)
  }

  package init?(namedIn model: Field) {
    if let app = model["flower"].filePath() {
      guard !app.hasSuffix(".py") else {
        model["flower"].report("must be the app's directory; name its scripts in model.server and model.client")
        return nil
      }
      let directory = app.pathNames.last == ProgramSource.projectFile ? parentDirectory(of: app) : app
      self.init(program: PythonProgram(.flowerApp(directory: directory, scripts: .read(model))), dataPath: directory)
      return
    }
    guard let path = model["python"].filePath() else { return nil }
    guard path.hasSuffix(".py") else {
      model["python"].report(
        "must be a Python program, whose name ends in .py, not '\(path.shown())'; a Flower app goes into model.flower")
      return nil
    }
    self.init(program: PythonProgram(.file(path)), dataPath: model.directory)
  }

  package mutating func complete(model: Field, data: Field) {
    if isFlowerApp, partition != .equal {
      data["partition"].report("a Flower app divides its data itself; leave it out")
    }
    model.refuse(
      isFlowerApp ? ["processes"] : Self.flowerKeys,
      "applies only to a model with '\(isFlowerApp ? "python" : "flower")'")
    if model["tensors"].value == nil {
      description = nil
      model.refuse(
        PythonDescription.fields.map(\.key),
        "has no effect without tensors; leave it out, or run \(executableName) describe, which writes all of them")
    }
    if let problem = description?.problem { model["tensors"].report(problem) }
  }
}

extension Workload {
  /// The fields of the section `model` that describe what a program trains. Empty if that is unknown.
  package var descriptionFields: [String] { python?.description.map { PythonDescription.fields.yaml(of: $0) } ?? [] }
}

extension PythonDescription {
  private static let written = " `byzsgd describe` writes it here."

  private var trained: [ParameterShape] {
    get { tensors.dropLast(statistics) }
    set { tensors = newValue + statisticTensors }
  }

  private var measured: [ParameterShape] {
    get { Array(statisticTensors) }
    set {
      tensors = trained + newValue
      statistics = newValue.count
    }
  }

  /// The word `own`, which stands for `value`.
  private static func own<Value: Equatable & Sendable>(_ value: Value) -> Form<Value> {
    Form(.choice(of: ["own"]), yaml: { $0 == value ? "own" : nil }, read: { $0.choice(of: [("own", value)]) })
  }

  fileprivate static let fields: [FieldDeclaration<Self>] = [
    .init(
      "optimizer", \.hasOwnOptimizer, own(true), scope: .shared,
      "Set to `own` if the program has its own optimizer." + written),
    .init(
      "loop", \.loop, own(.script), scope: .shared,
      "Set to `own` if the program has its own training loop, and calls `byzsgd.join`." + written),
    .init("loss", \.loss, .text { $0.text() }, scope: .shared, "The name of the program's loss." + written)
      .inDigest(rank: -1) { description, _ in
        ["model python loss \(description.loss) statistics \(description.statistics)"]
      },
    .init("tensors", \.trained, .tensors, scope: .shared, "The trained tensors: shapes by name." + written)
      .inDigest { description, _ in description.tensors.map { "tensor \($0.name) \($0.shapeText)" } },
    .init(
      "statistics", \.measured, .tensors, scope: .shared,
      "Tensors that are measured and not trained, such as running means: shapes by name." + written
    ).inDigest { _, _ in [] },
    .init(
      "columns", \.names.columns, .list(of: .names, "a list of names").omitting([]), scope: .shared,
      "For each table in an example, the [names of its columns](../your-model.md#columns-and-classes)." + written
    ).inDigestAsYAML,
    .init(
      "classes", \.names.classes, .classes, scope: .shared,
      "The names of the classes, in the order of their numbers." + written
    ).inDigestAsYAML,
    .init(
      "frozen", optional: \.frozen, Form(["type": ["object", "null"]], yaml: { $0.yaml }, read: { FrozenSamples($0) }),
      "A few values and random projections of each frozen tensor, and the seed of the model that had them. A program "
        + "with other tensors does not train. `byzsgd describe` writes it here."),
  ]
}
