import ByzGrid
import ByzPrograms
import ByzModels
import ByzProtocol
import ByzPythonBridge
import ByzReport
import ByzSchema
import ByzSystem
import ByzText
import ByzTopology
import Foundation

/// All runs among which the search for the worst case chooses. Each is the user's topology with some options.
package struct AttackPlan {
  /// The topology, as the user has named it.
  package struct Source {
    let path: String
    /// Arguments of `--set`.
    package var assignments: [String]
    let code: [String]
    let consent: CodeConsent

    /// - Parameters:
    ///   - path: the topology's file.
    ///   - assignments: arguments of `--set`.
    ///   - code: arguments of `--code`.
    ///   - consent: the Python files that may run, also those of the rules to compare.
    package init(path: String, assignments: [String], code: [String], consent: CodeConsent) {
      self.path = path
      self.assignments = assignments
      self.code = code
      self.consent = consent
    }

    /// The arguments of `--set` for a run without faults.
    func assignments(with defence: Defence) -> [String] { assignments + ["faults=null"] + defence.assignments }

    /// The topology without faults, and with the Python files that may run.
    package func honestTopology(with defence: Defence) throws(TopologyError) -> Topology {
      try topology(overriding: assignments(with: defence), faults: [])
    }

    func topology(overriding assignments: [String], faults: [String]) throws(TopologyError) -> Topology {
      try consent.permit(TopologyFile(path: path).read(overriding: assignments, faults: faults), from: path)
    }
  }

  /// The runs that differ only in their seeds.
  struct Experiment: Hashable {
    let defence: Defence
    /// Nil for none.
    var attack: TriedAttack?
    var isDelayed = false
    /// One of `placements`; nil for the last workers.
    var attackers: [NodeID]?
  }

  private let source: Source
  /// That of the first defence: described, and without faults.
  let topology: Topology
  let defences: [Defence]
  private let attacks: [TriedAttack]
  /// The first one is for screening.
  let seeds: [UInt64]
  /// The groups of workers that attack in place of the last ones; none if all workers have alike data.
  let placements: [[NodeID]]
  /// For the defences that have a case with delays.
  private(set) var delays: [Defence: WorkerDelay] = [:]
  /// The experiments that are possible, those of each defence in the order of the attacks.
  private(set) var experiments: [Experiment] = []
  private(set) var combinations: [Grid.Combination] = []
  /// For each attack on one class, that class.
  private(set) var attackedClasses: [TriedAttack: Int] = [:]
  private(set) var omissions: [WorstCases.Omission] = []

  /// - Parameters:
  ///   - source: the topology.
  ///   - topology: its described form without faults, whose model all runs use.
  ///   - defences: at least one, and each once.
  ///   - attacks: each once. Those that the topology rejects are noted and left out.
  ///   - limit: how many of the first possible attacks are tried; nil for all.
  ///   - seeds: how many, at least 1, beginning with the topology's.
  ///   - includesDelays: whether to include the case in which attackers delay honest workers.
  /// - Throws: if a run without attack or an attack with the user's parameters is invalid, or no attack is possible.
  package init(
    _ source: Source, described topology: Topology, defences: [Defence], attacks: [TriedAttack], limit: Int?,
    seeds: Int, includesDelays: Bool
  ) throws {
    self.source = source
    self.topology = topology
    self.defences = defences
    self.attacks = attacks
    self.seeds = (0..<seeds).map { topology.seed + UInt64($0) }
    placements = Self.placements(in: topology)
    if !defences.contains(baseline) { try add(Experiment(defence: baseline)) }
    var obstacle: String?
    for defence in defences {
      let honest = try add(Experiment(defence: defence))
      guard includesDelays else { continue }
      if let found = WorkerDelay.obstacle(in: honest) {
        obstacle = found
      } else {
        delays[defence] = WorkerDelay(in: honest)
      }
    }
    for attack in attacks where Set(experiments.compactMap(\.attack)).count != limit {
      if let role = attack.missingRole(in: topology.quorums) {
        omit(attack.name, because: "\(role.rawValue)s.byzantine is 0")
      } else if canPoison(for: attack) {
        for defence in defences { try addIfPossible(attack, on: defence) }
      }
    }
    guard experiments.contains(where: { $0.attack != nil }) else {
      let reasons = omissions.map { "\n  \($0.name): \($0.reason)" }
      throw Failure(description: "\(source.path): none of the attacks is applicable:\(reasons.joined())")
    }
    if let obstacle { omit("delays", because: obstacle) }
  }

  /// Groups of f_w workers, of which one begins at each site. Each worker is in one, or among the last workers.
  private static func placements(in topology: Topology) -> [[NodeID]] {
    let all = topology.quorums.workerIDs
    let size = topology.quorums.workers.byzantine
    // What a program loads for each worker is unknown.
    let mayDiffer = topology.model.isUserDefined || topology.model.partition != .equal
    guard size > 0, mayDiffer || all.contains(where: { topology.nodes[$0]?.dataPath != nil }) else { return [] }
    let sites = Dictionary(grouping: all) { topology.nodes[$0]?.resolvedSite ?? "" }.sorted { $0.key < $1.key }
    let ordered = sites.flatMap(\.value)
    let leaders = sites.flatMap { _, workers in stride(from: 0, to: workers.count, by: size).map { workers[$0] } }
    let starts = Set(leaders.compactMap(ordered.firstIndex).map { min($0, all.count - size) })
    return starts.sorted().map { ordered[$0...].prefix(size).sorted() }.filter { $0 != all.suffix(size) }
  }

  /// The workers that attack in `experiment`, by name; nil if that makes no difference.
  func attackerNames(in experiment: Experiment) -> String? {
    guard !placements.isEmpty, experiment.attack?.roles.contains(.worker) == true else { return nil }
    let attackers = experiment.attackers ?? topology.quorums.workerIDs.suffix(topology.quorums.workers.byzantine)
    return attackers.map(topology.label).joined(separator: ", ")
  }

  /// What sites would run if they trusted each other. Its runs without attack show what the defences cost.
  var baseline: Defence {
    let settings = topology.training.examplesPerRound == nil ? [] : ["training.examples_per_round=null"]
    let fedavg = Defence(rule: "fedavg", settings: settings)
    return defences.first { name(of: $0) == name(of: fedavg) } ?? fedavg
  }

  /// The experiments without attack: those of the defences, and then that of the baseline.
  var honestExperiments: [Experiment] {
    (defences + (defences.contains(baseline) ? [] : [baseline])).map { Experiment(defence: $0) }
  }

  /// Whether a user's program can poison its examples for `attack`. Only a gradient shows that: a regression has no
  /// classes, and a text no corner for the trigger.
  private mutating func canPoison(for attack: TriedAttack) -> Bool {
    let model = topology.model
    guard model.hasProcess, let run = try? topology(of: Experiment(defence: defences[0], attack: attack)) else {
      return true
    }
    defer { model.release() }
    do {
      for (worker, poison) in run.faults.compactMapValues(\.poison).sorted(by: { $0.key < $1.key }) {
        _ = try run.model(of: worker).gradientSource(of: worker.index, in: WorkloadRun(preflightOf: worker, in: run))
          .gradient(at: model.initialParameters(seed: topology.seed), step: 0, draw: 0, poison: poison, work: nil)
      }
      return true
    } catch {
      omit(attack.name, because: "\(error)".sanitized(atMost: 300))
      return false
    }
  }

  private mutating func addIfPossible(_ attack: TriedAttack, on defence: Defence) throws {
    do {
      let run = try add(Experiment(defence: defence, attack: attack))
      attackedClasses[attack] = run.faults.values.first?.poison?.attackedClass
      let hasDelays = delays[defence] != nil && attack.worksWithDelays
      if hasDelays { try add(Experiment(defence: defence, attack: attack, isDelayed: true)) }
      // Another site may lack the attacked class.
      for attackers in attack.worksAtAnySite && attackedClasses[attack] == nil ? placements : [] {
        for isDelayed in hasDelays ? [false, true] : [false] {
          try add(Experiment(defence: defence, attack: attack, isDelayed: isDelayed, attackers: attackers))
        }
      }
    } catch {
      // Without the option and the field, which the user has not written.
      let reason = (error as? TopologyError)?.messages.first ?? "\(error)"
      if attack.isCustom { throw Failure(description: "--attacks \(attack.name): \(reason)") }
      omit(attack.name, because: reason)
    }
  }

  private mutating func omit(_ name: String, because reason: String) {
    if !omissions.contains(where: { $0.name == name }) { omissions.append(.init(name: name, reason: reason)) }
  }

  /// - Returns: the experiment's topology with the first seed.
  @discardableResult private mutating func add(_ experiment: Experiment) throws -> Topology {
    let run = try topology(of: experiment)
    combinations += seeds.map { seed in
      Grid.Combination(run.with { $0.seed = seed }, labels: labels(of: experiment, seed: seed))
    }
    experiments.append(experiment)
    return run
  }

  private func topology(of experiment: Experiment) throws -> Topology {
    let (assignments, faults) = options(of: experiment)
    return try source.topology(overriding: assignments, faults: faults).described(by: topology.model)
  }

  private func options(of experiment: Experiment) -> (assignments: [String], faults: [String]) {
    let delay = experiment.isDelayed ? delays[experiment.defence] : nil
    let absent = delayedWorkers(in: experiment)
    let faults = experiment.attack?.arguments(in: topology.quorums, absent: absent, by: experiment.attackers)
    let delaying = absent > 0 ? delay?.assignments(sparing: experiment.attackers ?? []) : delay?.linkAssignments
    return (source.assignments(with: experiment.defence) + (delaying ?? []), faults ?? [])
  }

  /// 0 if the experiment has no delays, or delays the links of servers instead.
  func delayedWorkers(in experiment: Experiment) -> Int {
    guard experiment.isDelayed, let delay = delays[experiment.defence] else { return 0 }
    return experiment.attack?.usesSlowLinks == true && delay.linkAssignments != nil ? 0 : delay.workers
  }

  /// The rule as the user spells it, and then the settings.
  func name(of defence: Defence) -> String {
    ([defence.rule ?? topology.aggregation.description] + defence.settings).joined(separator: ", ")
  }

  /// The run's value on each axis of `grid(showing:)`.
  func labels(of experiment: Experiment, seed: UInt64) -> [String] {
    [name(of: experiment.defence), attackLabel(of: experiment), experiment.isDelayed ? "yes" : "no", "\(seed)"]
  }

  private func attackLabel(of experiment: Experiment) -> String {
    (experiment.attack?.name ?? "none") + (experiment.attackers.map { " by \(nodeRanges($0))" } ?? "")
  }

  /// The shell command that repeats a run.
  func command(of experiment: Experiment, seed: UInt64) -> String {
    let (assignments, faults) = options(of: experiment)
    let labels = labels(of: experiment, seed: seed)
    // `simulate` rejects a file of `--code` that only another rule uses.
    let run = try? combinations.first { $0.labels == labels }?.topology.get()
    let used = Set((run?.code() ?? []).map(\.name))
    var words = [executableName, "simulate", source.path]
    words += (assignments + ["seed=\(seed)"]).flatMap { ["--set", $0] }
    words += faults.flatMap { ["--fault", $0] }
    words += source.code.filter { used.contains(ProgramSource(named: $0).name) }.flatMap { ["--code", $0] }
    return words.map(\.shellQuoted).joined(separator: " ")
  }

  func grid(showing metric: Grid.Metric?) -> Grid {
    let moved = Set(experiments.filter { $0.attackers != nil }.map(attackLabel)).sorted()
    let axes = [
      ("rule", honestExperiments.map { name(of: $0.defence) }), ("attack", ["none"] + attacks.map(\.name) + moved),
      ("delays", ["no", "yes"]),
      (Grid.seedName, seeds.map { "\($0)" }),
    ]
    return Grid(name: topology.name, topology: source.path, labelling: axes, metric: metric)
  }
}
