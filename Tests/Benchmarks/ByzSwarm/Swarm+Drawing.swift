import ByzAdversary
import ByzAggregation
import ByzModels
import ByzNumerics
import ByzProtocol
import ByzText
import ByzTopology

extension Swarm {
  /// The random scenario of `seed`: a small run with faults and a hostile schedule, within the declared bounds.
  ///
  /// - Parameters:
  ///   - seed: determines the scenario, and is the seed of the run.
  ///   - steps: the number of steps; by default 100, or fewer in one of ten scenarios.
  ///   - isAgreed: whether the protocol is `agreed` instead of `paper`.
  ///   - servers: n_ps of an agreed scenario; drawn if nil.
  package static func scenario(seed: UInt64, steps: Int? = nil, isAgreed: Bool = false, servers: Int? = nil) -> Topology
  {
    var draw = Draw(seed: seed)
    draw.kind = isAgreed ? .agreed : .paper
    draw.serverCount = servers
    draw.reliesOnSignatures = isAgreed
    let quorums = draw.quorums()
    var topology = scenario(seed: seed, steps: steps, of: quorums, continuing: draw)
    if isAgreed {
      topology.settings.kind = .agreed
      topology.settings.deltaMilliseconds = draw.pick([2, 10, 50])
    }
    return topology
  }

  static func scenario(seed: UInt64, steps: Int?, of quorums: Quorums, continuing draw: Draw) -> Topology {
    var draw = draw
    let steps = steps ?? draw.steps()
    var training = draw.training(steps: steps)
    var settings = ProtocolSettings(
      graceMilliseconds: draw.pick([0, 0, 2, 10]), startGraceMilliseconds: draw.pick([0, 20]),
      retryMilliseconds: draw.pick([5, 20, 60]),
      retainedSteps: draw.pick([2, 2, 2, 3, 3, 5]))
    var faults = draw.faults(quorums, steps: steps)
    var schedule = draw.schedule(quorums, faults: faults, steps: steps)
    let rules: [any AggregationRule] = [
      GuardedMinimumDiameterAveraging(), MinimumDiameterAveraging(), CoordinatewiseMedian(),
    ]
    let dimension = draw.integer(1...3)
    var slowness = draw.stream(.slowness)
    var sites = draw.stream(.sites)
    training.localSteps = slowness.localSteps()
    schedule.bandwidth = slowness.bandwidth(dimension: dimension)
    if draw.kind == .agreed { schedule.slowLinks = slowness.slowLinks(among: quorums.nodeIDs) }
    draw.addOutages(to: &schedule, &settings, quorums, steps: steps)
    draw.addLeaves(to: &schedule, quorums, faults: faults, steps: steps)
    sites.addSpeeds(to: &schedule, &training, &settings, quorums)
    sites.addMembers(to: &schedule, quorums)
    draw.addReboots(to: &schedule, &settings, &faults, quorums, steps: steps)
    if draw.reliesOnSignatures { draw.setEquivocations(&faults, &schedule, steps: steps) }
    var topology = Topology(
      name: "scenario-\(seed)", seed: seed, model: AnalyticProblem.quadratic(dimension: dimension, noise: 1),
      training: training, quorums: quorums, settings: settings, faults: faults,
      schedule: schedule, rule: draw.pick(rules))
    var stories = draw.stream(.stories)
    stories.tellStory(in: &topology)
    return topology
  }
}

struct Draw {
  private let seed: UInt64
  private var generator: SeededGenerator
  /// Whether quorums need every honest node. Faulty nodes are then honest to some nodes only, and may fall silent
  /// together. This tests how servers catch up.
  let isTight: Bool
  var kind = ProtocolKind.paper
  /// n_ps; nil to draw it.
  var serverCount: Int?
  /// Whether faults attack signatures.
  var reliesOnSignatures = false
  /// The share of the run after which colluding nodes attack.
  private let attackStart: Double

  init(seed: UInt64, isSynchronous: Bool = false) {
    var generator = SeededGenerator(seed: seed, path: [RandomPurpose.scenario] + (isSynchronous ? [1] : []))
    let first = generator.uniform()
    let second = generator.uniform()
    isTight = !isSynchronous && first < 0.3
    attackStart = Double(second)
    self.seed = seed
    self.generator = generator
  }

