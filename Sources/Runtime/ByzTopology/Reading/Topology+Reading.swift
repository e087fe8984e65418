import ByzAggregation
import ByzModels
import ByzProtocol
import ByzSchema
import ByzText

enum TopologyKey: String, CaseIterable {
  case format, name
  case runID = "run_id"
  case `protocol`, seed, model, data
  case initialModel = "initial_model"
  case training, security, servers, workers, quorum, checkpoint, faults, launch, simulation
}

extension Topology {
  /// Parses the text of a topology. `TopologyFile` reads one from its file.
  ///
  /// - Parameters:
  ///   - text: the YAML.
  ///   - path: the file or pipe that it comes from, for relative paths, the default name and error messages.
  ///   - assignments: arguments of `--set`, such as `training.steps=200`, applied in order. A field is the keys from
  ///     the root joined by dots, with indices for the items of lists. The value is YAML, and `null` removes a field.
  ///     Paths in values are relative to the file.
  ///   - faults: arguments of `--fault`, such as `worker-3=little-is-enough`, applied after all assignments.
  ///   - defaults: assignments to fields that are not set otherwise, and that `assignments` do not remove.
  ///   - isDraft: whether nodes may still lack their keys. The result then has `security: none`.
  package init(
    yaml text: String, file path: String, overriding assignments: [String] = [], faults: [String] = [],
    assuming defaults: [String] = [], isDraft: Bool = false
  ) throws(TopologyError) {
    var tree = try Topology.tree(in: text, of: path)
    let problems = Problems()
    var assigned: [[String]] = []
    for option in assignments {
      do {
        let assignment = try Assignment(option: option)
        try assignment.apply(to: &tree)
        assigned.append(assignment.path)
      } catch {
        problems.add(error)
      }
    }
    var faultOptions: [Tree.Entry] = []
    for fault in faults {
      do { faultOptions.append(try Tree.Entry(fault: fault)) } catch { problems.add(error) }
    }
    try problems.throwIfAny()
    func assume(_ assignments: [String]) throws(TopologyError) {
      for assignment in assignments {
        let assumed = try Assignment(option: assignment, from: "the run's field")
        if !tree.holds(assumed.path[...]), !assigned.contains(assumed.path) { try assumed.apply(to: &tree) }
      }
    }
    try assume(defaults)
    if tree.storedFormat != nil { try assume(EarlierReleases.addedFields.map { "\($0.path)=\($0.value)" }) }
    try tree.upgradeStoredFaults()
    let hasStoredLength = tree.storedFormat != nil && !assigned.contains(["training", "steps"])
    try self.init(tree, file: path, faultOptions: faultOptions, hasStoredLength: hasStoredLength, isDraft: isDraft)
  }

  static func tree(in text: String, of path: String) throws(TopologyError) -> Tree {
    guard let tree = try Tree.parse(text, origin: { .line($0, of: path) }), !tree.isNull else {
      throw Origin.line(1, of: path).error(
        "the file is empty; see Documentation/reference/topology.md for an example")
    }
    guard let entries = tree.entries else {
      throw tree.origin.error("a topology is a mapping with keys such as name, model and training, not \(tree.shown)")
    }
    if let axes = entries.first(where: { $0.key == "axes" }) {
      throw axes.origin.error("this is a grid and not a topology; run it with \(executableName) sweep")
    }
    return tree
  }

