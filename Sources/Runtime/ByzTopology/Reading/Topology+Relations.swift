import ByzAggregation
import ByzCrypto
import ByzModels
import ByzProtocol
import ByzPythonBridge
import ByzSchema
import ByzText

/// What follows from several fields, and the conditions between them.
extension Topology {
  /// Completes a topology whose fields were read from `root`. The parameters are those of `init`.
  mutating func complete(from root: Field, faultOptions: [Tree.Entry], hasStoredLength: Bool, isDraft: Bool)
    throws(TopologyError)
  {
    var faults = FaultValues(root["faults"], options: faultOptions)
    // The following checks compare fields, so all of them must be valid.
    try root.problems.throwIfAny()
    let section = root["training"]
    let listing = root["servers"]["nodes"].listedNodes + root["workers"]["nodes"].listedNodes
    setQuorums(from: root)
    checkQuorums(citing: root)
    checkTraining(citing: section)
    faults.resolve(in: quorums, placements: nodes)
    if model.isDescribed { faults.check(model.trainedTensors) }
    faults.checkPoisons(for: model, in: training)
    root["simulation"].checkNamedNodes(in: quorums)
    checkModel(citing: root, listing.map(\.item))
    checkAddresses(of: listing)
    if isDraft { security = .none } else { chooseSecurity(citing: root["security"], listing) }
    try root.problems.throwIfAny()
    self.faults = faults.specifications
    completeDefaults(omittedIn: root)
    completeDisclosures(citing: root["disclose"], isStored: root["format"].value?.origin.isOption == false)
    if knowsSteps { faults.check(steps: training.steps, includingFile: !hasStoredLength) }
    if let problem = privacyProblem { section["privacy"].report(problem) }
    if let problem = filterProblem { root["protocol"].report(problem) }
    if let problem = balanceProblem { section[balanceKey].report(problem) }
    try root.problems.throwIfAny()
  }

  private mutating func completeDefaults(omittedIn root: Field) {
    let section = root["training"]
    if model.hasOwnRounds, section["aggregation"].value == nil, quorums.workers.byzantine == 0 {
      rule = FederatedAveraging()
    }
    leftToProgram = Set(ProgramDefault.allCases).filter { root.value?.holds($0.path[...]) != true }
    let hasShortForm = section["momentum"].value.map { $0.entries == nil } ?? false
    if hasShortForm { leftToProgram.remove(.momentumCoefficient) }
    if training.isServerRate { leftToProgram.remove(.learningRate) }
    fitDefaultsToLength()
    leftToProgram.subtract(EarlierReleases.fixedDefaults(in: format))
    if section["balance"].value == nil {
      training.balance = EarlierReleases.defaultBalance(of: training, in: format) ?? defaultBalance
    }
    self = computing(with: model(of: nil))
  }

  private func checkTraining(citing section: Field) {
    // It would lower the learning rate of every step.
    if training.cooldownSteps > training.gradientCount {
      section["cooldown_steps"].report(
        "must be at most the run's \(training.gradientCount) gradients (steps times local_steps), not "
          + "\(training.cooldownSteps); leave it out, or set it to null, to cool down for half of the run")
    }
    // The defaults are for gradients, and would ruin the model.
    if let form = training.momentum?.form, form.isAdaptive, !training.isServerRate {
      _ = section["learning_rate"].required(
        "about how far \(form.rawValue) moves a parameter in a step, such as 0.01. For a program with its own "
          + "optimizer, give that as server_learning_rate")
    }
    if training.isServerRate, hasServerRateField {
      section.refuse(
        ["learning_rate"], "the run has server_learning_rate, since its program has an optimizer; set that instead")
    }
    if protocolKind != .agreed, training.precision != .float32 {
      section["precision"].report("the protocol \(protocolKind) sends only float32; set training.precision to that")
    }
  }

  /// Reports the fields that this kind of model cannot have, or needs.
  ///
  /// - Parameter items: the listed nodes.
  private func checkModel(citing root: Field, _ items: [Field]) {
    let section = root["training"]
    (model as? any WorkloadKind)?.check(root["model"], workers: quorums.workers.indexLimit)
    for item in items {
      if commonDataPath == nil, item["data"].value?.text != NodePlacement.noData {
        item.refuse(["data"], Workloads.needsNoData)
      }
      let unused =
        model.hasOwnRounds ? ["processes"] : !model.hasProcess ? ["arguments", "processes", "step_limit_ms"] : []
      if !model.hasOwnRounds { item.refuse([FlowerSettings.nodeKey], "applies only to a model with 'flower'") }
      item.refuse(unused, "applies only to a model with 'python'")
    }
    guard model.hasOwnRounds else {
      return section.refuse(
        ["examples_per_round"],
        "applies only to a Flower app; all other workers take training.local_steps steps, whatever their size")
    }
    // These fields would have to change what an app does in a round.
    if training.localSteps > 1 {
      section["local_steps"].report("a step is one round of the Flower app; set its local epochs in model.run_config")
    }
    section.refuse(["privacy"], "a Flower app draws its own batches; let it use LocalDpMod or Opacus instead")
    guard section["aggregation"].value == nil, quorums.workers.byzantine > 0 else { return }
    _ = root["workers"]["byzantine"].required(
      "0 to trust all workers and get the model of Flower's FedAvg, or up to \(quorums.workers.byzantine) to "
        + "withstand that many with a robust rule")
  }

  private func checkAddresses(of listing: [(id: NodeID, item: Field)]) {
    var owners: [String: NodeID] = [:]
    for (id, item) in listing {
      for case (let address?, let key) in [(nodes[id]?.address, "address"), (nodes[id]?.bus, "bus")] {
        if let owner = owners[address] { item[key].report("'\(address.shown())' is already the address of \(owner)") }
        owners[address] = owners[address] ?? id
      }
    }
  }

  /// Chooses `curve` if there are keys, unless `field` says `none`. Reports missing and shared keys, and reachable
  /// servers without protection.
  private mutating func chooseSecurity(citing field: Field, _ listing: [(id: NodeID, item: Field)]) {
    if field.value != nil, security == .none { return }
    let remedy = "make keys with \(executableName) keys (or propose, if others take part), or set security: none"
    if nodes.values.contains(where: { $0.publicKey != nil }) { security = .curve }
    guard security == .curve else {
      for (id, item) in listing where id.role == .server {
        for case (let address?, let key) in [(nodes[id]?.address, "address"), (nodes[id]?.bind, "bind")]
        where !AddressSyntax.isLocal(address) {
          return item[key].report(
            "'\(address.shown())' can be reached from other hosts, where anyone could impersonate the nodes: \(remedy)")
        }
      }
      return
    }
    let keyless = quorums.nodeIDs.filter { nodes[$0]?.publicKey == nil }
    if let first = keyless.first {
      let names = keyless.count == 1 ? "\(first) has" : "\(first) and \(keyless.count - 1) more nodes have"
      field.report("\(names) no public_key: list every node under nodes, and \(remedy)")
    }
    // Nodes are identified by their link keys, and two public keys can have the same one.
    var owners: [LinkKey: NodeID] = [:]
    for (id, item) in listing {
      if let key = nodes[id]?.publicKey, let owner = owners.updateValue(id, forKey: key.linkKey) {
        item["public_key"].report("this is already the key of \(owner)")
      }
    }
  }
}
