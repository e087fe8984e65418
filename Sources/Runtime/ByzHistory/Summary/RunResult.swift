import ByzRunStore
import ByzAggregation
import ByzProtocol
import ByzText
import ByzTopology

/// How a run went for one node, so far.
package struct NodeOutcome: Hashable, Sendable {
  package enum State: Hashable, Sendable {
    /// The node runs, or may still run.
    case running
    /// It has its result.
    case completed
    /// It has a final model, and gave up waiting for the certificate.
    case uncertified
    /// Its state became non-finite.
    case diverged(String?)
    /// It was asked to stop before the last step.
    case interrupted(String?)
    /// It is a worker whose own training loop ended before the last step.
    case left(String?)
    /// It ended before the last step, because too many peers left.
    case stopped(String?)
    /// It ended otherwise before the last step, or left no information.
    case lost(String?)
  }

  /// How many characters of a reason are shown. The error of a program has its advice at the end.
  package static let maxReasonLength = 1_000

  /// The reason of a node that has diverged.
  package static func divergence(of role: Role, at step: Int) -> String {
    let what = role == .server ? "its model became" : "most of its recent gradients were"
    return "\(what) non-finite at step \(step); \(Finding.reference)"
  }

  package var state: State
  package var restarts = 0
  /// Whether the node itself reports an error.
  package var hasFailed = false
  /// Whether a server reports that its model has always been the initial one.
  package var isUnmoved = false
  /// Whether the node has made its last step. It can still be lost, but no other node waits for it.
  package var hasMadeAllSteps = false

  package init(_ state: State, restarts: Int = 0, hasFailed: Bool = false) {
    self.state = state
    self.restarts = restarts
    self.hasFailed = hasFailed
  }

  fileprivate var hasLeft: Bool { if case .left = state { true } else { false } }
  fileprivate var isStopped: Bool { if case .stopped = state { true } else { false } }
  package var isGone: Bool { if case .lost = state { true } else { isDiverged } }
  fileprivate var isDiverged: Bool { if case .diverged = state { true } else { false } }
  fileprivate var isInterrupted: Bool { if case .interrupted = state { true } else { state == .running } }

  /// Whether the node counts as lost in a run that has ended with `outcome`.
  fileprivate func isLost(after outcome: Outcome, isHonest: Bool) -> Bool {
    switch state {
    case .completed, .uncertified, .left: false
    case .diverged: outcome != .diverged
    case .interrupted where outcome == .uncertified && hasMadeAllSteps: false
    // Runs do not wait for attackers.
    case .interrupted, .stopped, .running: [.completed, .uncertified].contains(outcome) && isHonest
    case .lost: true
    }
  }

  package var reason: String? {
    switch state {
    case .diverged(let reason), .interrupted(let reason), .left(let reason), .stopped(let reason), .lost(let reason):
      reason
    case .running, .completed, .uncertified: nil
    }
  }
}

