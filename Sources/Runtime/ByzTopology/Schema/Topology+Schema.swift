import ByzAdversary
import ByzAggregation
import ByzModels
import ByzNumerics
import ByzProtocol
import ByzPythonBridge
import ByzSchema
import ByzText

/// The schemas and the reference. Each section, and each option with its own reader, declares its part.
extension Topology {
  package static var schema: JSONValue {
    document("A ByzSGD topology: the model, the data and the nodes.", mapping)
  }

  /// The fields of the root and of its sections, such as `seed` and `training.steps`.
  package static let fieldPaths: [String] = (mapping["properties"]?.members ?? []).flatMap { section in
    let fields = (section.value["properties"]?.members ?? []).map { "\(section.name).\($0.name)" }
    return fields.isEmpty ? [section.name] : fields
  }

  fileprivate static func document(_ title: String, _ schema: JSONValue) -> JSONValue {
    let head: JSONValue = ["$schema": "https://json-schema.org/draft/2020-12/schema", "title": .text(title)]
    return .object(head.members + schema.members)
  }

  private static var mapping: JSONValue {
    .mapping([
      "format": .integer(in: formats).described(
        "Marks a topology that ByzSGD has written, so that [later releases](../guides/upgrading.md) give it the same "
          + "meaning. Leave it out of your own."),
      "name": .anyText.described(
        "The name of the run, with which the name of its directory begins. Default: the file's name."),
      "run_id": .anyText.described(
        "Tells this run from others with the same fields and keys, in letters, digits, `.`, `_` and `-`. Nodes sign "
          + "each step only once under an id, so a new run needs a new one. `launch` and `propose` choose it. "
          + "All nodes must agree on it."),
      "seed": .integer(in: 0...Int.max).described(
        "The seed for the initial model, the batches and other random choices. The noise of differential privacy "
          + "does not follow from it. All nodes must agree on it.", defaultValue: 1),
      "model": Workloads.schema.described(
        "What the run trains. Set one of these fields: `python`, `flower` or `swift` for your own model, "
          + "`architecture` for a built-in network, or `analytic` for a small problem that needs no data."),
      "data": NamedDataset.schema.described("Where the examples are, and how they are divided among the workers."),
      "initial_model": .anyText.described(
        "A file of `byzsgd export` [from which the run starts](model-files.md#starting-a-run-from-a-file). Each server "
          + "needs a copy on its host, and so does each worker if the model has frozen or local tensors. Default: the "
          + "model's own initial parameters."
      ),
      "training": .mapping(TrainingParameters.fields.schema(defaultValue: TrainingParameters()) + [aggregation])
        .described(
          "How the model is trained. If your program has its own optimizer, set the learning rate, its schedule and "
            + "weight decay there."),
      "protocol": .choice(of: ProtocolKind.allCases.map(\.rawValue)).described(
        "In the [`agreed`](../concepts/protocol.md) protocol, nodes sign their vectors, and servers agree on the "
          + "inputs of each step. It tolerates at most two Byzantine servers. `paper` and `synchronous` are "
          + "[the two algorithms of the ByzSGD paper](../concepts/paper.md), which do neither. A run with a single "
          + "server never signs." + DigestScope.sentence, defaultValue: .text(ProtocolKind.agreed.rawValue)),
      "security": .choice(of: Security.allCases.map(\.rawValue)).described(
        "With `curve`, the links between nodes are encrypted, and authenticated by the nodes' keys. That is the "
          + "default if the nodes have public keys. With `none`, anyone on the network can read and forge messages, "
          + "so you must state it explicitly if other hosts can reach a server. The private sockets of a local "
          + "`launch` are authenticated, but not encrypted."),
      "servers": population(.server, bound: "f_ps"),
      "workers": population(.worker, bound: "f_w"),
      "quorum": .mapping(quorums + ProtocolSettings.fields.schema(defaultValue: ProtocolSettings())).described(
        "A node cannot wait for all others, since some may never answer. It needs only a *quorum* of them, and "
          + "then waits a *grace period* for the rest. You will rarely set these fields. "
          + "Below, n is the number of nodes of a role, and f of them may be Byzantine."),
      "checkpoint": .mapping(ProtocolSettings.checkpointFields.schema(defaultValue: ProtocolSettings())).described(
        "A checkpoint is a node's state on its disk, from which a stopped run [continues](../guides/resuming.md)."),
      "faults": .mapping(from: "^.+$", to: fault).described(
        "The [attacks and failures](faults.md) to inject for an experiment, as in `{worker-3: reversed}`. "
          + "`worker-5-9` stands for five workers, and a site's name for all its nodes. If several entries name a "
          + "node, it gets the faults of all."
      ),
      "launch": .mapping(LaunchSettings.fields.schema(defaultValue: LaunchSettings())).described(
        "What `launch` takes along to other hosts. See [programs.md](../hosts/programs.md)."),
      "simulation": Schedule.schema.described(
        "How the network and the nodes behave in [the simulator](../concepts/simulator.md). Times are virtual "
          + "milliseconds, and shares are between 0 and 1. Real runs ignore this section."
      ),
    ])
  }

