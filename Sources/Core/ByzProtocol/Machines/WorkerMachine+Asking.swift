/// Requests for the models that a worker lacks.
extension WorkerMachine {
  /// In so many steps, a worker cannot tell whether a model is late, since it does not know how long a step takes.
  private static let untimedSteps = 3

  var missing: [NodeID] { models.missing(models.wanted) }

  /// Requests the wanted model from `peers`. In the first steps, those that need not send it are asked for its hash.
  func ask(_ peers: [NodeID]) -> [Action] {
    let step = models.wanted
    guard configuration.agreesOnInputs, step < Self.untimedSteps, models.newestSteps.first ?? 0 <= step else {
      return chains.request(step, from: peers)
    }
    // The first model is large, and may take many retries to arrive.
    let senders = peers.filter {
      isSender($0) || (step == 0 ? models.inbox.isRequested(from: $0) : hasAnswered($0, at: step))
    }
    let others = peers.filter { !senders.contains($0) && !hasAnswered($0, at: step) }
    return chains.request(step, from: senders) + askForHash(of: step, others)
  }

  /// Requests the model of step 1 or its hash, as the worker's first momentum would.
  func askAhead(_ peers: [NodeID]) -> [Action] {
    let senders = peers.filter { configuration.delivery(from: $0, to: id, at: 1) == .model }
    return chains.request(1, from: senders) + askForHash(of: 1, peers.filter { !senders.contains($0) })
  }

  private func askForHash(of step: Int, _ peers: [NodeID]) -> [Action] {
    peers.isEmpty ? [] : [.send(.incrementRequest(step: step, base: step), to: peers)]
  }

  /// Asks the servers for which the worker's momentum was no request, or only one for a hash.
  func askIfNotSent(_ step: Int) -> [Action] {
    let senders = configuration.modelSenders(to: id.index, at: step)
    let standIns = standIns.asked(at: step)
    return ask(missing.filter { !senders.contains($0) || standIns.contains($0) })
  }

  /// Requests more models, since a quorum has answered but too few hashes match a known model. Either a server has
  /// withheld its model or increment, or the servers' models differ.
  mutating func askIfUnmatched() -> [Action] {
    let step = models.wanted
    guard standIns.reliesOnHome(at: step), let home = standIns.home else { return askForUnknownModels() }
    let mayStillSend = awaitsModel(of: home) || (missing.contains(home) && !hasAnswered(home, at: step))
    if mayStillSend, let timer = awaitHomeServer() { return timer }
    standIns.noteFailure(at: step)
    return ask(standIns.asked(at: step).filter(missing.contains)) + askForUnknownModels()
  }

  /// Starts the wait for the home server, unless that runs. Returns nil once it is over.
  private mutating func awaitHomeServer() -> [Action]? {
    // At the start, the worker waits anyway for a server that has not answered.
    if models.wanted == 0 { return wait.runGrace() }
    let patience = configuration.homeWaitMilliseconds(afterStepOf: now - computingSince)
    return standIns.awaitHome(at: models.wanted, forMilliseconds: patience)
  }

  private mutating func askForUnknownModels() -> [Action] {
    let newest = models.newestSteps
    guard newest.count - servers.count(where: awaitsModel) >= models.quorum else { return [] }
    let requests = models.requestUnresolved { [chains, step = models.wanted] in chains.request(step, from: $0) }
    guard newest[0] > models.wanted, !wait.hasRequestedEarly else { return requests }
    // Some servers left this step before the worker requested their models, which they still keep.
    wait.hasRequestedEarly = true
    return requests + ask(missing.filter { !hasAnswered($0, at: models.wanted) })
  }

  /// If any server is ahead, requests newer models from the servers that have already sent theirs. The others may have
  /// skipped or discarded the wanted step, so a quorum may exist only for a newer one. At the end of a run, servers
  /// would not send these models unasked.
  func askForNewer() -> [Action] {
    let holders = servers.filter { models.inbox.holds(models.wanted, from: $0) }
    guard models.newestSteps.first ?? 0 > models.wanted else { return [] }
    let next = Dictionary(grouping: holders) { (models.inbox.newestStep(from: $0) ?? models.wanted) + 1 }
    return next.filter { $0.key < configuration.modelSteps }.sorted { $0.key < $1.key }
      .flatMap { chains.request($0.key, from: $0.value) }
  }

  /// Whether `server` should send the wanted model itself, and not only its hash.
  private func isSender(_ server: NodeID) -> Bool {
    configuration.delivery(from: server, to: id, at: models.wanted) == .model
      || standIns.asked(at: models.wanted).contains(server)
  }

  /// Whether only the hash of `server` has arrived, and its increment or a model that it was asked for should follow.
  private func awaitsModel(of server: NodeID) -> Bool {
    let step = models.wanted
    guard models.inbox.isUnresolved(step, by: server) else { return false }
    guard configuration.isQuantized else { return standIns.asked(at: step).contains(server) }
    return step > 0 && isSender(server) && !chains.hasIncrement(before: step, from: server)
  }
}