  mutating func integer(_ range: ClosedRange<Int>) -> Int {
    range.lowerBound + generator.index(below: range.count)
  }

  mutating func happens(_ share: Float) -> Bool { generator.uniform() < share }

  mutating func pick<Element>(_ elements: [Element]) -> Element { elements[generator.index(below: elements.count)] }

  /// `maxValue` divided by a random power of two, at least 1.
  mutating func milliseconds(upTo maxValue: Int) -> Double {
    var value = maxValue
    while value > 1 && happens(0.6) { value /= 2 }
    return Double(max(value, 1))
  }

  mutating func shuffled(_ nodes: [NodeID]) -> [NodeID] { generator.permutation(of: nodes.count).map { nodes[$0] } }

  mutating func some(of nodes: [NodeID]) -> [NodeID] {
    Array(shuffled(nodes).prefix(integer(1...max(1, nodes.count / 2))))
  }
}

// MARK: - Independent parts

extension Draw {
  /// A part of a scenario that has its own generator, so that the rest of a seed's scenario does not depend on it.
  enum Stream: UInt64 {
    case slowness = 2
    case outages, equivocations, leaves, sites, reboots, stories, endings, agreement, length, servers, homes
    case optimizer, failures, awaiting, disks
  }

  /// Starts the draws of `stream`.
  func stream(_ stream: Stream) -> Draw {
    var draw = self
    draw.generator = SeededGenerator(seed: seed, path: [RandomPurpose.scenario, stream.rawValue])
    return draw
  }

  /// The gradients of a step: one in four of five scenarios.
  mutating func localSteps() -> Int { pick([1, 1, 1, 1, 1, 1, 1, 1, 2, 5]) }

  /// In one of four scenarios a vector takes 0.5 to 16 ms.
  mutating func bandwidth(dimension: Int) -> Double? {
    guard integer(0...3) == 0 else { return nil }
    let milliseconds = 0.5 * Double(1 << integer(0...5))
    return Double(32 * dimension) / (milliseconds * 1000)
  }

  /// In one of five scenarios, some links are slow in one direction.
  mutating func slowLinks(among nodes: [NodeID]) -> [Schedule.SlowLinks] {
    guard happens(0.2) else { return [] }
    return [Schedule.SlowLinks(from: some(of: nodes), to: some(of: nodes), delay: milliseconds(upTo: 400))].filter {
      !$0.isEmpty
    }
  }

  /// In one of four scenarios all nodes stop once or twice, and half of the nodes that crash alone keep their disk.
  func addOutages(to schedule: inout Schedule, _ settings: inout ProtocolSettings, _ quorums: Quorums, steps: Int) {
    var draw = stream(.outages)
    // With fewer servers, a faulty one can mislead servers that resume.
    guard draw.happens(0.25), quorums.hasServerMajority else { return }
    settings.checkpointEvery = draw.pick([1, 3, 10, 30])
    let duration = schedule.duration(of: steps)
    schedule.outages = (0..<draw.integer(1...2)).map { _ in
      Schedule.Outage(at: draw.time(within: duration), after: draw.milliseconds(upTo: 200))
    }
    schedule.restarts = schedule.restarts.map {
      Schedule.Restart($0.node, at: $0.at, after: $0.after, hasDisk: draw.happens(0.5))
    }
  }