  private static var quorums: [JSONValue.Member] {
    let quorum = JSONValue.integer(in: PopulationValues.counts)
    let quorums: JSONValue = [
      "servers": quorum.described(
        "The number of servers whose models a node needs before it continues (q_ps). Default: n - f."
          + DigestScope.sentence),
      "workers": JSONValue.either(quorum, .choice(of: ["all"])).described(
        "The number of workers whose momentums a server needs for a step (q_w). Default: n - f. A single trusted "
          + "server waits for all workers. With `all`, [no step leaves out a worker]"
          + "(../concepts/quorums.md#waiting-for-all-workers), and one that is silent stops the run."
          + DigestScope.sentence),
    ]
    return quorums.members
  }

  private static func population(_ role: Role, bound: String) -> JSONValue {
    let name = role.rawValue
    let placements = NodePlacement.schema
    return .mapping([
      "count": .integer(in: PopulationValues.counts).described(
        "The number of \(name)s, unless `nodes` lists them. All nodes must agree on it."),
      "byzantine": .integer(in: 0...PopulationValues.counts.upperBound).described(
        "How many \(name)s may attack or fail (\(bound)). If more do, nothing is guaranteed. By default, it is "
          + "[the most that the run can tolerate](../concepts/quorums.md#how-many-nodes-you-need). All nodes must "
          + "agree on it."),
      "nodes": .items(placements).described(
        "The [list of the \(name)s](#list-of-nodes) with their hosts and keys, instead of `count`."),
    ]).described(
      role == .server
        ? "Each server keeps a copy of the model. To tolerate f servers, you need at least 3f + 1 by default."
        : "Workers hold the training data. To tolerate f workers, you need at least 3f + 1 by default.")
  }

  // MARK: - Things with parameters

  private static var aggregation: JSONValue.Member {
    let rule = named(
      AggregationRules.all.map { ($0.name, $0.summary, $0.parameters) } + [
        (CustomFunction.prefix, "is a function of yours, see own-rules.md", [])
      ], separator: ":", sole: AggregationRules.soleParameter)
    let step = named(
      AggregationRules.preAggregations.map { ($0.name, $0.summary, $0.parameters) }, separator: ":",
      sole: AggregationRules.soleParameter)
    return JSONValue.Member(
      name: "aggregation",
      value: JSONValue.either(rule, .mapping(["rule": rule, "before": .items(step)], required: ["rule"])).described(
        "The [aggregation rule](aggregation.md) by which a server combines the workers' momentums, such as "
          + "`median`. It is the defence against Byzantine workers. To prepare the momentums first, write `{rule: "
          + "trimmed-mean, before: [nnm]}`. For [your own rule](../guides/own-rules.md), write `{python: "
          + "rules.py:name}`. For a Flower app with `workers.byzantine: 0`, the default is `fedavg`. "
          + "All nodes must agree on it.",
        defaultValue: "guarded-mda"))
  }

  private static var fault: JSONValue {
    let one = named(
      FaultCatalogue.all.map { ($0.name, $0.summary, $0.parameters) } + [("none", "is honest", [])],
      separator: ":| \\+ ")
    return .either(one, .items(one))
  }

