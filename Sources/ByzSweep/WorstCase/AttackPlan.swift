import ByzFields
import ByzProtocol
import ByzReport
import ByzSystem
import ByzText
import ByzTopology
import ByzWorkload
import Foundation

/// All runs among which the search for the worst case chooses. Each is the user's topology with some options.
public struct AttackPlan {
  /// The topology, as the user has named it.
  public struct Source {
    let path: String
    let assignments: [String]
    let code: [String]
    let consent: CodeConsent

    /// - Parameters:
    ///   - path: the topology's file.
    ///   - assignments: arguments of `--set`.
    ///   - code: arguments of `--code`.
    ///   - consent: the Python files that may run, also those of the rules to compare.
    public init(path: String, assignments: [String], code: [String], consent: CodeConsent) {
      (self.path, self.assignments, self.code, self.consent) = (path, assignments, code, consent)
    }

    /// The arguments of `--set` for a run without faults, with `rule` or else the topology's.
    func assignments(with rule: String?) -> [String] {
      assignments + ["faults=null"] + (rule.map { ["training.aggregation=\($0)"] } ?? [])
    }

    /// The topology without faults, with `rule` or else its own, and with the Python files that may run.
    public func honestTopology(with rule: String?) throws(TopologyError) -> Topology {
      try topology(overriding: assignments(with: rule), faults: [])
    }

    func topology(overriding assignments: [String], faults: [String]) throws(TopologyError) -> Topology {
      let topology = try Topology(file: path, overriding: assignments, faults: faults)
      return try topology.running(by: consent, for: topology.quorums.nodeIDs, from: path)
    }
  }

  /// The runs that differ only in their seeds.
  struct Setting: Hashable {
    let rule: String
    /// Nil for none.
    var attack: TriedAttack?
    var isDelayed = false

    func labels(seed: UInt64) -> [String] { [rule, attack?.name ?? "none", isDelayed ? "yes" : "no", "\(seed)"] }
  }

  private let source: Source
  /// Described, and without faults.
  let topology: Topology
  /// The rules as the user spells them, or the topology's.
  let rules: [String]
  private let setsRule: Bool
  /// The first one is for screening.
  let seeds: [UInt64]
  /// Nil if there is no case with delays.
  let delay: WorkerDelay?
  /// The settings that are possible, those of each rule in the order of the attacks.
  private(set) var settings: [Setting] = []
  private(set) var combinations: [Grid.Combination] = []
  private(set) var omissions: [WorstCases.Omission] = []

  /// - Parameters:
  ///   - source: the topology.
  ///   - topology: its described form without faults, whose model all runs use.
  ///   - rules: values of `training.aggregation`, each once; empty for the topology's rule.
  ///   - attacks: each once. Those that the topology rejects are noted and left out.
  ///   - limit: how many of the first possible attacks are tried; nil for all.
  ///   - seeds: how many, at least 1, beginning with the topology's.
  ///   - delays: whether to include the case in which attackers delay honest workers.
  /// - Throws: if a run without attack is invalid, or no attack is possible.
  public init(
    _ source: Source, described topology: Topology, rules: [String], attacks: [TriedAttack], limit: Int?,
    seeds: Int, delays: Bool
  ) throws {
    (self.source, self.topology, setsRule) = (source, topology, !rules.isEmpty)
    self.rules = rules.isEmpty ? [topology.aggregation.description] : rules
    self.seeds = (0..<seeds).map { topology.seed + UInt64($0) }
    let obstacle = WorkerDelay.obstacle(in: topology)
    delay = delays && obstacle == nil ? WorkerDelay(in: topology) : nil
    for rule in self.rules { try add(Setting(rule: rule)) }
    for attack in attacks where Set(settings.compactMap(\.attack)).count != limit && canPoison(for: attack) {
      for rule in self.rules { addIfPossible(attack, on: rule) }
    }
    guard settings.contains(where: { $0.attack != nil }) else {
      let reasons = omissions.map { "\n  \($0.name): \($0.reason)" }
      throw Failure(description: "\(source.path): none of the attacks is applicable:\(reasons.joined())")
    }
    if delays, let obstacle { omit("delays", because: obstacle) }
  }