  /// Reads a topology from its tree. `path` resolves relative paths.
  ///
  /// - Parameter hasStoredLength: whether a run has had these steps. Its faults may then lie beyond its end.
  init(
    _ tree: Tree, file path: String, faultOptions: [Tree.Entry] = [], hasStoredLength: Bool = false,
    isDraft: Bool = false
  )
    throws(TopologyError)
  {
    let problems = Problems { Topology.fieldPaths }
    let file = TopologyFile(path: path)
    let root = Section<TopologyKey>(Field(path: "", origin: .line(1, of: path), value: tree, problems: problems))
    let directory = file.directory
    let format = root[.format].integer(in: Self.formats, defaultValue: Self.formatVersion)
    let name = root[.name].runName(defaultValue: file.defaultName)
    let runID = root[.runID].value.map { _ in root[.runID].runName(defaultValue: "") }
    let seed = root[.seed].integer(in: 0...Int.max, defaultValue: 1)
    let model = Workloads.read(root[.model], data: root[.data], directory: directory)
    let initialModel = root[.initialModel].path(in: directory)
    let training = TrainingValues(root[.training], directory: directory)
    let servers = PopulationValues(root[.servers], role: .server, directory: directory)
    let workers = PopulationValues(root[.workers], role: .worker, directory: directory)
    let security = SecurityValues(root[.security])
    let kind = root[.protocol].choice(of: ProtocolKind.self) ?? .agreed
    let quorum = QuorumValues(root[.quorum], checkpoint: root[.checkpoint], in: kind)
    let quorums = quorum.quorums(servers: servers, workers: workers, rule: training?.rule ?? Average())
    var faults = FaultValues(root[.faults], options: faultOptions, directory: directory)
    let launch = LaunchSettings(root[.launch])
    let schedule = ScheduleValues(root[.simulation])
    // The following checks compare fields, so all of them must be valid.
    try problems.throwIfAny()
    // `model` and `training` are nil only after an error.
    guard let model, let training else { throw root.field.origin.error("the topology is incomplete") }
    quorum.check(quorums, servers: servers, workers: workers, training: training)
    training.checkCooldown()
    training.checkAdaptiveRate()
    if kind != .agreed, training.parameters.precision != .float32 {
      training.section["precision"].report("protocol: \(kind) sends only float32; leave out one of the two fields")
    }
    let listing = servers.listing + workers.listing
    let placements = Dictionary(listing.map { ($0.id, $0.placement) }) { first, _ in first }
    faults.resolve(in: quorums, placements: placements)
    if model.workload.isDescribed { faults.check(model.workload.trainedTensors) }
    faults.checkPoisons(for: model.workload, in: training.parameters)
    schedule.check(quorums)
    model.workload.check(model.model, workers: quorums.workers.indexLimit)
    if !type(of: model.workload).hasData {
      for node in listing where node.placement.dataPath != nil { Workloads.reportUnusedData(node.section[.data]) }
    }
    let isApp = model.workload.python?.isFlowerApp == true
    let unused: [NodeKey] =
      isApp ? [.processes] : [.nodeConfig] + (model.workload.python == nil ? [.arguments, .processes, .stepLimit] : [])
    for key in unused {
      for field in listing.map({ $0.section[key] }) where field.value != nil {
        field.report("applies only to a model with '\(key == .nodeConfig ? "flower" : "python")'")
      }
    }
    training.check(forFlowerApp: isApp)
    let hasRule = training.section["aggregation"].value != nil
    if isApp, !hasRule, workers.byzantine == nil, quorums.workers.byzantine > 0 {
      workers.bound.reportMissing(
        "0 to trust all workers and get the model of Flower's FedAvg, or up to \(quorums.workers.byzantine) to "
          + "withstand that many with a robust rule")
    }
    PopulationValues.checkAddresses(listing)
    let chosenSecurity = isDraft ? .none : security.check(listing, of: quorums)
    try problems.throwIfAny()
    self.init(
      name: name, seed: UInt64(seed), model: model.workload, training: training.parameters, quorums: quorums,
      settings: quorum.settings, security: chosenSecurity, nodes: placements, faults: faults.specifications,
      schedule: schedule.schedule, rule: training.rule)
    self.initialModel = initialModel
    self.launch = launch
    self.runID = runID
    hasFirstFormat = format == EarlierReleases.firstFormat
    if isApp, !hasRule, quorums.workers.byzantine == 0 { rule = FederatedAveraging() }
    leftToProgram = Set(ProgramDefault.allCases).filter { !tree.holds($0.rawValue.components(separatedBy: ".")[...]) }
    let hasShortForm = training.section["momentum"].value.map { $0.entries == nil } ?? false
    if hasShortForm { leftToProgram.remove(.momentumCoefficient) }
    fitDefaultsToLength()
    if training.section["balance"].value == nil {
      self.training.balance = EarlierReleases.defaultBalance(of: training.parameters, in: format) ?? defaultBalance
    }
    self = computing(with: self.model(of: nil))
    if knowsSteps { faults.check(steps: self.training.steps, includingFile: !hasStoredLength) }
    if let problem = privacyProblem { training.section["privacy"].report(problem) }
    if let problem = filterProblem { root[.protocol].report(problem) }
    if let problem = balanceProblem { training.section[balanceKey].report(problem) }
    try problems.throwIfAny()
  }
}

extension Field {
  func runName(defaultValue: String) -> String {
    guard let name = text() else { return defaultValue }
    if let problem = RunName.problem(of: name) { report(problem) }
    return name
  }
}
