import ByzNumerics
import ByzProtocol

/// The checks of what a node reports and sends: its quorums, and the range of its models.
extension Checker {
  mutating func check(_ report: Report, by number: Int) {
    let quorums = configuration.quorums
    switch report {
    case .updated(let step, let parameters, let contributors, _, _):
      let afterLeaving = quorums.momentumQuorum(left: quorums.workers.byzantine)
      let quorum = configuration.loop.mayEndEarly ? afterLeaving : quorums.workers.quorum
      checkQuorum(contributors, quorum, .momentum, step - 1, by: number)
      if configuration.loop.mayEndEarly { checkUpdates(contributors, at: step - 1, by: number) }
      checkPresence(contributors, by: number, of: .momentum, at: step - 1)
      if configuration.gathers(after: step - 1) { checkGather(parameters, before: step, by: number) }
      reach(step, with: parameters, by: number)
    case .resumed(let step, let parameters):
      // The server may have sent other resuming servers checkpoints of steps that it now repeats.
      nodes[number].sent = Array(repeating: nil, count: nodes[number].sent.count)
      reach(step, with: parameters, by: number)
    case .adopted(configuration.training.steps, let parameters, let contributors)
    where isOfFinalModels(parameters, from: contributors, by: number):
      checkFinal(parameters, from: contributors, by: number)
      reach(configuration.training.steps, with: parameters, by: number)
    case .adopted(let step, let parameters, let contributors):
      // With agreement, the inputs of a gather need not include the server's own model.
      let arrived = nodes[number].arrived[slot(.model, step)]
      let isGather = !contributors.allSatisfy { arrived.contains($0.index) }
      if isGather, configuration.agreesOnInputs || contributors.contains(roster.id(number)) {
        checkGather(parameters, before: step, by: number)
      } else {
        let n = quorums.servers.count
        let f = quorums.servers.byzantine
        // Where safety depends on Delta, servers that are silent for long count as Byzantine.
        let timeout = VirtualTime(milliseconds: Double(4 * configuration.settings.deltaMilliseconds))
        let minCount = now >= nodes[number].advancedAt + timeout ? 1 : max(n - f, 2 * f - 1)
        checkQuorum(contributors, n > 3 * f ? 2 * f + 1 : minCount, .model, step, by: number)
        if n > 3 * f {
          check(parameters, within: models[step], "adopts a model of step \(step)", by: number)
        } else if holdsDelta {
          // With so few servers, only a faulty one has to catch up while Delta holds.
          self.report(.synchrony, number, "caught up at step \(step), although Delta holds")
        }
      }
      reach(step, with: parameters, by: number)
    case .estimated(let step, _, let contributors, let source, _):
      checkEstimate(at: step, contributors, source, by: number)
      // A worker that sends its last momentum again has requested no gradient, which would have ended its wait.
      if nodes[number].waits.contains(where: { $0.step <= step }) { setWaits(of: number, step: step + 1) }
      advance(number, to: step + 1)
    // The worker continues with another model, or with its previous momentum.
    case .rejected, .nonFinite, .compared: break
    // Only faulty nodes report this.
    case .forged: break
    case .inputs(let step, .sentHash(of: let model)):
      checkSent(.gatherModel, step, model, TraceDigest.of(model), by: number)
    // `AgreementChecker` checks the other events.
    case .inputs: break
    case .counted(let step, let counts):
      // Servers may send a worker counts of steps that it has not reached.
      let isServer = roster.id(number).role == .server
      let isPossible = counts.values.allSatisfy { $0.isPossible(in: isServer ? step : configuration.training.steps) }
      if !isPossible { self.report(.consistency, number, "reports impossible counts of momentums at step \(step)") }
    }
  }

  mutating func check(_ notice: Notice, by number: Int) {
    switch notice {
    case .finalModel(let parameters, let contributors):
      checkFinal(parameters, from: contributors, by: number)
    case .stalled, .uncertified: return
    case .left: lose(number)
    case .stopped(let left):
      if !left.keys.map(roster.number).contains(where: { isHonest[$0] }) {
        report(.survival, number, "stopped, although no honest peer had left")
      }
      lose(number)
    }
    concluded.insert(number)
    nodes[number].waits = []
  }

  /// Whether a server has taken its `model` of the last step from the final models of others, and not from a gather.
  private func isOfFinalModels(_ model: Vector, from contributors: [NodeID], by number: Int) -> Bool {
    if configuration.agreesOnInputs { return signedFinalModels.contains(model.hash) }
    return configuration.quorums.hasServerMajority
      && finalModelSenders[number, default: []].isSuperset(of: contributors)
  }

  /// Checks a final model that a node has from others. `CertificateChecker` counts its signatures, if it needs any.
  private mutating func checkFinal(_ model: Vector, from contributors: [NodeID], by number: Int) {
    let step = configuration.training.steps
    let servers = configuration.quorums.servers
    // A model without contributors is from the node's disk.
    if !configuration.agreesOnInputs, !contributors.isEmpty {
      let needed = roster.isServer(number) || servers.byzantine == 0 ? 2 * servers.byzantine + 1 : servers.quorum
      let count = finalModelSenders[number, default: []].intersection(contributors).count
      if count < needed { report(.quorum, number, "ended with the final models of \(count) servers; needs \(needed)") }
    }
    if !configuration.quorums.hasServerMajority { checkPresence(contributors, by: number, of: .model, at: step) }
    if isRangeGuaranteed { check(model, within: models[step], "ends with a model", by: number) }
  }

