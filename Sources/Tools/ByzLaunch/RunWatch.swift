import ByzHistory
import ByzAdversary
import ByzProtocol
import ByzRunStore
import ByzSystem
import ByzText
import ByzTopology

/// The state of a run's nodes as the launcher knows it, and how long it waits for them.
///
/// `FinalModel` decides whether the run is completed. After that, the launcher waits for the last evaluations, reports
/// the result, and only then gives late nodes time to get the final model.
struct RunWatch {
  enum Stage: Equatable {
    /// The result is not known yet.
    case training
    /// The result can be reported. The nodes still serve these `late` ones, or at a site, those of other sites.
    case serving(late: [NodeID])
    case over
  }

  private enum State: Equatable {
    case running
    /// Its process has exited, and will be started again.
    case returning
    /// It had failed, and its unreachable host may start it again.
    case doubted
    /// It has written its result, and serves its peers.
    case serving(NodeOutcome)
    case ended(NodeOutcome)
    /// It has had enough time since the end of the run. If it was cut off, its host was still sending files.
    case givenUp(isCutOff: Bool)

    var outcome: NodeOutcome {
      switch self {
      case .running, .returning, .doubted: NodeOutcome(.running)
      case .serving(let outcome), .ended(let outcome): outcome
      case .givenUp: NodeOutcome(.lost(nil))
      }
    }

    var isServing: Bool { if case .serving = self { true } else { false } }
  }

  private struct Node {
    var state = State.running
    /// Its last heartbeat since the end of the run, and when it last showed that the node works.
    var heartbeat: Heartbeat?
    var busyAt: MonotonicTime?
  }

  private let topology: Topology
  private let directory: RunDirectory
  /// Whether the nodes are those of one site, which believes each of them.
  private let isOfSite: Bool
  /// The nodes that this launcher has started.
  private var nodes: [NodeID: Node]
  /// For each reason, the first node that ended for it, and the step at which that was last shown.
  private var reasons: [String: (node: NodeID, step: Int)] = [:]
  private let started = MonotonicTime.now
  private var finalModel = FinalModel.missing
  /// When the run was completed, or so many nodes had ended that it cannot continue.
  private var end: MonotonicTime?
  /// Since when so few nodes lack their result that they may all be Byzantine.
  private var fewRemainSince: MonotonicTime?
  /// The median duration of a step, and of how many nodes. Attackers may be most of the first to report theirs.
  private var pace = (milliseconds: 0, nodeCount: 0)
  /// Since when too few workers remain, or too few honest servers for the final model or its certificate.
  private var desertion: MonotonicTime?
  private(set) var stage = Stage.training

  /// Healthy nodes end within this time of each other, and write a heartbeat in it.
  private static let briefMilliseconds = 3_000
  /// The least time for evaluating or saving a model after the last step. A single script may do that for all.
  private static let finishingMilliseconds = 600_000

  init(of topology: Topology, in directory: RunDirectory) {
    self.topology = topology
    self.directory = directory
    isOfSite = directory.site != nil
    nodes = Dictionary(uniqueKeysWithValues: directory.ownNodes(in: topology).map { ($0, Node()) })
  }

  private var isCompleted: Bool { finalModel == .complete }

  /// How long idle nodes may take after the end, in milliseconds. The others serve them for about as long.
  private var timeout: Int { max(topology.settings.lingerMilliseconds, 4 * pace.milliseconds) + 10_000 }

  /// The timeout of nodes that are busy, or whose hosts are sending checkpoints.
  private var longTimeout: Int {
    let duration = (end ?? started).milliseconds - started.milliseconds
    return max(timeout, duration, Self.finishingMilliseconds, topology.fetchMilliseconds)
  }

  private func honestNodes(where isIncluded: (State) -> Bool) -> [NodeID] {
    nodes.filter { topology.isHonest($0.key) && isIncluded($0.value.state) }.keys.sorted()
  }

  /// Whether one of `nodes` is honest.
  private func areCredible(_ nodes: [NodeID]) -> Bool {
    isOfSite ? !nodes.isEmpty : !topology.weakQuorums(in: nodes).isEmpty
  }

  /// The nodes that may still write their result. A completed run does not wait for a process that has exited.
  private var awaited: [NodeID] { honestNodes { $0 == .running || $0 == .doubted || $0 == .returning && !isCompleted } }

  /// Updates the state of the nodes, and `stage`. Returns messages about changes.
  ///
  /// - Parameters:
  ///   - transferring: see `NodeGroup`.
  ///   - unreachable: see `NodeGroup`. They get the time of two more attempts to connect, whatever they were doing.
  mutating func note(
    _ exits: [NodeID: NodeExit], at step: Int, transferring: Set<NodeID> = [], unreachable: Set<NodeID> = [],
    now: MonotonicTime = .now
  ) -> [String] {
    var messages = nodes.keys.sorted().compactMap { id in
      update(
        id, exits[id], at: step, isUnreachable: unreachable.contains(id), isTransferring: transferring.contains(id))
    }
    noteEnd(at: step, now: now)
    messages += giveUpLateNodes(transferring: transferring, unreachable: unreachable, at: now)
    if isCompleted {
      stage = stageAfterCompletion(transferring: transferring, at: now)
    } else {
      stage = isOver(at: step, now: now) ? .over : .training
    }
    return messages
  }

