import ByzProtocol
import ByzRecord
import ByzSystem
import ByzText
import ByzTopology

/// The state of a run's nodes as the launcher knows it.
struct RunWatch {
  private let topology: Topology
  private let directory: RunDirectory
  /// The nodes that this launcher has started.
  private let nodes: [NodeID]
  /// Whether they are those of one site, which believes each of them.
  private let isOfSite: Bool
  private var nodeOutcomes: [NodeID: NodeOutcome]
  /// Nodes that were given up because others had completed the run long before.
  private var late: Set<NodeID> = []
  /// Those of `late` whose hosts were still sending files. Their exits may be among the rest.
  private var cutOff: Set<NodeID> = []
  /// Nodes that had failed, and that their unreachable host may start again.
  private var doubted: Set<NodeID> = []
  /// Nodes that were killed after their last step. After a restart they find no other node.
  private var killedAtEnd: Set<NodeID> = []
  /// When each worker of a site was last seen busy, after `completion`.
  private var lastBusy: [NodeID: (time: MonotonicTime, heartbeat: Heartbeat)] = [:]
  /// The first node that ended for each reason.
  private var reasons: [String: NodeID] = [:]
  private let started = MonotonicTime.now
  /// When more nodes of one role had completed the run than may be Byzantine.
  private var completion: MonotonicTime?
  /// Since when so few nodes have not completed the run that they may all be Byzantine.
  private var fewRemainSince: MonotonicTime?
  /// The duration of a step until `completion`, in milliseconds.
  private var stepMilliseconds = 0
  /// Since when too few workers remain.
  private var desertion: MonotonicTime?
  /// Whether the remaining nodes have had enough time since `desertion` to end by themselves.
  private var isOverdue = false

  init(of topology: Topology, in directory: RunDirectory) {
    self.topology = topology
    self.directory = directory
    nodes = directory.ownNodes(in: topology)
    isOfSite = directory.site != nil
    nodeOutcomes = Dictionary(uniqueKeysWithValues: nodes.map { ($0, NodeOutcome(.running)) })
  }

  /// How the run ended; nil while it continues.
  var result: RunResult? {
    if isOverdue { return resultSoFar }
    return isOfSite ? .early(ofSite: nodeOutcomes) : .early(nodeOutcomes, in: topology)
  }

  private var resultSoFar: RunResult {
    isOfSite ? RunResult(ofSite: nodeOutcomes) : RunResult(nodeOutcomes, in: topology)
  }

  /// How long nodes may take after others have completed the run, in milliseconds. Completed nodes serve them for a
  /// while, longer if steps are slow, and then end.
  private var timeout: Int { max(topology.settings.lingerMilliseconds, 4 * stepMilliseconds) + 10_000 }

  /// The timeout of servers that evaluate their final model, and of nodes whose hosts are sending checkpoints.
  private var longTimeout: Int { max(timeout, duration, Self.finishingMilliseconds, topology.fetchMilliseconds) }

  /// The least time for evaluating or saving a model after the last step. A single script may do that for all.
  private static let finishingMilliseconds = 600_000

  private var duration: Int { (completion ?? started).milliseconds - started.milliseconds }

  /// Updates the state of the nodes. Returns messages about changes.
  ///
  /// - Parameters:
  ///   - finished: servers that have completed their last step.
  ///   - transferring: see `NodeGroup`.
  ///   - unreachable: see `NodeGroup`. They get the time of two more attempts to connect, whatever they were doing.
  mutating func note(
    _ exits: [NodeID: NodeExit], at step: Int, finished: Set<NodeID> = [], transferring: Set<NodeID> = [],
    unreachable: Set<NodeID> = [], now: MonotonicTime = .now
  ) -> [String] {
    var messages: [String] = []
    for node in nodes where !late.contains(node) {
      if let nodeExit = exits[node], nodeExit.isReturning {
        if finished.contains(node) { killedAtEnd.insert(node) }
        continue
      }
      switch (nodeOutcomes[node]?.state, exits[node]) {
      case (.running, let nodeExit?):
        let nodeOutcome = directory.nodeOutcome(of: node, in: topology)
        nodeOutcomes[node] = nodeOutcome
        guard doubted.remove(node) == nil else { continue }
        if let message = message(about: node, nodeOutcome, nodeExit, at: step) { messages.append(message) }
      case (.running, nil):
        guard !unreachable.contains(node), !transferring.contains(node) else { continue }
        if doubted.remove(node) != nil { messages.append("\(node) was restarted") }
      case (_, .some): break
      case (_, nil):
        nodeOutcomes[node] = NodeOutcome(.running)
        if unreachable.contains(node) { doubted.insert(node) } else { messages.append("\(node) was restarted") }
      }
    }
    let completed = nodeOutcomes.filter { topology.faults[$0.key] == nil && $0.value.state == .completed }.keys
    let isCompleted = isOfSite ? !completed.isEmpty : !topology.weakQuorums(in: completed).isEmpty
    if completion == nil && isCompleted {
      completion = now
      stepMilliseconds = directory.stepMilliseconds(of: Array(completed), in: topology)
    }
    messages += giveUpLateNodes(finished: finished, transferring: transferring, unreachable: unreachable, at: now)
    noteDesertion(at: now)
    return messages
  }

