import ByzPrograms
import ByzAggregation
import ByzModels
import ByzProtocol
import ByzPythonBridge
import ByzRunStore
import ByzText
import ByzTopology
import Foundation

/// The guarantees and costs of a topology, as `byzsgd check` prints them. The report executes no code that the topology
/// names.
package struct TopologyReport {
  let topology: Topology
  private let path: String
  private var servers: Group { topology.quorums.servers }
  private var workers: Group { topology.quorums.workers }

  /// - Parameters:
  ///   - topology: the topology to report on.
  ///   - path: the topology's file, which suggested commands refer to.
  package init(_ topology: Topology, file path: String) {
    self.topology = topology
    self.path = path
  }

  /// The full report, as opposed to `overview`.
  package var text: String {
    // Counting the examples of a Python program would require running it.
    let shares = !topology.model.hasProcess ? shares : nil
    let sized: [String?] = topology.isDescribed ? [costs, needs] : []
    let parts =
      [bounds, agreement, gaps, leaving] + sized + [
        waiting, sites, shares, privacy, code(listing: .max), warnings, digest,
      ]
    return parts.compactMap(\.self).joined(separator: "\n\n")
  }

  /// How many faulty nodes and sites the run tolerates, and the settings that protect it.
  package var protection: String {
    [tolerance, sites, briefTraining, dataDisclosure, topology.isDescribed ? costs : nil].compactMap(\.self).joined(
      separator: "\n\n")
  }

  /// What to do if the topology does not describe its program's model.
  package static func howToDescribe(_ topology: Topology, at path: String) -> String {
    if let model = topology.model as? SwiftModel {
      return "\(executableName) does not contain the model '\(model.name.shown())'; use the executable that does, or "
        + "the topology.yaml in a run directory, which has the model's version and tensors"
    }
    return
      "the topology does not describe the program's model; \(executableName) describe \(path.shellQuoted) runs the "
      + "program and adds the description. Add --sandbox if others have written the program"
  }

  /// The topology's digest, with a note on injected faults, which it does not cover.
  private var digest: String {
    let faulty = shortList(topology.faults.keys.sorted().map(\.description))
    if faulty.isEmpty { return digestAlone }
    return "\(digestAlone)\n  the digest does not cover faults, and these nodes have one: \(faulty)"
      + (topology.training.privacy == nil ? "" : "\n  privacy is not promised for a worker with a fault")
  }

  /// The number of nodes that need a public key, and lack it.
  private var keyless: Int {
    topology.security == .curve ? topology.quorums.nodeIDs.count - topology.publicKeys.count : 0
  }

  private var digestAlone: String {
    guard topology.isDescribed else { return "digest: not known: \(Self.howToDescribe(topology, at: path))" }
    guard keyless == 0 else {
      return
        "digest: not known: \(keyless == 1 ? "a node lacks" : "\(keyless) nodes lack") a public key, which each site "
        + "makes with \(executableName) accept"
    }
    let advice =
      "\n  sites that distrust each other compare the fingerprint of \(executableName) propose, which covers more"
    return """
      digest: \(topology.digestText)
        covers all that nodes must agree on, but not the contents of data files\(sites == nil ? "" : advice)
      """
  }

  /// What the run reveals about the training data, written for a data protection officer; nil for a model without data.
  private var privacy: String? {
    if topology.model is AnalyticProblem { return nil }
    guard let privacy = topology.training.privacy else {
      return """
        privacy: none
          In each step, every server gets each site's update, from which it can recover training examples.
          The model can reveal examples, too; training.privacy limits both.
        """ + (dataDisclosure.map { "\n\($0)" } ?? "")
    }
    let bound = privacy.epsilon.map { String(format: "epsilon %g", $0) }
    let factor = privacy.epsilon.map { String(format: "%.4g", exp($0)) } ?? "e^epsilon"
    return """
      privacy: \(bound ?? "noise \(privacy.noise ?? 0)"), delta \(privacy.delta), for one example at a site
        Whatever all other nodes do, what a site without an injected fault sends in this run
          is differentially private with \(bound ?? "an epsilon that depends on its number of examples"):
          one example more or less makes no outcome more than \(factor) times as likely, except with probability delta.
        That holds for a site that has declared its size: \(executableName) ledger NAME --limit EPSILON --examples \
      COUNT.
          The noise of any other site reveals a round number near its size, which one example can tip.
        This does not hide the time that a site takes, or what its program prints,
          and it protects a person with several examples less.
      """
  }

  /// What others learn of each site's data; nil if nothing.
  private var dataDisclosure: String? {
    let lines = topology.disclosures.map { "  \($0.rawValue): \($0.explanation)" }
    return lines.isEmpty
      ? nil : (["disclose: beside its updates, others learn from each site"] + lines).joined(separator: "\n")
  }

  private func code(listing maxModules: Int) -> String? {
    let compiled = (topology.model as? SwiftModel)?.caveat
    let parts = [compiled, pythonCode(listing: maxModules)].compactMap(\.self)
    return parts.isEmpty ? nil : parts.joined(separator: "\n")
  }

  private func pythonCode(listing maxModules: Int) -> String? {
    let files = topology.code()
    guard !files.isEmpty else { return nil }
    let consent = CodeConsent(beside: path)
    var lines = files.map { "  \($0.path.shown(atMost: 1000)) (\($0.field)): \(consent.state(of: $0))" }
    lines += topology.argumentLines(of: topology.quorums.nodeIDs).map { "  \($0)" }
    lines += moduleLines(of: files.filter { consent.isBeside($0) }, at: path, listing: maxModules)
    return (["code that nodes execute, each its own copy; read it before you start a node:"] + lines).joined(
      separator: "\n")
  }

  private var bounds: String {
    return """
      bounds:
        servers: n_ps = \(servers.count), of which f_ps = \(servers.byzantine) may be Byzantine; a quorum is q_ps = \
      \(servers.quorum)
        workers: n_w = \(workers.count), of which f_w = \(workers.byzantine) may be Byzantine; a quorum is q_w = \
      \(workers.quorum)
        protocol: \(protocolSummary)
        aggregation: \(topology.aggregation)
      \(pulls)
      \(guarantees)
      """
  }

  /// What agreement on inputs guarantees and costs; nil if servers do not vote.
  private var agreement: String? {
    guard topology.agreesOnInputs else { return nil }
    let configuration = topology.protocolConfiguration
    let delta = configuration.agreementDeltaMilliseconds
    let origin =
      delta > topology.settings.deltaMilliseconds ? "more than quorum.delta_ms, for this model" : "quorum.delta_ms"
    return """
      agreement on inputs:
        honest servers hold the same model while their votes take less than half of Delta = \(delta) ms (\(origin)),
          and none of them restarts or falls more than \(topology.settings.retainedSteps) steps behind \
      (quorum.retained_steps)
        attackers can add \(configuration.maxAgreementDelayMilliseconds) ms to each step and gather, besides the \
      grace period
      """
  }

  /// The effect of gaps in the workers' ids; nil if there are none.
  private var gaps: String? {
    guard workers.hasGaps else { return nil }
    return """
      the workers' ids have gaps: \(topology.quorums.names(of: .worker))
        if workers divide a common data set, they use \(workers.count) of its \(workers.indexLimit) shares
      """
  }

  /// What happens if training scripts end early; nil if the workers run no such scripts.
  private var leaving: String? {
    guard topology.simulatedLoop.mayEndEarly else { return nil }
    let spare = topology.quorums.spareWorkers
    return """
      scripts that end early:
        \(spare) of \(workers.count) workers may leave or be silent; if more are missing, the run stalls
        servers stop when \(workers.departuresToStop) have left
      """
  }

  /// The guarantees of a synchronous run; empty for an asynchronous one.
  private var pulls: String {
    guard topology.protocolKind == .synchronous else { return "" }
    let isSafe = servers.count > 3 * servers.byzantine && workers.count > 3 * workers.byzantine
    return """
        gradients are computed at one server's model that passes both filters; after a gather, the median of all
        Delta: \(topology.settings.deltaMilliseconds) ms; \
      \(isSafe ? "medians and aggregates are safe for any delays" : "safety depends on it, see below")

      """
  }

  /// The aggregation rule's guarantees for the lowest and the highest number of momentums.
  private var guarantees: String {
    // Some guarantees depend on the model's dimension.
    if !topology.isDescribed {
      return "the guarantees of \(topology.aggregation) depend on the model's size, which is not known yet"
    }
    let counts = workers.quorum == workers.count ? [workers.count] : [workers.quorum, workers.count]
    let tolerated = counts.map { topology.quorums.tolerance(of: $0) }
    let proven = counts.map(topology.guarantee(of:))
    let numbers = counts.map(String.init).joined(separator: " and for ")
    let byzantine = tolerated.first == tolerated.last ? "\(tolerated[0])" : "\(tolerated[0]) and \(tolerated[1])"
    guard proven.allSatisfy({ $0.lambda != nil }) else {
      return
        "nothing is proven of \(topology.aggregation) for \(numbers) momentums, of which \(byzantine) may be "
        + "Byzantine:\n  \(proven.first { $0.lambda == nil }?.remark ?? "")"
    }
    func values(_ coefficient: (Guarantee) -> Double?) -> String {
      proven.map { coefficient($0).map { short($0) } ?? "none" }.joined(separator: ", ")
    }
    return """
      proven guarantees of \(topology.aggregation) for \(numbers) momentums, of which \(byzantine) may be Byzantine \
      (\(proven[proven.count - 1].remark)):
        lambda = \(values(\.lambda)): the distance of a server's aggregate from the honest momentums' mean is at most \
      this many
          times their diameter (RESAM)
        kappa = \(values(\.kappa)): the square of this distance is at most this many times their variance (Fixing by \
      Mixing)
        \(varianceToNorm)
      These hold for one server's aggregate of one step. They do not prove that the model improves: momentum, clipping \
      and
      the median of several servers' models are not included.
      """
  }

  /// The bound on the variance-to-norm ratio of the honest momentums, whichever of them arrive.
  private var varianceToNorm: String {
    let bound = topology.varianceToNorm
    if bound.isInfinite { return "variance to norm: no bound, since the aggregate is the mean of all momentums" }
    return """
      variance to norm < \(short(bound, .down)): while the standard deviation of all honest momentums, divided by \
      the
          length of their mean, is below this, the angle between the aggregate and that mean is less than 90 degrees,
          whichever momentums arrive (Distributed Momentum)
      """
  }

  /// How long servers wait for slow workers, and what that can cost.
  private var waiting: String? {
    let settings = topology.settings
    var lines: [String] = []
    if !topology.isSynchronous, workers.quorum < workers.count {
      let share = settings.graceShare
      let isLimited = settings.graceMilliseconds < ProtocolSettings.maxGraceMilliseconds
      let limit = isLimited ? ", and at most \(settings.graceMilliseconds) ms more" : ""
      lines = [
        "a server waits for them until the step has taken \(short(1 + share)) times as long as its quorum needed "
          + "(quorum.grace_share: \(short(share)))\(limit)",
        "workers that use up this time, Byzantine or not, slow the run down as much, and more by beginning steps late"
          + (topology.agreesOnInputs ? " or by disputes" : ""),
      ]
    }
    for worker in topology.quorums.workerIDs {
      guard let share = topology.nodes[worker]?.workShare else { continue }
      let full = GradientPlan(topology.training, on: topology.model).full
      lines.append("\(worker) does \(short(100 * full.reduced(to: share).share(of: full))) % of the work")
    }
    return lines.isEmpty ? nil : (["slow workers:"] + lines).joined(separator: "\n  ")
  }

  /// How the training examples are divided among the workers. Nil if the shares are equal or unknown, as on a host
  /// without the data. May start the user's program.
  package var shares: String? {
    let shown = topology.quorums.workerIDs.prefix(Self.maxShares)
    var problem: (any Error)?
    let lines = shown.compactMap { worker -> String? in
      var known: [Int]?
      let run = WorkloadRun(of: worker, in: topology)
      do { known = try topology.model(of: worker).examples(of: worker.index, in: run) } catch {
        problem = problem ?? error
      }
      guard let classes = known else { return nil }
      let total = classes.reduce(0, +)
      if classes.count == 1 { return "  \(worker): \(total) examples" }
      let parts = classes.enumerated().filter { $0.element > 0 }.sorted {
        ($1.element, $0.offset) < ($0.element, $1.offset)
      }
      let named = parts.prefix(4).map { "\(max(1, 100 * $0.element / total)) % of class \($0.offset)" }
      let others = parts.count > named.count ? ", ..." : ""
      return "  \(worker): \(total) examples, \(named.joined(separator: ", "))\(others)"
    }
    // Only an error of the user's program is shown. For other models, the data files may not be on this host.
    if lines.isEmpty { return !topology.model.hasProcess ? nil : problem.map { "training data: \($0)" } }
    let hidden = workers.count - shown.count
    let more = hidden > 0 ? ["  and \(hidden) more workers"] : []
    return (["training data:"] + lines + more).joined(separator: "\n")
  }

  private static let maxShares = 20

  private var costs: String {
    let traffic = TrafficEstimate(topology)
    let dimension = topology.model.dimension
    let steps = topology.training.steps
    let parts = traffic.flows.grouped { $0.name }.map { "  \($0[0].name): \(byteSize(traffic.bytes(of: $0[0].name)))" }
    return """
      a step with d = \(dimension), a vector of \(byteSize(Double(topology.protocolConfiguration.momentumBytes))):
      \(parts.joined(separator: "\n"))
        all \(steps) steps: \(byteSize(traffic.bytes() * Double(steps) + traffic.endBytes))
      \((links(traffic) + quantizing(traffic)).joined(separator: "\n"))
      """
  }

  private func host(of node: NodeID) -> String? { topology.nodes[node]?.resolvedHost ?? topology.nodes[node]?.site }

  private var nodesByHost: [[NodeID]] { topology.quorums.nodeIDs.grouped { host(of: $0) ?? "\($0)" } }

  /// A line that names `int8`, if that saves a host more than a second in a step at 100 Mbit/s.
  private func quantizing(_ traffic: TrafficEstimate) -> [String] {
    guard topology.protocolKind == .agreed, topology.training.precision == .float32 else { return [] }
    let seconds = [traffic, TrafficEstimate(topology.with { $0.training.precision = .int8 })].map { traffic in
      nodesByHost.map { traffic.seconds(of: $0, megabitsPerSecond: 100) }.max() ?? 0
    }
    let saved = seconds[0] - seconds[1]
    return saved > 1 ? ["  training.precision: int8 would save \(short(saved)) s in each step at 100 Mbit/s"] : []
  }

  /// A table of the hosts' links.
  private func links(_ traffic: TrafficEstimate) -> [String] {
    let speeds = [20, 100, 1000]
    let rows = nodesByHost.grouped { $0.map(\.role) }.map { alike in
      let (sent, received) = traffic.link(of: alike[0])
      let names = alike.compactMap { host(of: $0[0]) }
      return [
        names.count < alike.count ? "of a \(alike[0][0].role)" : shortList(names), byteSize(sent), byteSize(received),
      ]
        + speeds.map { "\(short(traffic.seconds(of: alike[0], megabitsPerSecond: $0))) s" }
    }
    return ["a step on each host's link:"]
      + TextTable([["host", "sends", "receives"] + speeds.map { "at \($0) Mbit/s" }] + rows).lines
  }

  /// The memory, disk space and disk writes that nodes need, and whether this host can run all of them.
  private var needs: String {
    let placement = VectorPlacement(topology)
    let all = topology.quorums.nodeIDs
    let server = topology.quorums.serverIDs[0]
    let worker = topology.quorums.workerIDs[0]
    let groups = [
      ("a server", [server], topology.neighbours(of: server)),
      ("a worker", [worker], topology.neighbours(of: worker)), ("all nodes on one host", all, all),
    ]
    var sizes = ["estimated needs on this host, excluding data and activations:"]
    var writes = ["writes to the disk, beside logs and metrics:"]
    for (name, nodes, neighbours) in groups {
      let needs = placement.needs(of: nodes, among: neighbours)
      let footprint = topology.footprint(of: nodes)
      let files = needs.disk > 0 ? "\(byteSize(needs.disk)) of disk for vectors, and " : ""
      sizes.append(
        "  \(name): \(byteSize(needs.memory)) of memory, \(files)\(byteSize(footprint.checkpoints)) of disk for "
          + "checkpoints")
      let total = byteSize(Double(topology.training.steps) * needs.writesPerStep + footprint.checkpointWrites)
      writes.append(
        needs.writesPerStep > 0
          ? "  \(name): about \(byteSize(needs.writesPerStep)) of vectors in each step, and with checkpoints \(total) "
            + "in the whole run"
          : "  \(name): no vectors, and about \(total) of checkpoints in the whole run")
    }
    sizes.append(
      "  hostile peers can add at most \(byteSize(topology.hostileBytes(at: .server))) of vectors to a server")
    let problem = placement.problem(running: all, in: ".").map { ["  warning: if all run on this host, \($0)"] } ?? []
    return (sizes + problem + (placement.areVectorsLarge ? writes : []))
      .joined(separator: "\n")
  }

  private var warnings: String? {
    let draft =
      "this topology cannot run on its hosts until every node has a key; if all hosts are yours, use "
      + "\(executableName) keys, and otherwise \(executableName) propose"
    let warnings =
      [keyless > 0 ? draft : nil, topology.programProblem, topology.equalWorkCaveat].compactMap(\.self)
      + topology.warnings
      + topology.toleranceWarnings
    return warnings.isEmpty ? nil : warnings.map { "warning: \($0)" }.joined(separator: "\n")
  }
}