/// How a run ended. Its `FinalModel` decides whether it is completed, and else the outcomes of its nodes say why not.
///
/// No single node is believed, since its host may be Byzantine: of each role, as many nodes as may be Byzantine can
/// claim anything. But if the function of the user's own attack raises an error, the run fails, since it did not test
/// the attack.
package struct RunResult: Equatable {
  package let outcome: Outcome
  package var reasons: [String] = []
  package let nodeOutcomes: [NodeID: NodeOutcome]
  /// The nodes that did not reach the end, without those that stopped or diverged when the whole run ended.
  package let lost: Set<NodeID>

  /// - Parameters:
  ///   - nodeOutcomes: the outcome of each node. Missing nodes count as lost, and running ones as interrupted.
  ///   - violations: violated invariants, in sentences.
  package init(
    _ nodeOutcomes: [NodeID: NodeOutcome], finalModel: FinalModel = .missing, violations: [String] = [],
    in topology: Topology
  ) {
    let ids = topology.quorums.nodeIDs
    let nodeOutcomes = Dictionary(uniqueKeysWithValues: ids.map { ($0, nodeOutcomes[$0] ?? NodeOutcome(.lost(nil))) })
    let isHonest = topology.isHonest
    /// The roles in which `isCounted` is true for more nodes than may be Byzantine.
    func weakQuorums(_ isCounted: (NodeID, NodeOutcome) -> Bool) -> [WeakQuorum] {
      topology.weakQuorums(in: ids.filter { id in nodeOutcomes[id].map { isCounted(id, $0) } ?? false })
    }
    func sentences(_ nodes: [NodeID]) -> [String] { Self.sentences(about: nodes, nodeOutcomes) }

    let withoutAttack = ids.filter { id in
      nodeOutcomes[id]?.hasFailed == true && topology.faults[id]?.parts.contains { CustomFunction($0) != nil } == true
    }
    let diverged = weakQuorums { isHonest($0) && $1.isDiverged }.flatMap(\.nodes)
    let left = ids.filter { nodeOutcomes[$0]?.hasLeft == true }
    let stopped = weakQuorums { $1.isStopped }.flatMap(\.nodes)
    let absent = left.count + topology.quorums.workerIDs.count { nodeOutcomes[$0]?.isGone == true }
    let hasReachedEnd = !weakQuorums { $1.state == .completed }.isEmpty
    let isDeserted = !left.isEmpty && absent > topology.quorums.spareWorkers && !hasReachedEnd
    var gone = weakQuorums { $1.isGone }.map(\.nodes).filter { !topology.tolerance(of: $0).mayCrash }.flatMap(\.self)
    if gone.isEmpty, left.isEmpty, !hasReachedEnd {
      // A single server may need more than n - f workers. Their claims can end a run that their silence would stall.
      let awaited = nodeOutcomes.filter { $0.value.isGone && !$0.value.hasMadeAllSteps }.keys
      if !topology.tolerance(of: awaited).mayCrash { gone = awaited.sorted() }
    }
    if !withoutAttack.isEmpty {
      outcome = .failed
      reasons = sentences(withoutAttack)
    } else if !diverged.isEmpty, finalModel == .missing {
      outcome = .diverged
      reasons = Array(sentences(diverged).prefix(1))
    } else if !violations.isEmpty {
      outcome = .failed
      reasons = violations
    } else if finalModel != .missing {
      let isUnmoved = !weakQuorums { isHonest($0) && $1.isUnmoved }.isEmpty
      outcome = isUnmoved ? .failed : finalModel == .complete ? .completed : .uncertified
      let failedAtEnd = ids.filter { nodeOutcomes[$0].map { $0.hasFailed && $0.hasMadeAllSteps } ?? false }
      reasons = Self.sentences(about: finalModel, isUnmoved: isUnmoved) + sentences(left + failedAtEnd)
    } else if !gone.isEmpty {
      outcome = .failed
      reasons = topology.lossSentences(about: gone) + sentences(gone)
    } else if isDeserted || !stopped.isEmpty {
      outcome = .stopped
      reasons =
        sentences(left) + sentences(stopped).prefix(1)
        + [
          "too few workers remain; the run can be exported (\(executableName) export) and resumed "
            + "(\(executableName) resume)"
        ]
    } else {
      let interrupted = ids.filter { isHonest($0) && nodeOutcomes[$0]?.isInterrupted == true }
      outcome = interrupted.isEmpty ? .failed : .interrupted
      reasons = interrupted.isEmpty ? ["too few servers have the final model"] : Array(sentences(interrupted).prefix(1))
    }
    self.nodeOutcomes = nodeOutcomes
    let outcome = outcome
    lost = Set(nodeOutcomes.filter { $0.value.isLost(after: outcome, isHonest: isHonest($0.key)) }.keys)
  }

  /// Whether the nodes that still run can change nothing about this result.
  package func isFinal(in topology: Topology) -> Bool {
    [.diverged, .failed].contains(outcome)
      || !nodeOutcomes.contains { topology.isHonest($0.key) && $0.value.state == .running }
  }

  private static func sentences(about finalModel: FinalModel, isUnmoved: Bool) -> [String] {
    let unmoved =
      "the model never moved: its trained parameters are those of step 0; check that the learning rate is above 0, "
      + "that the loss depends on them, and that the optimizer has them and skips no steps"
    let uncertified =
      "too few servers have signed one final model, since some are down, withhold their signatures, or have other "
      + "models; resume the run with all honest servers, or export the model without a certificate"
    return isUnmoved ? [unmoved] : finalModel == .uncertified ? [uncertified] : []
  }

  /// A sentence for each different reason for which `nodes` have ended.
  private static func sentences(about nodes: [NodeID], _ nodeOutcomes: [NodeID: NodeOutcome]) -> [String] {
    let reasons = nodes.compactMap { nodeOutcomes[$0]?.reason }
    return reasons.indices.filter { reasons.firstIndex(of: reasons[$0]) == $0 }.map { index in
      let same = nodes.filter { nodeOutcomes[$0]?.reason == reasons[index] }
      let reason = reasons[index].sanitized(atMost: NodeOutcome.maxReasonLength)
      return "\(shortList(same.map(\.description))): \(reason)"
    }
  }
}