  /// In two of five scenarios, up to three times any number of nodes crash at once or one after the other, and keep
  /// their disks. Most faulty nodes then also attack the recovery.
  func addReboots(
    to schedule: inout Schedule, _ settings: inout ProtocolSettings, _ faults: inout [NodeID: FaultSpecification],
    _ quorums: Quorums, steps: Int
  ) {
    var draw = stream(.reboots)
    guard draw.happens(0.4), quorums.hasServerMajority else { return }
    if schedule.outages.isEmpty { settings.checkpointEvery = draw.pick([1, 3, 10, 30]) }
    let duration = schedule.duration(of: steps)
    for _ in 0..<draw.integer(1...3) {
      let first = draw.time(within: 2 * duration)
      let share = draw.pick([0.3, 0.6, 1] as [Float])
      let spread = draw.pick([0, 0, duration / 4])
      let after = draw.milliseconds(upTo: 400)
      for node in quorums.nodeIDs where draw.happens(share) {
        let at = first + (spread > 0 ? draw.time(within: spread) : 0)
        schedule.restarts.append(Schedule.Restart(node, at: at, after: after * draw.pick([1, 1, 2]), hasDisk: true))
      }
    }
    for node in faults.keys.sorted() {
      let names = ["complain"] + (reliesOnSignatures ? ["replay"] : []) + (node.role == .server ? ["rollback"] : [])
      let parts = names.filter { _ in draw.happens(0.5) }.map { Specification(name: $0) }
      faults[node] = faults[node].map { FaultSpecification(parts + $0.parts) }
    }
  }

  /// In one of five scenarios workers have training loops of their own. Mostly no more leave than the run can spare.
  func addLeaves(to schedule: inout Schedule, _ quorums: Quorums, faults: [NodeID: FaultSpecification], steps: Int) {
    var draw = stream(.leaves)
    guard draw.happens(0.2), quorums.workers.quorum > 2 * quorums.workers.byzantine else { return }
    var spare = draw.happens(0.3) ? .max : quorums.spareWorkers - faults.keys.count { $0.role == .worker }
    // Scripts that stop early by the global model leave together.
    let common = draw.happens(0.5) ? draw.integer(0...steps - 1) : nil
    for worker in quorums.workerIDs {
      let leaves = (faults[worker] != nil || spare > 0) && draw.happens(0.6)
      if leaves, faults[worker] == nil { spare -= 1 }
      schedule.leaves[worker] = leaves ? common ?? draw.integer(0...steps - 1) : steps
    }
  }

  /// In one of three scenarios some workers need their own time for a gradient.
  fileprivate mutating func addSpeeds(
    to schedule: inout Schedule, _ training: inout TrainingParameters, _ settings: inout ProtocolSettings,
    _ quorums: Quorums
  ) {
    guard happens(0.33) else { return }
    settings.graceShare = pick([0, 0.25, 4, 1])
    training.batch = pick([1, 8, 32])
    for worker in some(of: quorums.workerIDs) {
      schedule.workerGradients[worker] = pick([0, 1.3, 3, 10]) * max(1, schedule.gradient)
    }
  }

  /// Half of the runs that stop continue with new workers and servers. At least 3 f_ps + 1 servers remain.
  fileprivate mutating func addMembers(to schedule: inout Schedule, _ quorums: Quorums) {
    guard let first = schedule.outages.first, happens(0.5) else { return }
    let spare = quorums.servers.count - quorums.minRemainingServers
    let joining = Set(some(of: quorums.serverIDs).prefix(spare) + some(of: quorums.workerIDs))
    schedule.outages = [Schedule.Outage(at: first.at, after: first.after, isOrderly: true, joining: joining)]
  }

  /// In one of three scenarios messages are only delayed, and all faulty nodes equivocate or hide that of others.
  fileprivate func setEquivocations(
    _ faults: inout [NodeID: FaultSpecification], _ schedule: inout Schedule, steps: Int
  ) {
    var draw = stream(.equivocations)
    guard draw.happens(0.33) else { return }
    schedule = Schedule(delay: schedule.delay, gradient: schedule.gradient, late: schedule.late, slow: schedule.slow)
    for node in faults.keys.sorted() { faults[node] = draw.equivocation(of: node, steps: steps) }
  }
}

extension Schedule {
  /// Approximate, in milliseconds.
  fileprivate func duration(of steps: Int) -> Double { Double(steps) * (2 * delay.upperBound + gradient) }
}

// MARK: - Nodes

extension Draw {
  mutating func steps() -> Int { happens(0.1) ? integer(1...20) : 100 }

  mutating func training(steps: Int) -> TrainingParameters {
    TrainingParameters(
      steps: steps, gatherEvery: gatherEvery(), learningRate: LearningRate(initial: 0.2),
      momentum: happens(0.5) ? Momentum(coefficient: 0.9, form: .dampened) : nil, batch: 1, evaluateEvery: steps)
  }