// MARK: - Overview

extension TopologyReport {
  /// A report that fits on one screen. It omits most fields, so it is not enough to review another organisation's
  /// topology.
  package var overview: String {
    let more = "--all adds every field, guarantee and cost; read it if others wrote this file"
    let parts = [briefTolerance, briefTraining, briefCosts, code(listing: 8), warnings, digest, more]
    return parts.compactMap(\.self).joined(separator: "\n\n")
  }

  private var briefTraining: String {
    let training = topology.training
    let privacy = training.privacy.map { privacy in
      (privacy.epsilon.map { String(format: "epsilon %g", $0) } ?? "noise \(privacy.noise ?? 0)")
        + ", delta \(privacy.delta)"
    }
    let length = topology.knowsSteps || !topology.model.hasOwnRounds ? "\(training.steps) steps" : "the app's rounds"
    let publicExamples = training.publicExamples.map { ", public_examples: \($0.description.sanitized)" }
    return """
      training: \(length)\(topology.isDescribed ? " of \(topology.model.trainedText)" : "")
        aggregation: \(topology.aggregation)\(rounding)
        \(([schedule] + momentum).joined(separator: "\n  "))
        intervals in steps: \(intervals)
        balance: \(topology.balanceText)\(publicExamples ?? "")
        protocol: \(protocolSummary)
        privacy: \(privacy ?? "none; any server can recover training examples")
      """
  }