  /// Whether a user's program can poison its examples for `attack`. Only a gradient shows that: a regression has no
  /// classes, and a text no corner for the trigger.
  private mutating func canPoison(for attack: TriedAttack) -> Bool {
    let model = topology.model
    guard !model.sources.isEmpty, let fault = attack.argument(in: topology.quorums, absent: 0),
      let run = try? source.topology(overriding: source.assignments(with: nil), faults: [fault]).described(by: model),
      let (worker, poison) = run.faults.compactMapValues(\.poison).max(by: { $0.key < $1.key })
    else { return true }
    defer { model.release() }
    do {
      _ = try topology.model(of: worker).gradientSource(of: worker.index, in: topology.trial(of: worker))
        .gradient(at: model.initialParameters(seed: topology.seed), step: 0, draw: 0, poison: poison, work: nil)
      return true
    } catch {
      omit(attack.name, because: "\(error)".harmless(atMost: 300))
      return false
    }
  }

  private mutating func addIfPossible(_ attack: TriedAttack, on rule: String) {
    guard attack.argument(in: topology.quorums, absent: 0) != nil else {
      return omit(attack.name, because: "\(attack.role.rawValue)s.byzantine is 0")
    }
    do {
      try add(Setting(rule: rule, attack: attack))
      if delay != nil, attack.worksWithDelays { try add(Setting(rule: rule, attack: attack, isDelayed: true)) }
    } catch {
      // Without the option and the field, which the user has not written, and without a list of alternatives.
      let problem = (error as? TopologyError)?.problems.first ?? "\(error)"
      let reason = problem.replacing(#/^.*?faults\.[a-z0-9-]+: /#, with: "").replacing(#/; faults for .*/#, with: "")
      omit(attack.name, because: reason)
    }
  }

  private mutating func omit(_ name: String, because reason: String) {
    if !omissions.contains(where: { $0.name == name }) { omissions.append(.init(name: name, reason: reason)) }
  }

  private mutating func add(_ setting: Setting) throws {
    let (assignments, faults) = options(of: setting)
    let run = try source.topology(overriding: assignments, faults: faults).described(by: topology.model)
    combinations += seeds.map { seed in
      Grid.Combination(run.with { $0.seed = seed }, labels: setting.labels(seed: seed))
    }
    settings.append(setting)
  }

  private func options(of setting: Setting) -> (assignments: [String], faults: [String]) {
    let delay = setting.isDelayed ? delay : nil
    let fault = setting.attack?.argument(in: topology.quorums, absent: delay?.workers ?? 0)
    return (
      source.assignments(with: setsRule ? setting.rule : nil) + (delay?.assignments ?? []), fault.map { [$0] } ?? []
    )
  }

  /// The shell command that repeats a run.
  func command(of setting: Setting, seed: UInt64) -> String {
    let (assignments, faults) = options(of: setting)
    // `simulate` rejects a file of `--code` that only another rule uses.
    let run = try? combinations.first { $0.labels == setting.labels(seed: seed) }?.topology.get()
    let used = Set((run?.code() ?? []).map(\.name))
    let words =
      ["byzsgd", "simulate", source.path] + (assignments + ["seed=\(seed)"]).flatMap { ["--set", $0] }
      + faults.flatMap { ["--fault", $0] }
      + source.code.filter { used.contains(CodeFile.name(of: $0)) }.flatMap { ["--code", $0] }
    return words.map(\.shellQuoted).joined(separator: " ")
  }

  func grid(showing metric: Grid.Metric?) -> Grid {
    let axes = [
      ("rule", rules), ("attack", ["none"] + TriedAttack.all.map(\.name)), ("delays", ["no", "yes"]),
      (Grid.seedName, seeds.map { "\($0)" }),
    ]
    return Grid(name: topology.name, topology: source.path, labelling: axes, metric: metric)
  }
}
