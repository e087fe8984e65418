import ByzAdversary
import ByzAggregation
import ByzCrypto
import ByzModels
import ByzNumerics
import ByzProtocol
import ByzSchema
import ByzText
import Testing

@testable import ByzTopology

@Suite struct RoundTripTests {
  @Test(arguments: [Examples.documented, Examples.smallest, Examples.analytic, Examples.listed])
  func examples(text: String) throws {
    let topology = try Examples.read(text)
    #expect(try Topology(yaml: topology.yaml, file: "elsewhere/x.yaml") == topology)
  }

  @Test(arguments: [
    "{python: ~/a b/python3.11}", "{python: {ada@alpha: python3, 192.0.2.1: /bin/python}, max_megabytes: 3}",
    "{environment: [A, b_1]}", "{files: [a b.txt, tables]}",
  ]) func theSectionLaunchIsKeptAndNotInTheDigest(section: String) throws {
    let plain = try Examples.read(Examples.listed)
    let topology = try Examples.read(Examples.listed, set: ["launch=\(section)"])
    #expect(topology != plain && topology.digest == plain.digest)
    #expect(try Examples.read(topology.yaml) == topology)
  }

  /// These lines in this order; there may be others, of fields that the example does not need.
  @Test func severalNodesHaveOneFault() throws {
    let topology = try Examples.read(
      Examples.documented, set: ["faults={}", "faults={worker-1-3: zero, worker-2: none, server-4: reversed}"],
      faults: ["worker-3=nan"])
    #expect(
      topology.faults.mapValues(\.description) == [.server(4): "reversed", .worker(1): "zero", .worker(3): "nan"])
    // Also where the file names them one by one.
    let changed = try Examples.read(Examples.documented, faults: ["worker-5-6=zero"])
    #expect(
      changed.faults.mapValues(\.description) == [.server(4): "reversed", .worker(5): "zero", .worker(6): "zero"])
  }

  @Test func functionsOfTheUsersAreNamedFromTheRoot() throws {
    let topology = try Examples.read(
      Examples.documented,
      set: ["training.aggregation={python: rules.py:middle}", "faults.worker-6=python:../a.py:mine:tau=2,from=3"])
    #expect(topology.aggregation.description == "python:/topologies/rules.py:middle")
    #expect(topology.faults[.worker(6)]?.description == "python:/a.py:mine:from=3,tau=2")
    #expect(topology.code().map(\.path).sorted() == ["/a.py", "/topologies/rules.py"])
    #expect(try Examples.read(topology.yaml) == topology)
    // A directory may have a colon in its name.
    let other = try Examples.read(
      Examples.documented,
      set: ["training.aggregation=python:12:30/rules.py:middle", "faults.worker-6=python:a:b.py:c:tau=2"])
    #expect(
      other.code().map(\.path) == ["/topologies/12:30/rules.py", "/topologies/a:b.py"]
        && other.faults[.worker(6)]?.parts[0].parameters == ["tau": 2])
    #expect(try Examples.read(other.yaml) == other)
    // Or a plus sign, which joins faults elsewhere.
    for fault in ["[python:a + b/c.py:d]", "[python:a + b/c.py:d, slow:ms=5]"] {
      let joined = try Examples.read(Examples.documented, set: ["faults.worker-6=\(fault)"])
      #expect(joined.code().map(\.path) == ["/topologies/a + b/c.py"])
      #expect(try Examples.read(joined.yaml) == joined)
    }
    // The file's directory may differ between hosts.
    #expect(topology.digestInput.contains("aggregation python:rules.py:middle\n"))
    let module = try Examples.read(Examples.documented, set: ["training.aggregation=python:byzfl:TrMean"])
    #expect(module.aggregation.description == "python:byzfl:TrMean" && module.code() == [])
  }

  @Test func documentedExampleAsResolved() throws {
    let resolved = try Examples.read(Examples.documented, set: ["data.path=my data"]).yaml
    var rest = resolved.split(separator: "\n")[...]
    let expected = """
      name: mnist
      seed: 1
      model: {architecture: mlp}
      data: {dataset: mnist, path: "/topologies/my data", partition: equal}
      training:
        steps: 500
        batch: 32
        learning_rate: {initial: 0.5, decay_steps: 300.0}
        momentum: {coefficient: 0.9, form: dampened, at: worker}
        gradient_clip: 2.0
        weight_decay: 0.0001
        gather_every: 10
        evaluate_every: 50
        aggregation: mda
      protocol: agreed
      security: none
      servers: {count: 5, byzantine: 1}
      workers: {count: 7, byzantine: 2}
      quorum:
        grace_ms: 2592000000
        grace_share: 4.0
        start_grace_ms: 10000
        delta_ms: 500
        retry_ms: 250
        linger_ms: 600000
        retained_steps: 3
      faults:
        server-4: reversed
        worker-5: reversed
        worker-6: little-is-enough
      simulation:
        delay_ms: {from: 0.1, to: 1.0}
        gradient_ms: 1.0
      """
    for line in expected.split(separator: "\n") {
      let index = try #require(rest.firstIndex(of: line), "\(line) is not where it should be in:\n\(resolved)")
      rest = rest[(index + 1)...]
    }
  }

  @Test func analyticModelsAsResolved() throws {
    #expect(
      try Examples.read(Examples.analytic).yaml.hasPrefix(
        """
        format: 6
        name: mnist
        run_id: null
        seed: 1
        model: {analytic: quadratic, dimension: 10, noise: 1.0}
        training:

        """))
    #expect(
      try Examples.read(Examples.analytic, set: ["model.analytic=logistic"]).yaml.contains(
        "\nmodel: {analytic: logistic, dimension: 10, examples: 1000}\ntraining:\n"))
  }

  @Test func drawnTopologies() throws {
    for draw in 0..<300 {
      var drawing = TopologyDrawing(seed: UInt64(draw))
      let topology = drawing.topology()
      let text = topology.yaml
      do {
        let read = try Topology(yaml: text, file: "elsewhere/x.yaml")
        #expect(read == topology, "seed \(draw):\n\(text)")
        #expect(read.digest == topology.digest, "seed \(draw)")
        #expect(read.yaml == text, "seed \(draw)")
      } catch {
        Issue.record("seed \(draw): \(error)\n\(text)")
      }
    }
  }

  @Test(arguments: [
    "plain", "null", "~", "", "yes", "a: b", "#", "-", "- x", "\"", "\\", "a\nb", "\t", "\u{85}\u{2028}\u{7}\u{FEFF}",
    "é 数 🦉", "[x]", "'", "*a", "&a", "!a", "%", "@", "`", "5", "1e5", "a,b", "{", " x ", "a\r\nb",
  ])
  func scalars(text: String) throws {
    let tree = try Tree.parse("[\(text.yamlScalar)]", origin: { .line($0, of: "x") })
    guard case .sequence(let items)? = tree?.content, case .scalar(let read, _)? = items.first?.content else {
      Issue.record("not a list of one text")
      return
    }
    #expect(items.count == 1)
    #expect(Array(read.unicodeScalars) == Array(text.unicodeScalars))
    #expect(items[0].isNull == false)
  }
}