  /// Empty if the run has no rounded numbers, or its program has not said so yet.
  private var rounding: String {
    let precision = topology.training.precision
    return precision == .float32 ? "" : ", of updates that are rounded to \(precision) in large tensors"
  }

  private var protocolSummary: String {
    if topology.agreesOnInputs { return "agreed; nodes sign their vectors, and servers agree on their inputs" }
    if topology.areVectorsSigned { return "agreed; nodes sign their vectors, but trusted servers do not vote" }
    let risk = servers.byzantine > 0 ? "a server that colludes can do much harm" : "every server is trusted"
    return "\(topology.protocolKind); nothing is signed or voted on, and \(risk)"
  }

  private var intervals: String {
    guard topology.knowsSteps || !topology.model.hasOwnRounds else {
      return "by default a fiftieth of the rounds, at least 1"
    }
    let settings = topology.settings
    let parts = [
      settings.checkpointEvery > 0 ? "checkpoints \(settings.checkpointEvery)" : "no checkpoints",
      "evaluations \(topology.training.evaluateEvery)",
      servers.count > 1 ? "gathers \(topology.training.gatherEvery)" : nil,
      topology.agreesOnInputs ? "comparisons of memories \(settings.memoryCheckEvery)" : nil,
    ]
    return parts.compactMap(\.self).joined(separator: ", ")
  }