  private mutating func gatherEvery() -> Int {
    integer(1...(isTight ? pick(reliesOnSignatures ? [1, 3, 3, 10] : [1, 1, 1, 3]) : pick([1, 3, 10, 50])))
  }

  /// n_ps up to 14 and n_w up to 20, mostly small, with any valid quorums.
  mutating func quorums() -> Quorums {
    if happens(0.03), !reliesOnSignatures {
      let byzantineWorkers = integer(0...2)
      let workers = 3 * byzantineWorkers + integer(1...3)
      // If a trusted server waited for all workers, a silent one would stall the run.
      return Quorums(servers: (1, 0), workers: (workers, byzantineWorkers), workerQuorum: workers - byzantineWorkers)
    }
    let maxByzantine = reliesOnSignatures ? Quorums.maxByzantineForAgreement : 4
    let byzantineServers = isTight ? 2 : pick([0, 1, 1, 1, 1, 1, 1, 2, 2, integer(0...maxByzantine)])
    let byzantineWorkers =
      isTight ? pick(reliesOnSignatures ? [0, 1, 1, 1] : [0, 0, 0, 1]) : pick([0, 1, 1, 1, 2, 2, integer(0...6)])
    let votes = kind == .agreed && (byzantineServers > 0 || serverCount != nil)
    let servers =
      votes
      ? servers(tolerating: isTight ? integer(1...2) : byzantineServers)
      : (isTight ? 4 * byzantineServers + 1 : count(from: 3 * byzantineServers + 2, to: 14), byzantineServers)
    let workers = count(from: 3 * byzantineWorkers + 1, to: 20)
    return Quorums(
      servers: servers, workers: (workers, byzantineWorkers),
      serverQuorum: votes ? nil : quorum(2 * byzantineServers + 2, servers.0 - byzantineServers),
      workerQuorum: quorum(2 * byzantineWorkers + 1, workers - byzantineWorkers))
  }

  /// n_ps and f_ps: any size that does not have the known stall, but mostly a small one.
  func servers(tolerating byzantine: Int) -> (count: Int, byzantine: Int) {
    if let serverCount { return (serverCount, min((serverCount - 1) / 3, Quorums.maxByzantineForAgreement)) }
    var draw = stream(.servers)
    let fewest = kind == .agreed ? kind.minServers(tolerating: byzantine) : 4 * byzantine + 1
    // The two smallest sizes are equally common.
    return (draw.happens(0.4) ? fewest : draw.count(from: fewest + 1, to: 14), byzantine)
  }

  mutating func count(from low: Int, to high: Int) -> Int {
    var count = low
    while count < high && happens(0.4) { count += 1 }
    return count
  }

  private mutating func quorum(_ low: Int, _ high: Int) -> Int {
    isTight || happens(0.5) ? high : integer(low...high)
  }

  mutating func faults(_ quorums: Quorums, steps: Int) -> [NodeID: FaultSpecification] {
    var faults: [NodeID: FaultSpecification] = [:]
    for (nodes, group) in [(quorums.serverIDs, quorums.servers), (quorums.workerIDs, quorums.workers)] {
      let number = isTight || happens(0.7) ? group.byzantine : integer(0...group.byzantine)
      for index in generator.permutation(of: nodes.count).prefix(number) {
        faults[nodes[index]] = fault(of: nodes[index], steps: steps)
      }
    }
    return faults
  }

  fileprivate mutating func equivocation(of node: NodeID, steps: Int) -> FaultSpecification {
    pick([
      FaultSpecification(
        name: "equivocation", parameters: ["share": pick([0.1, 0.3, 1]), "scale": pick([0.01, 10])]),
      FaultSpecification(name: "split"),
      FaultSpecification(name: "false-accusation", parameters: ["times": pick([1, 5])]),
      FaultSpecification(name: "equivocation", parameters: ["ahead": pick([10, 40, 70])]),
      FaultSpecification(name: "forged-signatures"),
      FaultSpecification(name: "buried-equivocation", parameters: ["step": Double(integer(0...steps))]),
      FaultSpecification(name: node.role == .server ? "false-checkpoint" : "split"),
    ])
  }

