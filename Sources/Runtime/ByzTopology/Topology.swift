// ByzTopology turns the YAML file that describes a run into a checked value, and back. `TopologyFile` reads the file
// and applies the overrides of the command line. The result is a `Topology`, whose extensions derive what follows from
// it, such as its digest and the failures that it tolerates. The JSON Schema of all fields is generated here, too.
//
// A `Topology` is valid and does no input or output. Its file may come from an attacker, so reading it executes no code
// that it names. `CodeConsent` decides which Python files may run.

import ByzAdversary
import ByzAggregation
import ByzCrypto
import ByzModels
import ByzProtocol
import ByzPythonBridge
import ByzText

/// A validated description of a run.
///
/// All fields are valid, paths are absolute, the protocol's inequalities hold, and every fault is possible for its
/// node. The existence of files is checked when they are opened. Defaults are resolved once, when the file is read. The
/// only exception is a model in Python, whose program must run first and complete the topology (`described(by:)`).
///
/// A topology is a value, and does no input or output: none of its members opens a file or a socket, starts a process
/// or prints. Parsing one only asks for the current directory, to make paths absolute. What acts takes a topology as an
/// argument, and belongs to the type that uses it.
///
/// ```swift
/// let topology = try TopologyFile(path: "topologies/mnist.yaml").read(overriding: ["training.steps=200"])
/// for warning in topology.warnings { print(warning) }
/// ```
package struct Topology: Sendable, Equatable {
  /// The run's name, which begins the name of its directory: ASCII letters, digits, `.`, `_` and `-`.
  package var name: String
  /// Tells this run from others with the same fields and keys, so that their signatures are useless in it.
  package var runID: String?
  /// The seed of all random numbers of the run.
  package var seed: UInt64
  /// How the model is trained.
  package var training: TrainingParameters
  /// The numbers of nodes, of possible Byzantine ones, and of vectors to wait for.
  package var quorums: Quorums
  /// The protocol, timeouts, checkpoints, and how much nodes keep.
  package var settings: ProtocolSettings
  /// The protection of links.
  package var security: Security
  /// Every node of the run, with its host and address if known.
  package var nodes: [NodeID: NodePlacement]
  /// The attacks and failures to inject.
  package var faults: [NodeID: FaultSpecification]
  /// The behaviour of the network and the nodes in simulated runs.
  package var schedule: Schedule
  /// The absolute path of an exported model from which the run starts; nil for the model's own initial parameters.
  package var initialModel: String?
  /// What `launch` takes along to other hosts.
  package var launch = LaunchSettings()
  /// The fields that the file omits, and that the model's program has not supplied yet.
  package var leftToProgram: Set<ProgramDefault> = []
  /// The format of the release that began the run. It decides the meaning of omitted fields, and how the digest and
  /// the terms are spelled (`EarlierReleases`).
  package var format = Topology.formatVersion
  /// What the run could use, and the field `disclose` leaves out.
  var withheld: Set<Disclosure> = []
  private var namedRule: NamedRule
  private var comparableModel: ComparableWorkload

  /// The model and its data.
  package var model: any Workload {
    get { comparableModel.workload }
    set { comparableModel = ComparableWorkload(workload: newValue) }
  }

  /// The aggregation rule for momentums.
  package var rule: any AggregationRule {
    get { namedRule.rule }
    set { namedRule = NamedRule(rule: newValue) }
  }

  /// `rule` as in a topology.
  package var aggregation: AggregationSpecification { rule.specification }

  /// A topology from its parts, without any checks.
  ///
  /// The caller guarantees what reading a file would check: `quorums` violates no condition of the protocol or of
  /// `rule`; `faults` contains only nodes of the run, with faults that are possible for them; `name` is valid; with
  /// `.curve` every node has its own public key; all numbers are within their fields' bounds.
  package init(
    name: String, seed: UInt64, model: any Workload, training: TrainingParameters, quorums: Quorums,
    settings: ProtocolSettings = ProtocolSettings(), security: Security = .none, nodes: [NodeID: NodePlacement] = [:],
    faults: [NodeID: FaultSpecification] = [:], schedule: Schedule = Schedule(), rule: any AggregationRule
  ) {
    self.name = name
    self.seed = seed
    comparableModel = ComparableWorkload(workload: model)
    self.training = training
    self.quorums = quorums
    self.settings = settings
    self.security = security
    self.nodes = Dictionary(uniqueKeysWithValues: quorums.nodeIDs.map { ($0, nodes[$0] ?? NodePlacement()) })
    self.faults = faults
    self.schedule = schedule
    self.namedRule = NamedRule(rule: rule)
  }
}