  /// Empty while it depends on the program.
  private var momentum: [String] {
    guard topology.leftToProgram.isDisjoint(with: [.momentum, .momentumCoefficient]),
      let momentum = topology.training.momentum
    else { return [] }
    return ["momentum: \(momentum.coefficient), \(momentum.form.rawValue), at the \(momentum.location.rawValue)s"]
  }

  private var schedule: String {
    let training = topology.training
    if topology.leftToProgram.contains(.cooldown) {
      return "cooldown: half of the run" + (workers.byzantine > 0 ? "" : ", unless the program has its own optimizer")
    }
    let gradients = topology.protocolConfiguration.training.cooldownSteps == 0 ? 0 : training.cooldownSteps
    let rate = topology.model.hasOwnOptimizer ? "server learning rate: \(training.learningRate.initial); " : ""
    return "\(rate)cooldown: "
      + (gradients == 0 ? "none" : "the last \(gradients) of \(training.gradientCount) gradients")
  }

  private var briefCosts: String? {
    guard topology.isDescribed else { return nil }
    let traffic = TrafficEstimate(topology)
    let bytes = traffic.bytes()
    let placement = VectorPlacement(topology)
    let all = topology.quorums.nodeIDs
    let needs = placement.needs(of: all, among: all)
    let steps = Double(topology.training.steps)
    var lines = [
      "costs of all nodes together:",
      "  traffic: \(byteSize(bytes)) in a step, \(byteSize(bytes * steps + traffic.endBytes)) in the run",
    ]
    lines += quantizing(traffic)
    lines.append("  estimated memory on this host: \(byteSize(needs.memory)), excluding data and activations")
    if needs.writesPerStep > 0 {
      lines.append(
        "  vectors written to the disk: about \(byteSize(needs.writesPerStep)) in a step, "
          + "\(byteSize(needs.writesPerStep * steps)) in the run")
    }
    if let problem = placement.problem(running: all, in: ".") {
      lines.append("  warning: if all run on this host, \(problem)")
    }
    // More sites would not fit on a screen.
    if topology.namesOtherHosts, topology.sites.count <= 8 { lines += links(traffic) }
    return lines.joined(separator: "\n")
  }
}