/// Draws valid topologies in which every field sometimes differs from its default.
struct TopologyDrawing {
  var generator: SeededGenerator

  init(seed: UInt64) { generator = SeededGenerator(seed: seed, path: [1]) }

  mutating func integer(_ range: ClosedRange<Int>) -> Int {
    range.lowerBound + generator.index(below: range.upperBound - range.lowerBound + 1)
  }

  mutating func pick<Choice>(_ choices: [Choice]) -> Choice { choices[generator.index(below: choices.count)] }

  mutating func positive() -> Double { pick([1, 0.1, 1e-7, 3e8, 1.0 / 3]) * Double(1 + generator.uniform()) }

  mutating func path() -> String {
    "/" + pick(["data", "a b/c", "x\"y", "ü/数", "null", "a: #b", "tab\there", "{,}", "\u{7}"])
  }

  mutating func topology() -> Topology {
    let mode = pick(ProtocolKind.allCases)
    let quorums = quorums(in: mode)
    let delta = integer(0...900)
    let model = model()
    let security = pick([Security.none, .curve])
    return Topology(
      name: pick(["mnist", "null", "5", "a.b-c_D", "1e5", "true"]), seed: UInt64(integer(0...1 << 62)), model: model,
      training: training(), quorums: quorums,
      settings: ProtocolSettings(
        kind: mode, graceMilliseconds: integer(0...900), startGraceMilliseconds: integer(0...900),
        deltaMilliseconds: delta,
        retryMilliseconds: integer(1...900), lingerMilliseconds: integer(0...900), retainedSteps: integer(2...1000)),
      security: security, nodes: placements(quorums, model, security), faults: faults(quorums),
      schedule: schedule(quorums),
      rule: pick(rules))
  }

  /// The smallest quorums of an asynchronous run; a synchronous one has no choice.
  private mutating func quorums(in mode: ProtocolKind) -> Quorums {
    let serverBound = integer(0...2)
    let workerBound = integer(0...3)
    let moreServers = integer(0...2)
    let moreWorkers = integer(0...2)
    if mode == .synchronous {
      return Quorums(
        servers: (2 * serverBound + 1 + moreServers, serverBound),
        workers: (2 * workerBound + 1 + moreWorkers, workerBound), in: mode)
    }
    return Quorums(
      servers: (3 * serverBound + 2 + moreServers, serverBound),
      workers: (3 * workerBound + 1 + moreWorkers, workerBound),
      serverQuorum: mode == .paper ? 2 * serverBound + 2 : nil, workerQuorum: 2 * workerBound + 1)
  }

  private mutating func model() -> any Workload {
    switch integer(0...3) {
    case 0: AnalyticProblem.quadratic(dimension: integer(1...100_000_000), noise: pick([0, positive()]))
    case 1: AnalyticProblem.logistic(dimension: integer(1...100), examples: integer(12...1_000_000))
    default: NeuralNetwork(pick(Architecture.allCases), on: .mnist, in: path())
    }
  }