  private mutating func fault(of node: NodeID, steps: Int) -> FaultSpecification {
    if reliesOnSignatures, happens(isTight ? 0.2 : 0.4) { return equivocation(of: node, steps: steps) }
    return switch integer(0...9) {
    case _ where isTight:
      FaultSpecification(name: "partial", parameters: ["share": 0.5, "step": (attackStart * Double(steps)).rounded()])
    case 0: FaultSpecification(name: "reversed")
    case 1: FaultSpecification(name: "random", parameters: ["scale": pick([0.01, 1, 1000])])
    case 2, 3: FaultSpecification(name: "crash", parameters: ["step": Double(integer(0...steps))])
    case 4: FaultSpecification(name: "partial", parameters: ["share": 0.5, "step": Double(integer(0...steps))])
    case 5 where node.role == .worker: FaultSpecification(name: "little-is-enough")
    default: FaultSpecification(name: "arbitrary", parameters: ["share": pick([0, 0.1, 0.5, 1])])
    }
  }
}

// MARK: - The schedule

extension Draw {
  mutating func schedule(_ quorums: Quorums, faults: [NodeID: FaultSpecification], steps: Int) -> Schedule {
    let nodes = quorums.nodeIDs
    var schedule = Schedule(delay: 0.1...milliseconds(upTo: 8), gradient: pick([0.1, 1, 5]))
    if happens(0.3) { schedule.late = Schedule.Late(share: pick([0.02, 0.2]), upTo: milliseconds(upTo: 100)) }
    if happens(0.2) { schedule.loss = Schedule.Loss(share: pick([0.02, 0.2]), again: milliseconds(upTo: 20)) }
    if happens(0.3) { for node in some(of: nodes) { schedule.slow[node] = milliseconds(upTo: 30) } }
    let duration = schedule.duration(of: steps)
    if happens(0.6) { schedule.cuts = (0..<integer(1...6)).map { _ in cut(quorums, nodes, within: duration) } }
    if isTight { schedule.cuts += ambush(quorums, at: attackStart * duration) }
    if happens(0.4) {
      schedule.restarts = (0..<integer(1...4)).map { _ in
        Schedule.Restart(pick(nodes), at: time(within: duration), after: milliseconds(upTo: 100))
      }
    }
    if happens(0.4) {
      let silence: Schedule.NetworkAdversary.Silence = pick([.gap(integer(1...6)), .catchUps(integer(1...4))])
      schedule.adversary = Schedule.NetworkAdversary(
        delays: pick([.behind, .behind, .ahead, .none]), hold: milliseconds(upTo: 200),
        silence: happens(0.5) ? silence : nil)
    }
    return schedule
  }

  /// Cuts off some nodes, often as many as a quorum can miss.
  private mutating func cut(_ quorums: Quorums, _ nodes: [NodeID], within duration: Double) -> Schedule.Cut {
    let from = time(within: duration)
    let length = time(within: pick([duration / 20, duration / 5, duration]))
    var cutOff = some(of: nodes)
    if happens(0.6) {
      let role = pick(Role.allCases)
      let group = role == .server ? quorums.servers : quorums.workers
      let members = role == .server ? quorums.serverIDs : quorums.workerIDs
      let number = max(1, group.count - group.quorum)
      cutOff = generator.permutation(of: members.count).prefix(number).map { members[$0] }
    }
    return Schedule.Cut(
      Set(cutOff), from: from, to: from + length, direction: pick(Schedule.Cut.Direction.allCases),
      isLossy: happens(0.3))
  }

  /// Cuts off a server while colluding nodes attack at `time`, and then the workers for a while.
  private mutating func ambush(_ quorums: Quorums, at time: Double) -> [Schedule.Cut] {
    let back = 1.5 * time + 50
    return [
      Schedule.Cut(
        [pick(quorums.serverIDs)], from: (time * Double(generator.uniform())).rounded(), to: back.rounded(),
        isLossy: true),
      Schedule.Cut(Set(quorums.workerIDs), from: (back - 50).rounded(), to: (back + 200).rounded()),
    ]
  }

  mutating func time(within duration: Double) -> Double { Double(integer(0...max(1, Int(duration)))) }
}