  private mutating func giveUpLateNodes(
    finished: Set<NodeID>, transferring: Set<NodeID>, unreachable: Set<NodeID>, at now: MonotonicTime
  ) -> [String] {
    guard let completion else { return [] }
    fewRemainSince = !isOfSite && topology.weakQuorums(in: remaining).isEmpty ? fewRemainSince ?? now : nil
    // Byzantine nodes can pretend to be busy. So once only they may remain, they get just `rest`.
    let fewAfter = fewRemainSince.map { $0.milliseconds - completion.milliseconds }
    func extended(by rest: Int) -> Int { min(longTimeout, fewAfter.map { $0 + max(timeout, rest) } ?? .max) }
    var messages: [String] = []
    for node in nodes where topology.faults[node] == nil && nodeOutcomes[node]?.state == .running {
      // A site believes its own worker, so it waits as long as that works.
      if isOfSite, let heartbeat = directory.readHeartbeat(of: node), heartbeat.state == .computing,
        heartbeat != lastBusy[node]?.heartbeat
      {
        if lastBusy[node] == nil {
          messages.append("others have completed the run; the program of \(node) still works")
        }
        lastBusy[node] = (now, heartbeat)
      }
      // A worker's own program may still measure and save its model.
      let maySave = node.role == .worker && topology.model.loop.outlivesTraining && directory.hasCompletedStep(node)
      let mayValidate = node.role == .worker && directory.mayValidateFinalModel(node, in: topology)
      let isBusy = maySave || mayValidate || finished.contains(node) && !killedAtEnd.contains(node)
      let limit =
        if unreachable.contains(node) {
          timeout + 40_000
        } else if isBusy || transferring.contains(node) {
          extended(by: isBusy ? Self.finishingMilliseconds : 0)
        } else {
          timeout
        }
      guard now.milliseconds - (lastBusy[node]?.time ?? completion).milliseconds > limit else { continue }
      late.insert(node)
      if transferring.contains(node) { cutOff.insert(node) }
      nodeOutcomes[node] = NodeOutcome(.lost(nil))
      let condition = cutOff.contains(node) ? " unless its last files say otherwise" : ""
      messages.append("\(node) counts as lost\(condition): others completed the run \(limit / 1000) s ago")
    }
    return messages
  }

  /// The nodes that are waited for, or that count against the run.
  private var remaining: [NodeID] {
    topology.quorums.nodeIDs.filter { node in
      switch nodeOutcomes[node]?.state {
      case .completed, .left: false
      case .running: topology.faults[node] == nil
      default: true
      }
    }
  }

  /// Servers keep serving unless more workers have left than may be Byzantine, so the launcher ends such a run. If they
  /// have stopped, the programs of workers that left may still save their models.
  private mutating func noteDesertion(at now: MonotonicTime) {
    desertion = resultSoFar.outcome == .stopped ? desertion ?? now : nil
    let serving = topology.quorums.serverIDs.filter { nodeOutcomes[$0]?.state == .running }
    let timeout = topology.weakQuorums(in: serving).isEmpty ? longTimeout : timeout
    isOverdue = desertion.map { now.milliseconds - $0.milliseconds > timeout } ?? false
  }

  private mutating func message(about node: NodeID, _ nodeOutcome: NodeOutcome, _ nodeExit: NodeExit, at step: Int)
    -> String?
  {
    let reason: String?
    switch nodeOutcome.state {
    case .running, .completed, .stopped: return nil
    case .left(let text): return "\(node) \(text?.sanitized ?? "left")"
    // Faulty nodes may diverge.
    case .diverged where topology.faults[node] != nil: return nil
    case .diverged(let text), .interrupted(let text): reason = text
    case .lost(let text): reason = text == "it \(nodeExit)" ? nil : text
    }
    // The progress announces this, and the node's log has nothing to add.
    if directory.readAccount(of: node, in: topology).isDownOnPurpose { return nil }
    if let reason {
      // An error in a user's program ends all nodes, and is shown once.
      if let first = reasons[reason] { return "\(node) \(nodeExit) at step \(step), as \(first) did" }
      reasons[reason] = node
    }
    let log = directory.log(of: node)
    let lines = directory.lastLines(ofLogOf: node)
    return "\(node) \(nodeExit) at step \(step)\(reason.map { ": \($0.sanitized)" } ?? "")"
      + (lines.isEmpty ? "" : "; the last lines of \(RunDirectory.shown(log)):\(lines)")
  }

  /// Records which nodes were given up, or stopped without a known exit. Called after all nodes were stopped.
  func writeExits() {
    for (node, nodeOutcome) in nodeOutcomes {
      if late.contains(node) {
        let hasCompleted =
          cutOff.contains(node) && directory.readExit(of: node) == .ended(.exited(ExitStatus.completed))
        if !hasCompleted { directory.write(.late, of: node) }
      } else if nodeOutcome.state == .running && directory.readExit(of: node) == nil {
        directory.write(.stopped, of: node)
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