  private mutating func training() -> TrainingParameters {
    TrainingParameters(
      steps: integer(1...1_000_000_000), gatherEvery: integer(1...100),
      learningRate: LearningRate(initial: positive(), decaySteps: pick([nil, positive()])),
      momentum: pick([
        .none, Momentum(coefficient: 0.99, form: .dampened),
        Momentum(coefficient: Double(generator.uniform()), form: .classical),
        Momentum(coefficient: 0.5, form: .nesterov, at: .server),
      ]),
      gradientClip: pick([nil, positive()]), weightDecay: pick([0, positive()]), batch: integer(1...1_000_000),
      evaluateEvery: integer(1...1000))
  }

  private mutating func key() -> PublicKey? {
    SecretKey(seed: (0..<32).map { _ in UInt8(integer(0...255)) })?.publicKey
  }

  private mutating func placements(_ quorums: Quorums, _ model: any Workload, _ security: Security) -> [NodeID:
    NodePlacement]
  {
    let hasKeys = security == .curve
    let listsServers = hasKeys || pick([true, false])
    let listsWorkers = hasKeys || pick([true, false])
    let hasData = model is NeuralNetwork
    var placements: [NodeID: NodePlacement] = [:]
    for id in quorums.nodeIDs {
      let isServer = id.role == .server
      let address = "\(pick(["tcp://h-1.example", "tcp://[::1]"])):\(1000 + id.index + (isServer ? 0 : 500))"
      placements[id] =
        (isServer ? listsServers : listsWorkers)
        ? NodePlacement(
          host: pick([nil, "ada@h-1.example"]), address: isServer ? address : pick([nil, address]),
          bind: pick([nil, "tcp://*:7", "ipc:///a b"]),
          publicKey: hasKeys ? key() : nil,
          dataPath: hasData ? pick([nil, path()]) : nil,
          bus: isServer ? pick([nil, "tcp://h-1.example:\(3000 + id.index)"]) : nil)
        : NodePlacement()
    }
    return placements
  }

  /// Rules that every quorum permits.
  private var rules: [any AggregationRule] {
    [
      MinimumDiameterAveraging(), CoordinatewiseMedian(), Average(), CenteredClipping(radius: 0.25, iterations: 3),
      PreAggregatedRule([NearestNeighbourMixing(), Clipping(norm: 2.5)], before: TrimmedMean()),
      PreAggregatedRule([AdaptiveRobustClipping()], before: GeometricMedian(iterations: 7)),
    ]
  }

  private mutating func faults(_ quorums: Quorums) -> [NodeID: FaultSpecification] {
    var faults: [NodeID: FaultSpecification] = [:]
    for id in quorums.nodeIDs where generator.index(below: 3) == 0 {
      faults[id] = pick([
        FaultSpecification(name: "reversed"), .init(name: "random", parameters: ["scale": positive()]),
        .init(name: "crash", parameters: ["step": Double(integer(0...100))]),
        FaultSpecification([
          Specification(name: "random", parameters: ["scale": 1e30, "until": 9]), Specification(name: "silent"),
        ]),
      ])
    }
    return faults
  }

  private mutating func milliseconds() -> Double { pick([0, 1, 0.1, 1e-7, 1.0 / 3, 1e7, Double(integer(0...1000))]) }

  private mutating func span() -> ClosedRange<Double> {
    let one = milliseconds()
    let other = milliseconds()
    return min(one, other)...max(one, other)
  }

  private mutating func schedule(_ quorums: Quorums) -> Schedule {
    let nodes = quorums.nodeIDs
    var schedule = Schedule(delay: span(), bandwidth: pick([nil, 1e-6, 20, 1e6]), gradient: milliseconds())
    schedule.late = pick([nil, Schedule.Late(share: Double(generator.uniform()), upTo: milliseconds())])
    schedule.loss = pick([nil, Schedule.Loss(share: Double(generator.uniform()), again: milliseconds())])
    for node in nodes where generator.index(below: 4) == 0 { schedule.slow[node] = milliseconds() }
    for _ in 0..<integer(0...3) {
      let time = span()
      let cutOff = Set(nodes.dropLast().filter { _ in generator.index(below: 3) == 0 })
      if cutOff.isEmpty { continue }
      schedule.cuts.append(
        Schedule.Cut(
          cutOff, from: time.lowerBound, to: time.upperBound, direction: pick(Schedule.Cut.Direction.allCases),
          isLossy: pick([true, false])))
    }
    for _ in 0..<integer(0...3) {
      schedule.restarts.append(Schedule.Restart(pick(nodes), at: milliseconds(), after: milliseconds()))
    }
    typealias Adversary = Schedule.NetworkAdversary
    schedule.adversary = pick([
      nil,
      Adversary(
        delays: pick(Adversary.DelayedNodes.allCases), hold: milliseconds(),
        silence: pick([nil, .gap(integer(1...100)), .catchUps(integer(1...1_000_000_000))])),
    ])
    return schedule
  }
}