  private mutating func checkUpdates(_ contributors: [NodeID], at step: Int, by number: Int) {
    let needed = 2 * configuration.quorums.workers.byzantine + 1
    if contributors.count < needed {
      report(.updates, number, "decided step \(step) with \(contributors.count) momentums; needs \(needed)")
    }
    for worker in contributors.map(roster.number)
    where isHonest[worker] && computedSteps[worker]?.contains(step) != true {
      report(.updates, number, "used a momentum of step \(step) that \(roster.id(worker)) has not computed")
    }
  }

  private mutating func checkEstimate(at step: Int, _ contributors: [NodeID], _ source: ModelSource, by number: Int) {
    let quorum = source == .median ? configuration.quorums.servers.quorum : 1
    checkQuorum(contributors, quorum, .model, step, by: number)
    guard configuration.isSynchronous else { return }
    defer { nodes[number].gradientsAt = [] }
    switch source {
    case .median:
      checkPresence(contributors, by: number, of: .model, at: step)
      guard let parameters = nodes[number].gradientsAt.last, isRangeGuaranteed else { return }
      check(parameters, within: models[step], "computes the gradient of step \(step) at a model", by: number)
    case .confirmed:
      guard let known = fingerprints[step],
        !nodes[number].gradientsAt.contains(where: { known.contains(TraceDigest.of($0)) })
      else { return }
      report(.range, number, "used a confirmed model at step \(step) that no honest server has")
    // A model that passed a worker's filters may be outside the range of honest servers.
    case .filtered: break
    }
  }

  /// Whether models must lie between those of honest servers: always if n_ps > 3 f_ps, otherwise while Delta holds.
  private var isRangeGuaranteed: Bool { configuration.quorums.hasServerMajority || holdsDelta }

  /// Checks that `contributors` includes all honest nodes, as it must while Delta holds.
  private mutating func checkPresence(_ contributors: [NodeID], by number: Int, of kind: VectorKind, at step: Int) {
    guard holdsDelta else { return }
    let present = Set(contributors)
    let peers = kind.sender == .server ? 0..<roster.servers : roster.servers..<roster.all.count
    for peer in peers
    where isHonest[peer] && !nodes[peer].isLost && peer != number && !present.contains(roster.id(peer)) {
      report(.synchrony, number, "completed step \(step) without a \(kind) of \(roster.id(peer)), which is honest")
    }
  }

  private func usable(_ kind: VectorKind, of step: Int, by number: Int) -> NodeSet {
    let isAgreed = configuration.agreesOnInputs && (kind == .momentum || kind == .gatherModel)
    return isAgreed ? known[slot(kind, step)] ?? NodeSet() : nodes[number].arrived[slot(kind, step)]
  }

  private mutating func checkQuorum(
    _ contributors: [NodeID], _ quorum: Int, _ kind: VectorKind, _ step: Int, by number: Int
  ) {
    let arrived = usable(kind, of: step, by: number)
    let distinct = Set(contributors)
    if distinct.count < max(quorum, contributors.count) {
      report(
        .quorum, number,
        "completed step \(step) with a \(kind) of \(distinct.count) distinct nodes (\(contributors.count) in total); "
          + "needs \(quorum)")
    }
    for contributor in distinct.sorted() where !arrived.contains(contributor.index) {
      report(.quorum, number, "used a \(kind) of step \(step) that \(contributor) did not send")
    }
  }

  /// Checks a gather's quorum and result. Distributed Median Contraction must yield a model within the range of the
  /// honest ones (El-Mhamdi et al., PODC 2020, section 4).
  private mutating func checkGather(_ result: Vector, before step: Int, by number: Int) {
    let arrived = usable(.gatherModel, of: step - 1, by: number)
    let quorum = configuration.quorums.servers.quorum
    if arrived.count + 1 < quorum {
      report(
        .quorum, number,
        "gathered at step \(step - 1) with \(arrived.count) models and its own; needs \(quorum)")
    }
    let present = configuration.quorums.serverIDs.filter { arrived.contains($0.index) }
    checkPresence(present, by: number, of: .gatherModel, at: step - 1)
    // The server's own model is an input, too. The checker sees it only once the server may sign and send it.
    let own = nodes[number].sent[slot(.gatherModel, step - 1)]
    guard isRangeGuaranteed, own != nil else { return }
    check(result, within: gatherModels[step - 1], "gathers at step \(step - 1)", by: number)
    if step < configuration.training.steps { checkContraction(to: result, at: step - 1, by: number) }
  }

