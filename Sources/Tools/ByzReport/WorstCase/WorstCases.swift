import ByzHistory
import ByzModels
import ByzNumerics
import ByzRunStore
import ByzTopology

/// What attackers can cost a topology under each of some rules and settings: the result of `byzsgd attack`.
package struct WorstCases: Encodable, Sendable {
  /// The result after the last step by which attacks are compared.
  package enum Metric: String, Encodable, Sendable {
    case accuracy, loss

    /// A number that is larger for a worse `value`. Nil stands for a diverged model, which is the worst.
    package func harm(_ value: Double?) -> Double { value.map { self == .accuracy ? -$0 : $0 } ?? .infinity }

    /// How much worse than `value` a result must be, so that the difference is worth a recommendation.
    fileprivate func tolerance(at value: Double) -> Double { self == .accuracy ? 0.005 : 0.05 * abs(value) }

    /// The first of the worst `results`.
    package func worst(of results: [Result]) -> Result? { results.max { harm($0.value) < harm($1.value) } }
  }

  /// A run that completed or diverged.
  package struct Run: Encodable, Sendable {
    package let seed: UInt64
    /// The metric; nil if the model diverged.
    package let value: Double?
    /// The loss, if the metric is the accuracy.
    package var loss: Double?
    /// The lowest recall of any class, and that of `Result.attackedClass`; nil if the model reports none.
    package var lowestRecall, attackedRecall: Double?
    /// The success rate of a targeted attack, from 0 to 1.
    package let attackSuccess: Double?
    /// The shell command that replays the run.
    package let command: String
    /// Its run directory.
    package let directory: String
  }

  /// The runs of one attack on one rule, with one or more seeds.
  package struct Result: Encodable, Sendable {
    /// Nil for the runs without attack.
    package let attack: String?
    /// The attacking workers, with their sites; nil if all workers have alike data.
    package let attackers: String?
    /// Whether attackers also delay honest workers.
    package let delays: Bool
    /// The mean of the metric; nil if any run diverged.
    package let value: Double?
    /// The mean loss, if the metric is the accuracy; nil unless all runs have a finite one.
    package let loss: Double?
    /// The class that an attack on one class aims at; nil for other attacks.
    package let attackedClass: Int?
    /// The means of the runs' recalls, from 0 to 1.
    package let lowestRecall, attackedRecall: Double?
    /// The mean success rate of a targeted attack, from 0 to 1.
    package let attackSuccess: Double?
    /// At least one, the worst first.
    package let runs: [Run]

    /// Nil without `runs`.
    package init?(
      of runs: [Run], attack: String?, on attackedClass: Int? = nil, isDelayed: Bool, by metric: Metric,
      attackers: String? = nil
    ) {
      if runs.isEmpty { return nil }
      self.attack = attack
      self.attackers = attackers
      self.attackedClass = attackedClass
      delays = isDelayed
      lowestRecall = finite(mean(of: runs.compactMap(\.lowestRecall)))
      attackedRecall = finite(mean(of: runs.compactMap(\.attackedRecall)))
      self.runs = runs.sorted { metric.harm($0.value) > metric.harm($1.value) }
      let values = runs.compactMap(\.value)
      value = values.count == runs.count ? finite(mean(of: values)) : nil
      let losses = runs.compactMap(\.loss)
      loss = losses.count == runs.count ? finite(mean(of: losses)) : nil
      attackSuccess = finite(mean(of: runs.compactMap(\.attackSuccess)))
    }

    /// Whether this is better than `other` by more than the tolerance, and also with each seed that both have.
    fileprivate func isClearlyBetter(than other: Result, by metric: Metric) -> Bool {
      guard let value, metric.harm(other.value) > metric.harm(value) + metric.tolerance(at: value) else { return false }
      if other.value == nil { return true }
      return runs.allSatisfy { own in
        other.runs.allSatisfy { $0.seed != own.seed || metric.harm($0.value) > metric.harm(own.value) }
      }
    }
  }

  /// The results of one rule with one choice of settings. One is nil if its runs failed, or were not made.
  package struct Rule: Encodable, Sendable {
    /// The rule, and then any settings that are compared, as in `mda, training.gather_every=2`.
    package let rule: String
    /// How many honest workers `worstWithDelays` delays; 0 if there is none, or if it delays servers' links instead.
    package let delayedWorkers: Int
    package let withoutAttack: Result?
    /// The worst attack by the mean of all seeds, where all honest momentums arrive. Attacks on one class do not count.
    package let worst: Result?
    /// The same where attackers also delay honest workers.
    package let worstWithDelays: Result?
    /// All attacks that were tried, in both cases.
    package let attacks: [Result]

    package init(
      rule: String, delayedWorkers: Int = 0, withoutAttack: Result?, worst: Result?, worstWithDelays: Result?,
      attacks: [Result]
    ) {
      self.rule = rule
      self.delayedWorkers = delayedWorkers
      self.withoutAttack = withoutAttack
      self.worst = worst
      self.worstWithDelays = worstWithDelays
      self.attacks = attacks
    }
  }

  /// An attack, or the case with delays, that the topology does not permit.
  package struct Omission: Encodable, Sendable {
    package let name: String
    package let reason: String

    package init(name: String, reason: String) {
      self.name = name
      self.reason = reason
    }
  }

  /// The topology's name.
  package let name: String
  /// Who attacks, such as "2 of 7 workers and 1 of 5 servers".
  package let attackers: String
  package let metric: Metric
  /// The names of the classes, in the order of their numbers; empty if the program does not name them.
  package let classes: [String]
  /// The weighted average without attack, which shows what the rules cost; nil if its runs failed.
  package let fedavg: Result?
  package let rules: [Rule]
  /// The rule with the best worst case where all honest momentums arrive, and those that are not clearly worse. Empty
  /// if the worst case of every rule diverged, or if a run failed, so that a worst case is unknown.
  package let best: [String]
  /// The only one of `best`; nil on a tie, and if nothing was compared.
  package let recommended: String?
  package let notApplicable: [Omission]
  /// A sentence for each run that has no result.
  package let failures: [String]
  /// The path of the HTML report.
  package let report: String

  package init(
    of topology: Topology, by metric: Metric, fedavg: Result? = nil, rules: [Rule], notApplicable: [Omission],
    failures: [String], report: String
  ) {
    name = topology.name
    classes = topology.classNames
    self.metric = metric
    self.fedavg = fedavg
    self.rules = rules
    self.notApplicable = notApplicable
    self.failures = failures
    self.report = report
    attackers = [(topology.quorums.workers, "workers"), (topology.quorums.servers, "servers")]
      .filter { $0.0.byzantine > 0 }.map { "\($0.byzantine) of \($0.count) \($1)" }.joined(separator: " and ")
    let leader = rules.compactMap(\.worst).min { metric.harm($0.value) < metric.harm($1.value) }
    if let leader, leader.value != nil, failures.isEmpty {
      best = rules.filter { rule in rule.worst.map { !leader.isClearlyBetter(than: $0, by: metric) } ?? true }.map(
        \.rule)
    } else {
      best = []
    }
    recommended = best.count == 1 && rules.count > 1 ? best[0] : nil
  }

  /// A sentence for each worst case or attack on one class that is worse than `limit`, a value of the metric.
  package func violations(of limit: Double) -> [String] {
    rules.flatMap { rule in
      let results =
        [rule.worst, rule.worstWithDelays].compactMap(\.self) + rule.attacks.filter { $0.attackedClass != nil }
      return results.filter { metric.harm($0.value) > metric.harm(limit) }.map {
        "\(rule.rule) under \($0.title): \(metric.rawValue) \(text(of: $0)), but the limit is \(limit)"
      }
    }
  }
}

extension WorstCases.Run {
  package init(
    _ summary: RunSummary, by metric: WorstCases.Metric, attacking label: Int?, seed: UInt64, command: String,
    directory: String
  ) {
    let value = summary.outcome == .completed ? (metric == .accuracy ? summary.accuracy : summary.loss) : nil
    self.init(
      seed: seed, value: finite(value), attackSuccess: finite(summary.metrics?["attack_success"]), command: command,
      directory: directory)
    if value != nil, metric == .accuracy { loss = finite(summary.loss) }
    guard value != nil, let metrics = summary.metrics else { return }
    lowestRecall = finite(ClassRecall.lowest(in: metrics)?.value)
    attackedRecall = finite(label.flatMap { metrics[ClassRecall.name(of: $0)] })
  }
}

private func finite(_ value: Double?) -> Double? { value?.isFinite == true ? value : nil }