  /// A name, a name with parameters after a colon, or a mapping from one name to its parameters.
  private static func named(
    _ things: [(name: String, summary: String, parameters: [Parameter])], separator: String,
    sole: (String) -> String? = { _ in nil }
  ) -> JSONValue {
    let names = things.map { "(\($0.name))" }.joined(separator: "|")
    let mappings = things.compactMap { name, summary, parameters -> JSONValue.Member? in
      if name == CustomFunction.prefix {
        return .init(name: name, value: .anyText.described("`FILE.py:NAME`: \(summary)"))
      }
      if parameters.isEmpty { return nil }
      let numbers = JSONValue.mapping(parameters.map { JSONValue.Member(name: $0.name, value: $0.schema) })
      let value: JSONValue = sole(name) == nil ? numbers : .either(numbers, .number(in: .finite))
      return .init(name: name, value: value.described(summary))
    }
    return .either(
      .choice(of: things.map(\.name)), ["type": "string", "pattern": .text("^(\(names))($|\(separator))")],
      JSONValue.mapping(mappings).adding(["minProperties": 1, "maxProperties": 1]))
  }
}

extension Parameter {
  fileprivate var schema: JSONValue {
    .number(in: NumberBounds(range)).described(explanation, defaultValue: defaultValue.map { .number($0) })
  }
}

extension NodePlacement {
  fileprivate static var schema: JSONValue {
    .mapping(
      [
        "id": .anyText.described("`server-0`, `worker-0` and so on, up to 999. The numbers may have gaps."),
        "host": .anyText.described(
          "The host on which the node runs, as ssh names it. Default for servers: the host in `address`."),
        "address": .anyText.described(
          "Servers only: where other nodes reach it, `tcp://HOST:PORT`, `tcp://[IPv6]:PORT` or `ipc://PATH`. A server "
            + "with a `site` and no `host` needs none for a run on one computer."),
        "bind": .anyText.described("Servers only: where it listens, if not at `address`, such as `tcp://*:7001`."),
        "proxy": .anyText.described(
          "Connects to servers on other hosts through `http://HOST:PORT` or `socks5://HOST:PORT`. See "
            + "[firewalls.md](../hosts/firewalls.md)."
        ),
        "public_key": .anyText.described(
          "The node's public key. `byzsgd keys TOPOLOGY` writes it here. All nodes must agree on it."),
        "data": .anyText.described("The node's own data directory. A server with `none` evaluates no model."),
        "site": .anyText.described(
          "The organisation that runs the node. Default: the host. A worker gets each model from a server of its own "
            + "site, if there is one. Steps can be slower if the nodes' copies of the topology differ in this."),
        "work": .number(in: .workShare).described(
          "Workers only: the share of a step's examples that it computes, so that a "
            + "[slow site](../guides/slow-sites.md#declare-less-work) keeps up. Default: 1."
        ),
        "arguments": ProgramOptions.argumentsSchema.described(
          "Command-line arguments of the node's Python program, after `model.arguments`."),
        "node_config": FlowerSettings.schema.described(
          "Workers of a Flower app only: values for its `context.node_config`, which replace those of the model."),
        "processes": .integer(in: ProgramOptions.processCounts).described(
          "Workers only: replaces `model.processes`, for example with the number of the site's GPUs."),
        "step_limit_ms": .integer(in: ProgramOptions.stepLimits).described(
          "Replaces `model.step_limit_ms`."),
        "bus": .anyText.described(
          "For experiments: the address at which an attacking server forwards honest momentums to [its "
            + "accomplices](faults.md#accomplices)."),
      ], required: ["id"])
  }
}