/// The protection of the links between nodes.
package enum Security: String, Sendable, CaseIterable {
  /// Every node has a key pair. Links are encrypted, and both ends authenticated (CurveZMQ, ZeroMQ RFC 26).
  case curve
  /// None: anyone who can reach a server can impersonate any node.
  case none
}

/// Where a node runs, as far as the topology says, and its public key.
package struct NodePlacement: Hashable, Sendable {
  /// The name of its host for ssh.
  package var host: String?
  /// The address at which other nodes reach it: `tcp://host:port` or `ipc://path`.
  package var address: String?
  /// The address at which it listens, if it is another one.
  package var bind: String?
  /// The proxy through which it connects to servers on other hosts: `http://host:port` or `socks5://host:port`.
  package var proxy: String?
  /// Authenticates the node if links are protected.
  package var publicKey: PublicKey?
  /// The absolute path of its own data directory.
  package var dataPath: String?
  /// Whether it is a server without test data: its field `data` is `noData`.
  package var hasNoData = false
  static let noData = "none"
  /// The address at which a Byzantine server forwards what it receives to accomplices.
  package var bus: String?
  /// The organisation that runs it, if that has another name than the host.
  package var site: String?
  /// The share of a step's work that a worker does, above 0 and at most 1; nil for 1.
  package var workShare: Double?
  /// How its Python program is started, in addition to the model's options.
  package var program = ProgramOptions()

  /// All parts are optional.
  package init(
    host: String? = nil, address: String? = nil, bind: String? = nil, publicKey: PublicKey? = nil,
    dataPath: String? = nil, bus: String? = nil, site: String? = nil, workShare: Double? = nil
  ) {
    self.host = host
    self.address = address
    self.bind = bind
    self.publicKey = publicKey
    self.dataPath = dataPath
    self.bus = bus
    self.site = site
    self.workShare = workShare
  }

  /// `host`, or for a server without one the host in its address.
  package var resolvedHost: String? { host ?? address.flatMap { AddressSyntax.host(in: $0).map(String.init) } }

  /// `site`, or else the host.
  package var resolvedSite: String? { site ?? resolvedHost }

  /// The parts that remain if the node runs on another host with another key.
  package var portable: NodePlacement {
    var placement = NodePlacement(dataPath: dataPath, site: site, workShare: workShare)
    placement.program = program
    placement.hasNoData = hasNoData
    return placement
  }
}

/// The path of a field whose default depends on the model's program, or on the number of steps that it chooses.
package enum ProgramDefault: String, CaseIterable, Sendable {
  case steps = "training.steps", momentum = "training.momentum", cooldown = "training.cooldown_steps"
  case learningRate = "training.learning_rate", evaluateEvery = "training.evaluate_every"
  case gatherEvery = "training.gather_every", checkpointEvery = "checkpoint.every"
  case memoryCheckEvery = "quorum.memory_check_every", graceShare = "quorum.grace_share"
  case momentumCoefficient = "training.momentum.coefficient", precision = "training.precision"

  var path: [String] { rawValue.split(separator: ".").map(String.init) }

  /// Those that follow from the number of steps.
  static let ofLength: [Self] = [
    .evaluateEvery, .gatherEvery, .memoryCheckEvery, .checkpointEvery, .graceShare, .momentumCoefficient,
  ]
}

private struct ComparableWorkload: Sendable, Equatable {
  let workload: any Workload

  static func == (left: Self, right: Self) -> Bool { AnyHashable(left.workload) == AnyHashable(right.workload) }
}

private struct NamedRule: Sendable, Equatable {
  let rule: any AggregationRule

  static func == (left: Self, right: Self) -> Bool { left.rule.specification == right.rule.specification }
}

extension Topology {
  /// The same run after `change`, without any checks.
  package func with(_ change: (inout Topology) -> Void) -> Topology {
    var copy = self
    change(&copy)
    return copy
  }

  /// The same run with other placements of some nodes.
  ///
  /// Give every server an address, and with `.curve` every node a key. Otherwise the written topology cannot be read.
  package func placing(_ placements: [NodeID: NodePlacement], security: Security) -> Topology {
    with {
      $0.nodes.merge(placements) { $1 }
      $0.security = security
    }
  }

  /// The same run for processes on one host, without hosts, addresses and keys.
  package var onOneHost: Topology { with { $0.nodes = nodes.mapValues(\.portable) } }

  package func protected(by keys: [NodeID: PublicKey]) -> Topology {
    with {
      for id in quorums.nodeIDs { $0.nodes[id, default: NodePlacement()].publicKey = keys[id] }
      $0.security = .curve
    }
  }