  /// Checks that the results of a gather span at most 1 - 1 / (n_ps - 2 f_ps) of its honest inputs' range.
  private mutating func checkContraction(to result: Vector, at step: Int, by number: Int) {
    guard let inputs = gatherModels[step], var results = gatherResults.take() else { return }
    Self.include(result, in: &results, at: step, after: maxStep - window)
    gatherResults = results.filter { gatherModels[$0.key] != nil }
    let servers = configuration.quorums.servers
    let share = 1 - 1 / Float(servers.count - 2 * servers.byzantine)
    guard let range = results[step], let index = range.coordinate(widerThan: share, of: inputs) else { return }
    let ranges = "\(range.text(index)), after \(inputs.text(index)) before"
    report(.contraction, number, "ends the gather of step \(step) with coordinate \(index) at \(ranges)")
    gatherResults = nil
  }

  mutating func check(_ vector: Vector, within range: CoordinateRange?, _ what: String, by number: Int) {
    guard let range, let index = range.coordinate(outside: vector) else { return }
    report(
      .range, number,
      "\(what) with \(vector[index]) in coordinate \(index), outside the range of honest servers: \(range.text(index))")
  }

  mutating func checkSent(
    _ kind: VectorKind, _ step: Int, _ vector: Vector, _ fingerprint: UInt64, by number: Int
  ) {
    let slot = slot(kind, step)
    // A server may replace a fetched checkpoint with its own.
    if let known = nodes[number].sent[slot], kind != .checkpoint {
      if known != fingerprint {
        report(.consistency, number, "sent two different vectors of kind \(kind), step \(step)")
      }
      return
    }
    nodes[number].sent[slot] = fingerprint
    switch kind {
    case .model:
      guard isRangeGuaranteed else { return }
      check(vector, within: models[step], "sends a model of step \(step)", by: number)
    case .gatherModel:
      Self.include(vector, in: &gatherModels, at: step, after: maxStep - window)
      // A server that has sent its model for a Gather round waits for other models, not for momentums.
      for index in nodes[number].waits.indices where nodes[number].waits[index].kind == .gatherModel {
        nodes[number].waits[index].isActive = nodes[number].waits[index].step == step
      }
      nodes[number].waits.removeAll { wait in
        // A server can skip a gather, and then serve others the median of its models.
        wait.kind == .momentum && wait.step <= step || wait.kind == .gatherModel && wait.step < step
      }
    // Other servers may adopt a checkpoint before this one continues.
    case .checkpoint: includeModel(vector, at: step)
    case .momentum, .finalModel: break
    }
  }

  private mutating func reach(_ step: Int, with parameters: Vector, by number: Int) {
    advance(number, to: step)
    includeModel(parameters, at: step)
    if configuration.isSynchronous {
      fingerprints[step, default: []].insert(TraceDigest.of(parameters))
    }
    setWaits(of: number, step: step)
    if step > maxStep {
      maxStep = step
      models[maxStep - window] = nil
      gatherModels[maxStep - window] = nil
      fingerprints[maxStep - window] = nil
    }
  }

  private mutating func advance(_ number: Int, to step: Int) {
    let previous = nodes[number].step
    // The certified model may replace a server's own final one.
    let mayRepeat = step == 0 || step == configuration.training.steps && roster.isServer(number)
    if step < previous || step == previous && !mayRepeat {
      report(.monotonicity, number, "went from step \(previous) to step \(step)")
    }
    nodes[number].step = step
    nodes[number].advancedAt = now
  }

  mutating func includeModel(_ model: Vector, at step: Int) {
    Self.include(model, in: &models, at: step, after: maxStep - window)
  }

  private static func include(
    _ vector: Vector, in ranges: inout [Int: CoordinateRange], at step: Int, after forgotten: Int
  ) {
    guard step > forgotten else { return ranges[step] = nil }
    if ranges[step] == nil { ranges[step] = CoordinateRange(vector) } else { ranges[step]?.include(vector) }
  }

  /// Sets the quorums that a node waits for at `step`. A worker waits for models. A server waits for momentums or, once
  /// it has sent its model for a Gather round, for models.
  mutating func setWaits(of number: Int, step: Int) {
    let previous = nodes[number].waits
    nodes[number].waits = []
    // In a run with certificates, a quorum of final models does not let a worker end.
    let awaitsFinalModels = !roster.isServer(number) && !configuration.agreesOnInputs
    guard step < (awaitsFinalModels ? configuration.modelSteps : configuration.training.steps) else { return }
    let quorums = configuration.quorums
    guard roster.isServer(number) else {
      nodes[number].waits = [Wait(kind: .model, step: step, quorum: quorums.servers.quorum, isActive: true)]
      return
    }
    let quorum = configuration.loop.mayEndEarly ? quorums.momentumQuorum(left: 0) : quorums.workers.quorum
    nodes[number].waits = [Wait(kind: .momentum, step: step, quorum: quorum, isActive: true)]
    let gather = configuration.nextGather(from: step)
    guard quorums.servers.count > 1, gather < configuration.training.steps else { return }
    // Models of this Gather round that arrived at earlier steps still count.
    nodes[number].waits.append(
      previous.first { $0.kind == .gatherModel && $0.step == gather }
        ?? Wait(kind: .gatherModel, step: gather, quorum: quorums.servers.quorum - 1, isActive: false))
  }
}