  private mutating func update(_ id: NodeID, _ exit: NodeExit?, at step: Int, isUnreachable: Bool, isTransferring: Bool)
    -> String?
  {
    guard let state = nodes[id]?.state else { return nil }
    switch (state, exit) {
    case (.givenUp, _), (.ended, .some), (.serving, nil):
      return nil
    case (_, .returning):
      // Who plans a restart wants to see the node return.
      let isAwaited = topology.faults[id]?.failures.contains { $0.kind == .restart } == true
      nodes[id]?.state = isAwaited ? .running : .returning
      return nil
    case (_, let exit?):
      let outcome = directory.nodeOutcome(of: id, in: topology)
      nodes[id]?.state = .ended(outcome)
      return state == .doubted ? nil : message(about: id, outcome, exit, at: step)
    case (.ended, nil) where isUnreachable, (.doubted, nil) where isUnreachable || isTransferring:
      nodes[id]?.state = .doubted
      return nil
    case (.ended, nil), (.doubted, nil):
      nodes[id]?.state = .running
      return "\(id) was restarted"
    case (.running, nil), (.returning, nil):
      let hasResult = directory.hasSummary(of: id) && directory.readSummary(of: id, in: topology)?.outcome == .completed
      let next: State = hasResult ? .serving(directory.nodeOutcome(of: id, in: topology)) : .running
      nodes[id]?.state = next
      return nil
    }
  }

  private mutating func noteEnd(at step: Int, now: MonotonicTime) {
    let finished = honestNodes { $0.outcome.state == .completed }
    guard step == topology.training.steps || !finished.isEmpty else { return }
    if !isCompleted { finalModel = directory.finalModel(given: nodes.mapValues(\.state.outcome), in: topology) }
    if end == nil, isCompleted || areCredible(finished.filter { nodes[$0]?.state.isServing == false }) { end = now }
    if finished.count > pace.nodeCount, areCredible(finished) {
      pace = (directory.stepMilliseconds(of: finished, in: topology), finished.count)
    }
  }

  private mutating func giveUpLateNodes(transferring: Set<NodeID>, unreachable: Set<NodeID>, at now: MonotonicTime)
    -> [String]
  {
    guard let end else { return [] }
    let remaining = awaited + nodes.filter { $0.value.state.outcome.isGone }.keys
    fewRemainSince = areCredible(remaining) ? nil : fewRemainSince ?? now
    // Byzantine nodes can pretend to be busy. So once only they may remain, they get just `rest`.
    func extended(by rest: Int) -> Int {
      min(longTimeout, fewRemainSince.map { $0.milliseconds - end.milliseconds + max(timeout, rest) } ?? .max)
    }
    let isServing = !honestNodes(where: \.isServing).isEmpty
    var messages: [String] = []
    for id in awaited + (isCompleted ? [] : honestNodes(where: \.isServing)) {
      noteHeartbeat(of: id, at: now)
      let isBusy = now.milliseconds - (nodes[id]?.busyAt?.milliseconds ?? .min / 2) <= timeout
      // A site believes its own nodes, and its launcher stays as long as one of them serves.
      if isOfSite, isBusy || isServing { continue }
      let limit =
        if unreachable.contains(id) {
          timeout + 40_000
        } else if isBusy || transferring.contains(id) {
          extended(by: isBusy ? Self.finishingMilliseconds : 0)
        } else {
          timeout
        }
      guard now.milliseconds - end.milliseconds > limit else { continue }
      let hasResult = nodes[id]?.state.isServing == true
      nodes[id]?.state = .givenUp(isCutOff: transferring.contains(id))
      if hasResult { continue }
      let condition = transferring.contains(id) ? " unless its last files say otherwise" : ""
      messages.append("\(id) counts as lost\(condition): others completed the run \(limit / 1000) s ago")
    }
    return messages
  }

  private mutating func noteHeartbeat(of id: NodeID, at now: MonotonicTime) {
    guard let heartbeat = directory.readHeartbeat(of: id), heartbeat != nodes[id]?.heartbeat else { return }
    nodes[id]?.heartbeat = heartbeat
    // No node waits for the gradient of an earlier step. But a site's worker may still get the model from other sites.
    let isNeeded = nodes[id]?.state.isServing == false && (isOfSite || heartbeat.step == topology.training.steps)
    let isBusy = isNeeded && [.computing, .finishing].contains(heartbeat.state)
    nodes[id]?.busyAt = isBusy ? now : nil
  }