  /// The same run with `model` and, if that is described, with the defaults that depend on it.
  package func computing(with model: any Workload) -> Topology {
    with {
      $0.model = model
      guard model.isDescribed else { return }
      if leftToProgram.contains(.momentum), model.hasOwnOptimizer {
        $0.training.momentum = nil
        $0.leftToProgram.remove(.momentumCoefficient)
      }
      if leftToProgram.contains(.learningRate), model.hasOwnOptimizer {
        $0.training.learningRate = LearningRate(initial: 1)
        $0.training.isServerRate = hasServerRateField
      }
      if leftToProgram.contains(.cooldown) { $0.training.cooldownSteps = $0.defaultCooldownSteps }
      if leftToProgram.contains(.precision) { $0.training.precision = $0.defaultPrecision }
      // The length of a program's own loop is known only after a dry run.
      let ofLength = ProgramDefault.ofLength + (knowsSteps ? [] : [.steps, .cooldown])
      $0.leftToProgram.formIntersection(model.loop.mayEndEarly ? ofLength : [])
    }
  }

  /// A program with its own optimizer has chosen its schedule, so only attackers are a reason to change that.
  var defaultCooldownSteps: Int {
    let isUseful = !model.hasOwnOptimizer || quorums.workers.byzantine > 0 && hasServerRateField
    return isUseful ? training.gradientCount / 2 : 0
  }

  /// The other protocols promise the numbers of their papers, and plain averages those of Flower, which include arrays
  /// that must not be rounded, such as variances. A model of small tensors has nothing to round.
  private var defaultPrecision: Precision {
    let isLikeFlower = rule.isWeighted || (model.hasOwnRounds && rule.name == Average().name)
    return protocolKind == .agreed && !isLikeFlower && hasLargeTensor ? .int8 : .float32
  }

  var hasLargeTensor: Bool { model.trainedTensors.contains { $0.count >= Precision.minRoundedElements } }

  /// The same run with these addresses.
  package func placing(_ addresses: [NodeID: String]) -> Topology {
    with { for (id, address) in addresses { $0.nodes[id, default: NodePlacement()].address = address } }
  }

  /// The nodes' public keys; empty if links are not protected.
  package var publicKeys: [NodeID: PublicKey] { security == .curve ? nodes.compactMapValues(\.publicKey) : [:] }

  /// The workers' loop in a simulation, where `simulation.leaves` lets any model behave like a script.
  package var simulatedLoop: TrainingLoop { schedule.leaves.isEmpty ? model.loop : .script }

  package var protocolKind: ProtocolKind { settings.kind }

  package var isSynchronous: Bool { protocolKind == .synchronous }

  /// Whether nodes sign their vectors.
  package var areVectorsSigned: Bool { protocolKind.signs(with: quorums.servers) }

  /// Whether servers agree on the inputs of each step and gather, and so can certify their final model.
  package var agreesOnInputs: Bool { protocolKind.votes(with: quorums.servers) }

  /// Why real nodes cannot sign; nil if they can, or need not.
  package var signatureProblem: String? {
    guard areVectorsSigned, security == .none else { return nil }
    return
      "nodes of the agreed protocol need keys to sign: make them with \(executableName) keys (or propose, if others "
      + "take part), and do not set security: none. To train without signatures, set protocol: paper"
  }

  /// Whether `training.steps` is final.
  package var knowsSteps: Bool { !leftToProgram.contains(.steps) }

  /// Takes the number of steps from a dry run of the program. A cooldown cannot be longer than these.
  package mutating func setSteps(_ steps: Int) {
    training.steps = steps
    if leftToProgram.remove(.cooldown) != nil { training.cooldownSteps = defaultCooldownSteps }
    training.cooldownSteps = min(training.cooldownSteps, training.gradientCount)
    leftToProgram.remove(.steps)
    fitDefaultsToLength()
  }

