import ByzAggregation
import ByzModels
import ByzProtocol
import ByzPythonBridge
import ByzText

/// How the nodes start a Python program.
extension Topology {
  /// The arguments and the number of processes of the program of `node`.
  ///
  /// - Parameter node: nil for a process that belongs to no node, such as the one that describes the model.
  package func programOptions(of node: NodeID?) -> ProgramOptions {
    guard let model = model.python else { return ProgramOptions() }
    let client = model.hasOwnRounds ? flowerClient(of: node) : nil
    let candidates = [node, client].compactMap { $0.flatMap { nodes[$0]?.program } }
    // The arguments are among the terms, so they must not depend on a host's choices.
    let own = candidates.first { $0.withoutChoicesOfHosts != ProgramOptions() } ?? ProgramOptions()
    let stated = node?.role == .worker ? candidates.first?.processes ?? model.options.processes : nil
    // A script for torchrun needs a process group even if it is the only rank.
    var options = ProgramOptions(
      arguments: model.options.allArguments + own.allArguments + model.lastArguments,
      processes: stated ?? (fieldOfProcesses == nil ? nil : 1), initialModel: initialModel)
    if hasWorkspace {
      let hasCommonData = model.dataPath != model.source.directory
      let data = [node, hasCommonData ? nil : client].compactMap { $0.flatMap { nodes[$0]?.dataPath } }.first
      let app = client.map {
        FlowerContext(
          scripts: model.source.scripts, workers: quorums.workers.indexLimit, worker: $0.index,
          getsPartitionKeys: getsPartitionKeys($0), randomStream: $0 == node ? $0.index : 0, training: training,
          rule: rule.name)
      }
      let path = node.map(hasData) == false ? nil : data ?? model.dataPath
      options.workspace = Workspace(data: path, maxMegabytes: launch.maxMegabytes, app: app)
    }
    return options
  }

  /// Whether the Flower client of `worker` gets `partition-id` and `num-partitions` although the topology omits them.
  ///
  /// Apps recognise Flower's simulation by these keys, and may then train on demonstration data. So a worker does not
  /// get them if it may have data of its own: in its `data`, in `data.path` on its host, or named in a `node_config`.
  package func getsPartitionKeys(_ worker: NodeID) -> Bool {
    guard let app = model.python, app.hasOwnRounds, let placement = nodes[worker] else { return false }
    // A worker that is started by hand needs no host, but its servers then have addresses that others can reach.
    let spansHosts = nodes.values.contains { $0.address.map(AddressSyntax.isLocal) == false }
    let dataOnHost = placement.resolvedSite != nil || spansHosts ? app.dataPath : nil
    if let ownData = placement.dataPath ?? dataOnHost, ownData != app.source.directory { return false }
    let arguments: [String] = app.options.allArguments + placement.program.allArguments + app.lastArguments
    return !arguments.contains { $0.hasPrefix("--node-config") }
  }

  /// How long the program of `node` may take for a step or an evaluation; nil for no limit.
  func stepLimitMilliseconds(of node: NodeID) -> Int? {
    nodes[node]?.program.stepLimitMilliseconds ?? model.programOptions.stepLimitMilliseconds
  }

  var hasStepLimit: Bool { quorums.workerIDs.contains { stepLimitMilliseconds(of: $0) != nil } }

  /// The worker whose client `node` makes. A server may need one of its own site for the initial model.
  private func flowerClient(of node: NodeID?) -> NodeID? {
    if node?.role == .worker { return node }
    let site = node.flatMap { nodes[$0]?.resolvedSite }
    return quorums.workerIDs.first { site != nil && nodes[$0]?.resolvedSite == site } ?? quorums.workerIDs.first
  }

  /// The commands of a Flower app's scripts, a line each.
  var scriptLines: [String] { (model.code?.scripts?.yaml ?? []).map { "model.\($0)" } }

  /// Whether each process of the program has a working directory of its own.
  package var hasWorkspace: Bool { model.hasOwnRounds || model.hasProcess && Confinement.current != nil }

  /// The model as `node` runs it. Nodes without options of their own use the process of `model`.
  package func model(of node: NodeID?) -> any Workload {
    model.changingProgram { $0.started(with: programOptions(of: node)) }
  }

  /// A field that states a number of processes; nil if none does.
  private var fieldOfProcesses: String? {
    if model.programOptions.processes != nil { return "model.processes" }
    return nodes.filter { $0.value.program.processes != nil }.keys.min().map { "the field processes of \($0)" }
  }

  /// Why `training.best_by` can have no effect, as a sentence; nil if it can, or if the program has not been started.
  var bestMetricProblem: String? {
    let isPrivate = training.privacy != nil
    // With arguments of its own, a node may have data that this process does not know of.
    guard training.bestBy != .loss, nodes.values.allSatisfy(\.program.arguments.isEmpty),
      model.python?.measuresNothing(isPrivate: isPrivate) == true
    else { return nil }
    let remedy = isPrivate ? "test=, since private workers do not validate during a run" : "test= or validate="
    return "training.best_by: the program has no data to judge a model by; leave the field out, or give it \(remedy)"
  }

  /// Why the described program cannot run with this topology, as a sentence; nil if it can.
  package var programProblem: String? {
    guard isDescribed else { return nil }
    if let problem = overriddenFieldsProblem { return problem }
    if let field = fieldOfProcesses, !model.loop.permitsRanks {
      return "\(field): only a program that calls byzsgd.join can have several; leave it out"
    }
    guard model.loop.mayEndEarly, !knowsSteps else { return nil }
    if model.hasOwnRounds {
      return
        "training.steps: missing; write the app's number of rounds, which \(executableName) describe TOPOLOGY prints"
    }
    return "training.steps: missing; a program that calls byzsgd.join runs as long as the topology says. "
      + "\(executableName) describe TOPOLOGY prints the value that equals the script alone"
  }

  /// The arguments that the program gets at `nodes`, a line for each different list; empty if there are none.
  ///
  /// Arguments steer code that the user trusts, so they are shown wherever that code is.
  ///
  /// - Parameter nodes: empty for a process that belongs to no node.
  package func argumentLines(of nodes: [NodeID]) -> [String] {
    let shared = model.commonArguments
    let common = nodes.isEmpty ? programOptions(of: nil).arguments : shared
    let own = nodes.filter { programOptions(of: $0).arguments != shared }
    func text(_ arguments: [String]) -> String {
      arguments.map { $0.shellQuoted.sanitized(atMost: .max) }.joined(separator: " ")
    }
    let isCommonUsed = !common.isEmpty && (nodes.isEmpty || own.count < nodes.count)
    let scripts = scriptLines.map { "the app runs \($0.sanitized(atMost: .max))" }
    return scripts + (isCommonUsed ? ["the program gets the arguments \(text(common))"] : [])
      + own.map { "the program of \($0) gets the arguments \(text(programOptions(of: $0).arguments))" }
  }
}