  private func stageAfterCompletion(transferring: Set<NodeID>, at now: MonotonicTime) -> Stage {
    func isRecent(_ time: MonotonicTime?) -> Bool {
      time.map { now.milliseconds - $0.milliseconds < Self.briefMilliseconds } ?? false
    }
    let late = awaited
    let serving = honestNodes(where: \.isServing)
    if late.isEmpty {
      // If all nodes are here, none is left to serve. They soon end by themselves, with all signatures, unless they
      // wait for one that is gone.
      let maySoonEnd = isRecent(end) && !nodes.values.contains { $0.state.outcome.isGone }
      if serving.isEmpty || !isOfSite && !maySoonEnd { return .over }
    } else if stage == .training {
      let isEvaluating = late.contains { id in
        transferring.contains(id)
          || isRecent(nodes[id]?.busyAt) && nodes[id]?.heartbeat?.step == topology.training.steps
      }
      let results = honestNodes { $0.outcome.state == .completed }.filter { isOfSite || $0.role == .server }
      if isEvaluating || !areCredible(results) { return .training }
    }
    return isRecent(end) ? .training : .serving(late: late)
  }

  /// Whether a run that is not completed has ended.
  ///
  /// Servers keep serving unless more workers have left than may be Byzantine, so the launcher ends such a run. If they
  /// have stopped, the programs of workers that left may still save their models. Nor need a launcher that has all
  /// nodes wait until they give up on a certificate, or wait for a convicted worker.
  private mutating func isOver(at step: Int, now: MonotonicTime) -> Bool {
    // A node that serves may still get the certificate.
    let outcomes = nodes.mapValues { $0.state.isServing ? NodeOutcome(.running) : $0.state.outcome }
    let result = isOfSite ? RunResult(ofSite: outcomes, in: topology) : RunResult(outcomes, in: topology)
    let signers = honestNodes { [.running, .completed].contains($0.outcome.state) }.count { $0.role == .server }
    let lacksSigners = !isOfSite && finalModel == .uncertified && signers < topology.quorums.certificateSize
    // After the last step, servers need no more momentums, however long they take to save their model.
    let needsWorkers = finalModel == .missing && step < topology.training.steps
    let mayBeBlocked = !isOfSite && needsWorkers && topology.quorums.workers.awaitsAll
    let isBlocked = mayBeBlocked && !directory.convictions(in: topology).blockages(in: topology).isEmpty
    // A site's workers may still get the final model after its servers were lost in their last step.
    let lostServers = topology.quorums.serverIDs.filter { outcomes[$0]?.isGone == true }
    let lacksServers = isOfSite && !topology.tolerance(of: lostServers).mayCrash
    desertion = result.outcome == .stopped || lacksSigners || lacksServers || isBlocked ? desertion ?? now : nil
    let servers = topology.quorums.serverIDs.filter { outcomes[$0]?.state == .running }
    let limit = topology.weakQuorums(in: servers).isEmpty ? longTimeout : timeout
    if let desertion, now.milliseconds - desertion.milliseconds > limit { return true }
    return isOfSite ? RunResult.isFinal(ofSite: outcomes, in: topology) : result.isFinal(in: topology)
  }

  private mutating func message(about node: NodeID, _ nodeOutcome: NodeOutcome, _ nodeExit: NodeExit, at step: Int)
    -> String?
  {
    let reason: String?
    switch nodeOutcome.state {
    case .running, .completed, .stopped: return nil
    case .uncertified: return "\(node) \(Notice.uncertified)"
    case .left(let text): return "\(node) \(text?.sanitized ?? "left")"
    // Attackers may diverge.
    case .diverged where !topology.isHonest(node): return nil
    case .diverged(let text), .interrupted(let text): reason = text
    case .lost(let text): reason = text == "it \(nodeExit)" ? nil : text
    }
    // The progress announces this, and the node's log has nothing to add.
    if directory.readAccount(of: node, in: topology).isDownOnPurpose { return nil }
    if let reason {
      // An error in a user's program ends all nodes, and is shown once.
      let earlier = reasons.updateValue((reasons[reason]?.node ?? node, step), forKey: reason)
      if let earlier {
        return earlier.step == step ? nil : "\(node) \(nodeExit) at step \(step), as \(earlier.node) did"
      }
    }
    let log = directory.log(of: node)
    // After the fatal line, they would only be the end of a backtrace.
    let lines = nodeExit.isAbort && reason != nil ? "" : directory.lastLines(ofLogOf: node)
    return "\(node) \(nodeExit) at step \(step)\(reason.map { ": \($0.sanitized)" } ?? "")"
      + (lines.isEmpty ? "" : "; the last lines of \(RunDirectory.shown(log)):\(lines)")
  }

  /// Records which nodes were given up, or stopped without a known exit. Called after all nodes were stopped.
  func writeExits() {
    for (id, node) in nodes {
      let exit = directory.readExit(of: id)
      if case .givenUp(let isCutOff) = node.state {
        if !isCutOff || exit != .ended(.exited(ExitStatus.completed)) { directory.write(.late, of: id) }
      } else if exit == nil, node.state.isServing || node.state.outcome.state == .running {
        directory.write(.stopped, of: id)
      }
    }
  }
}

extension Topology {
  /// How long fetching all servers' last checkpoints and best models may take at 10 Mbit/s, in milliseconds.
  var fetchMilliseconds: Int {
    let bytes = NodeFile.checkpoint.limit(in: self) + settings.keptBestModels * NodeFile.best.limit(in: self)
    return quorums.servers.count * (bytes / 1_250)
  }
}