// MARK: - One site's view

extension RunResult {
  /// How a run ended for a site, which believes its own nodes and sees no others.
  package init(ofSite nodeOutcomes: [NodeID: NodeOutcome], finalModel: FinalModel = .missing, in topology: Topology) {
    let all = nodeOutcomes.values
    let losses = finalModel == .missing ? Self.losses(ofSite: nodeOutcomes, in: topology) : []
    let isUnmoved = finalModel != .missing && all.contains(where: \.isUnmoved)
    let outcome: Outcome =
      if finalModel != .missing {
        isUnmoved ? .failed : finalModel == .complete ? .completed : .uncertified
      } else if all.contains(where: \.isDiverged) {
        .diverged
      } else if all.contains(where: \.isStopped) || all.allSatisfy(\.hasLeft) {
        .stopped
      } else {
        losses.isEmpty && all.contains(where: \.isInterrupted) ? .interrupted : .failed
      }
    self.outcome = outcome
    self.nodeOutcomes = nodeOutcomes
    reasons =
      (outcome == .failed ? losses : []) + Self.sentences(about: nodeOutcomes.keys.sorted(), nodeOutcomes)
      + Self.sentences(about: finalModel, isUnmoved: isUnmoved)
    lost = Set(nodeOutcomes.filter { $0.value.isLost(after: outcome, isHonest: true) }.keys)
  }

  /// A sentence for each role in which the site has lost nodes that the remaining steps need, even if the nodes of all
  /// other sites run. No claim of another site counts, so attackers cannot cause this by lying.
  private static func losses(ofSite nodeOutcomes: [NodeID: NodeOutcome], in topology: Topology) -> [String] {
    topology.lossSentences(about: Array(nodeOutcomes.filter { $0.value.isGone && !$0.value.hasMadeAllSteps }.keys))
  }

  /// Whether a site's result is final. It is not while one of its nodes runs, since the other sites may need that node.
  /// But that node would wait in vain if all of the site's servers have diverged, or the run needs nodes that it has
  /// lost.
  package static func isFinal(ofSite nodeOutcomes: [NodeID: NodeOutcome], in topology: Topology) -> Bool {
    if !losses(ofSite: nodeOutcomes, in: topology).isEmpty { return true }
    let servers = nodeOutcomes.filter { $0.key.role == .server }.values
    let hasDiverged = !servers.isEmpty && servers.allSatisfy(\.isDiverged)
    return hasDiverged || !nodeOutcomes.values.contains { $0.state == .running }
  }
}