extension Schedule {
  fileprivate static var schema: JSONValue {
    let time = JSONValue.number(in: .milliseconds)
    let share = JSONValue.number(in: .belowOne)
    let delay = JSONValue.mapping(["from": time, "to": time], required: ["to"]).described(
      "The range from which the delay of each message is drawn, as in `{from: 1, to: 20}`.")
    let parts: JSONValue = [
      "late": JSONValue.mapping(["share": share, "up_to_ms": time], required: ["share", "up_to_ms"]).described(
        "A share of the messages is delayed by up to `up_to_ms` more."),
      "loss": JSONValue.mapping(["share": share, "again_ms": time], required: ["share", "again_ms"]).described(
        "A share of the transmissions is lost, and repeated after `again_ms`."),
      "slow_ms": JSONValue.mapping(from: "^(server|worker)-[0-9]+$", to: time).described(
        "An additional delay of all messages to and from some nodes, as in `{worker-2: 50}`."),
      "slow_links": .items(
        .mapping(
          ["from": .items(.anyText), "to": .items(.anyText), "delay_ms": time], required: ["from", "to", "delay_ms"])
      ).described(
        "Each entry adds `delay_ms` to the messages `from` some nodes `to` some others, in this direction only."),
      "worker_gradient_ms": JSONValue.mapping(from: "^worker-[0-9]+$", to: time).described(
        "Replaces `gradient_ms` for some workers, as in `{worker-2: 10}`."),
      "cuts": .items(
        .mapping(
          [
            "nodes": .items(.anyText), "from_ms": time, "to_ms": time,
            "direction": .choice(of: Cut.Direction.allCases.map(\.rawValue)), "lossy": ["type": ["boolean", "null"]],
          ], required: ["nodes", "to_ms"])
      ).described(
        "Network partitions: between `from_ms` and `to_ms`, the listed `nodes` and all others cannot reach each "
          + "other. Their messages arrive afterwards, or are lost with `lossy: true`."),
      "restarts": .items(
        .mapping(
          ["node": .anyText, "at_ms": time, "after_ms": time, "disk": ["type": ["boolean", "null"]]],
          required: ["node", "at_ms"])
      ).described(
        "Each entry crashes a `node` at `at_ms`, and restarts it `after_ms` later. It keeps its checkpoints only "
          + "with `disk: true`."),
      "outages": .items(
        .mapping(
          ["at_ms": time, "after_ms": time, "orderly": ["type": ["boolean", "null"]], "joining": .items(.anyText)],
          required: ["at_ms"])
      ).described(
        "Each entry stops all nodes at `at_ms`, and restarts them from their checkpoints at least `after_ms` "
          + "later. Unless the stop is `orderly`, some lose their latest state. The nodes in `joining` return as new "
          + "members."
      ),
      "full_disks_ms": JSONValue.mapping(from: "^server-[0-9]+$", to: time).described(
        "The times from which the disks of servers [are full](../guides/resuming.md#full-and-damaged-disks), as in "
          + "`{server-0: 200}`. They stay full, and other programs take half of the space that a server frees."),
      "leaves": JSONValue.mapping(from: "^worker-[0-9]+$", to: .integer(in: 0...NumberBounds.maxValue)).described(
        "The steps at which workers leave, like scripts that end early, as in `{worker-2: 100}`."),
      "adversary": JSONValue.mapping([
        "delays": .choice(of: NetworkAdversary.DelayedNodes.allCases.map(\.rawValue)), "hold_ms": time,
        "silent_at_gap": .integer(in: 1...NumberBounds.maxValue),
        "silent_after_catch_ups": .integer(in: 1...NumberBounds.maxValue),
      ]).described(
        "An attacker that controls the network. It `delays` the messages of honest nodes that are `behind` or "
          + "`ahead` by up to `hold_ms`. It can also silence all faulty nodes once honest servers are `silent_at_gap` "
          + "steps apart, or have caught up `silent_after_catch_ups` times."),
    ]
    return .mapping(
      [JSONValue.Member(name: "delay_ms", value: delay)] + fields.schema(defaultValue: Schedule()) + parts.members)
  }
}

extension Grid {
  package static var schema: JSONValue {
    let settings: JSONValue = ["type": ["object", "null"]]
    let axes: JSONValue = ["type": "object", "additionalProperties": ["type": ["array", "object"]]]
    return Topology.document(
      "A ByzSGD grid: a topology, and the values to try.",
      .mapping(
        [
          "name": .anyText.described("Name of the sweep's directory. Default: the file's name."),
          "topology": .anyText.described("File of the topology, relative to the grid."),
          "set": settings.described("Fields to set in all runs, such as `{training.steps: 100}`."),
          "axes": axes.described(
            "What varies: a field, or several separated by commas, with a list of values; or a name with a mapping "
              + "from labels to the fields that each sets. Results are averaged over the axis `seed`."),
          "columns": .anyText.described("The axis across the table. Default: the first."),
          "worst_over": .anyText.described("An axis, such as the attack, of which the table shows the worst result."),
          "best_over": .anyText.described(
            "An axis, such as the learning rate, of which the table shows the best result, after `worst_over`."),
          "metric": .either(
            .choice(of: Metric.named.map(\.name)), ["type": "string", "pattern": "^metrics\\."]
          ).described(
            "The result that the table shows; `metrics.NAME` is a metric of your program. Default: the accuracy after "
              + "the last step, or the loss of a model without accuracy."),
        ], required: ["topology", "axes"]))
  }
}