  /// Fits the defaults that the file omits to the length of the run. One without an effect keeps its value.
  mutating func fitDefaultsToLength() {
    let long = (training: TrainingParameters(), settings: ProtocolSettings())
    if leftToProgram.contains(.evaluateEvery) {
      training.evaluateEvery = min(training.fiftieth, long.training.evaluateEvery)
    }
    if leftToProgram.contains(.checkpointEvery) {
      let affordable = training.privacy?.checkpointInterval(steps: training.steps) ?? .max
      // A step of a large built-in model takes hardly longer than a checkpoint.
      let shortest = !model.isUserDefined && model.dimension >= 1_000_000 && savesLargeModelsSeldom ? 4 : 1
      settings.checkpointEvery = min(max(shortest, training.fiftieth), long.settings.checkpointEvery, affordable)
    }
    if leftToProgram.contains(.gatherEvery), quorums.servers.count > 1 {
      let canEquivocate = protocolKind == .paper && quorums.servers.byzantine > 0
      let longest = canEquivocate ? TrainingParameters.protectiveGatherInterval : long.training.gatherEvery
      training.gatherEvery = min(training.fiftieth, longest)
    }
    if leftToProgram.contains(.memoryCheckEvery), agreesOnInputs {
      // A short run would end before a restarted server's memory is repaired, and loses little if it is cleared.
      settings.memoryCheckEvery = training.steps < 500 ? training.fiftieth : long.settings.memoryCheckEvery
    }
    if training.momentum?.form != .dampened || training.momentum?.location != .worker {
      leftToProgram.remove(.momentumCoefficient)
    }
    if leftToProgram.contains(.momentumCoefficient) {
      training.momentum?.coefficient = Momentum.defaultCoefficient(steps: training.steps)
    }
    if leftToProgram.contains(.graceShare) {
      settings.graceShare = ProtocolSettings(kind: keepsServersInStep ? protocolKind : .paper).graceShare
    }
    if knowsSteps { leftToProgram.subtract(ProgramDefault.ofLength) }
  }

  /// Whether the servers begin each step together. Otherwise the time that one is ahead counts towards its quorum's
  /// time, and with a `grace_share` above 1, attackers can make that lead grow from step to step.
  package var keepsServersInStep: Bool { agreesOnInputs || quorums.servers.count == 1 || training.gatherEvery == 1 }

  /// The parameters of the protocol's state machines.
  package var protocolConfiguration: ProtocolConfiguration {
    var training = training
    if model.hasOwnOptimizer, !hasServerRateField { training.cooldownSteps = 0 }
    let work = GradientPlan(training, on: model)
    var configuration = ProtocolConfiguration(
      quorums: quorums, training: work.machineTraining, settings: settings, rule: rule,
      dimension: model.dimension, statistics: model.statistics, tensors: model.trainedTensors, seed: seed,
      loop: model.loop, work: work.full)
    configuration.homeServers = homeServers
    configuration.comparesData = comparesData
    configuration.equalizesWork = equalizesWork
    return configuration
  }

  private var leavingWarnings: [String] {
    let workers = quorums.workers
    guard simulatedLoop.mayEndEarly, workers.quorum <= 2 * workers.byzantine else { return [] }
    return [
      "scripts can leave, so servers wait for 2 f_w + 1 = \(2 * workers.byzantine + 1) of \(workers.count) workers, "
        + "and silent ones can stall the run; \(3 * workers.byzantine + 1) workers prevent that"
    ]
  }

  /// A warning if nodes with keys, as sites have them, do not sign. A proposer must not weaken a run unnoticed.
  private var protocolWarnings: [String] {
    guard security == .curve, quorums.servers.count > 1, !areVectorsSigned else { return [] }
    return [
      "protocol: \(protocolKind) signs nothing: a node can send different vectors to different nodes without being "
        + "exposed, and the model gets no certificate; the default protocol, agreed, prevents that"
    ]
  }

  private var graceWarnings: [String] {
    guard settings.graceShare > 1, !keepsServersInStep, !isSynchronous else { return [] }
    return ["with quorum.grace_share above 1, attackers can make the waits grow; set training.gather_every to 1"]
  }

  private var gatherWarnings: [String] {
    let usual = min(training.fiftieth, TrainingParameters().gatherEvery)
    guard protocolConfiguration.hasFewServers, knowsSteps, training.gatherEvery > usual else { return [] }
    return [
      "with so few servers, attackers that delay links can harm the model between two gathers; set "
        + "training.gather_every to \(usual) or less"
    ]
  }

  /// Missing protection and fields without an effect, a sentence each. The run is permitted nevertheless.
  package var warnings: [String] {
    exposureWarnings + quorums.warnings(under: rule, settings) + leavingWarnings + protocolWarnings + graceWarnings
      + gatherWarnings + ignoredFields + warningsOnBounds()
  }

  /// A warning if anyone on a server's network could impersonate nodes.
  var exposureWarnings: [String] {
    let exposed = nodes.filter { _, placement in
      [placement.address, placement.bind].compactMap(\.self).contains { !AddressSyntax.isLocal($0) }
    }
    guard security == .none, let first = exposed.keys.min() else { return [] }
    return [
      "security: none: LINKS ARE NEITHER AUTHENTICATED NOR ENCRYPTED, and \(first) can be reached from other hosts: "
        + "anyone there can impersonate every node, so the bounds on Byzantine nodes do not hold"
    ]
  }
}
