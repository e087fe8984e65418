import ByzNumerics
import ByzProtocol
import ByzReport
import ByzRunStore
import ByzSystem
import ByzText
import ByzTopology
import Foundation

/// Searches for the worst attack on each defence, by a sweep that chooses its next runs from its results.
///
/// 1. Runs without attack show how long a run takes.
/// 2. If the sites' data may differ, each site tries the two strongest attacks with one seed.
/// 3. At the site that did most harm, every attack is screened with one seed, both while all honest momentums arrive
///    and while honest workers are delayed. An attack that is mild in the first case can be the worst in the second.
/// 4. The other sites try the worst two of each defence and case.
/// 5. The worst two of each defence and case are repeated with the other seeds, and then any that is now the worst.
///
/// Simulated runs are deterministic, so a search that is started again makes the same choices and reuses all results.
package final class WorstCaseSearch {
  private typealias Experiment = AttackPlan.Experiment

  private let plan: AttackPlan
  private let jobs: Int
  private let directory: SweepDirectory
  private let display: Display
  private let sweep: Sweep
  private let wantedMetric: WorstCases.Metric?

  private static let repeatedCount = 2

  /// - Parameters:
  ///   - plan: the possible runs.
  ///   - metric: by which attacks are compared; nil for the accuracy, or the loss if there is none.
  ///   - jobs: the number of parallel runs.
  ///   - directory: the sweep's directory. Results in it are reused.
  ///   - executable: the program `byzsgd`.
  ///   - display: shows progress and errors.
  /// - Throws: if `executable` cannot be read.
  package init(
    _ plan: AttackPlan, by metric: WorstCases.Metric?, jobs: Int, directory: SweepDirectory,
    executable: String, display: Display
  ) throws {
    self.plan = plan
    self.jobs = jobs
    self.directory = directory
    self.display = display
    wantedMetric = metric
    sweep = try Sweep(
      [], besides: plan.combinations, of: plan.grid(showing: metric == .loss ? .loss : nil), as: .simulated, jobs: jobs,
      keepsNodes: false, format: .markdown, directory: directory, executable: executable, display: display)
  }

  /// Runs the search, and writes `worst-case.json` and `report.html` to the directory.
  ///
  /// - Returns: nil after an interrupt.
  /// - Throws: if a run without attack fails, or lacks the metric.
  /// - Precondition: runs on the main thread.
  package func run() throws -> WorstCases? {
    guard try sweep.supervising(runStages) else { return nil }
    let cases = results
    try replaceFile(at: "\(directory.path)/worst-case.json", with: JSON.text(of: cases))
    try replaceFile(at: reportPath, with: Data(cases.page.utf8))
    return cases
  }

  /// - Returns: false after an interrupt.
  private func runStages(until interruption: Interruption) throws -> Bool {
    func run(_ stage: String, _ labels: [[String]]) throws -> Bool {
      var known = Set(sweep.rows.map(\.labels))
      let new = labels.filter { known.insert($0).inserted }
      if new.isEmpty { return true }
      if !display.isQuiet { display.show("\(stage):") }
      try sweep.run(adding: new, until: interruption)
      return !interruption.isRaised
    }
    let first = plan.seeds.prefix(1)
    let others = plan.seeds.dropFirst()
    let honest = plan.seeds.flatMap { labels(of: plan.honestExperiments, seeds: [$0]) }
    let timed = max(jobs, plan.defences.count)
    guard try run("without attack, to estimate the time", Array(honest.prefix(timed))) else { return false }
    try checkHonestRuns()
    showEstimate()
    guard try run("each site as the attacker", labels(of: plan.defences.flatMap(siteProbes), seeds: first)) else {
      return false
    }
    let all = plan.defences.flatMap { attacks(on: $0, by: screened($0, isDelayed: false).first?.attackers) }
    guard try run("all attacks", labels(of: all, seeds: first) + honest.dropFirst(timed)) else { return false }
    let moved = leaders.flatMap(atEachSite)
    guard try run("the worst attacks at the other sites", labels(of: moved, seeds: first)) else { return false }
    var worst = leaders
    var repeated: Set<Experiment> = []
    while !worst.isEmpty {
      guard try run("the worst attacks with more seeds", labels(of: worst, seeds: others)) else { return false }
      repeated.formUnion(worst)
      worst = plan.defences.flatMap { defence in
        [false, true].compactMap { ranked(defence, isDelayed: $0, seeds: plan.seeds).first }
      }.filter { !repeated.contains($0) }
    }
    return true
  }

  /// The worst attacks of each defence and case so far.
  private var leaders: [Experiment] {
    plan.defences.flatMap { defence in
      [false, true].flatMap { screened(defence, isDelayed: $0).prefix(Self.repeatedCount) }
    }
  }

  /// `experiment` with each choice of attackers; none if there is no choice.
  private func atEachSite(_ experiment: Experiment) -> [Experiment] {
    let all = plan.experiments.filter {
      ($0.defence, $0.attack, $0.isDelayed) == (experiment.defence, experiment.attack, experiment.isDelayed)
    }
    return all.count > 1 ? all : []
  }

  private func siteProbes(of defence: Defence) -> [Experiment] {
    let groups = attacks(on: defence, by: nil).lazy.filter { !$0.isDelayed }.map(atEachSite).filter { !$0.isEmpty }
    return Array(groups.prefix(Self.repeatedCount).joined())
  }

  /// Each attack once in each case: by `attackers` if it can be, and otherwise by the last nodes.
  private func attacks(on defence: Defence, by attackers: [NodeID]?) -> [Experiment] {
    plan.experiments.filter { $0.defence == defence && $0.attack != nil && $0.attackers == nil }.map { experiment in
      atEachSite(experiment).first { $0.attackers == attackers } ?? experiment
    }
  }

  private var reportPath: String { "\(directory.path)/report.html" }

  private func labels(of experiments: [Experiment], seeds: some Collection<UInt64>) -> [[String]] {
    experiments.flatMap { experiment in seeds.map { plan.labels(of: experiment, seed: $0) } }
  }

  private func checkHonestRuns() throws {
    if let failure = failures.first { throw Failure(description: "a run without attack failed: \(failure)") }
    if wantedMetric == .accuracy, !hasAccuracy, sweep.rows.contains(where: { $0.summary?.outcome == .completed }) {
      throw Failure(description: "--min-accuracy: the model has no accuracy; use --max-loss")
    }
  }

  private func showEstimate() {
    let total = plan.honestExperiments.map(\.defence).reduce(0) { total, defence in
      let attacks = attacks(on: defence, by: nil)
      let screened = [attacks.count { !$0.isDelayed }, attacks.count(where: \.isDelayed)]
      return screened.reduce(total + plan.seeds.count) {
        $0 + $1 + min($1, Self.repeatedCount) * (plan.seeds.count - 1 + plan.placements.count)
      }
    }
    let missing = total - sweep.rows.count - sweep.excluded.count
    guard missing > 0, let seconds = mean(of: sweep.rows.compactMap { $0.summary?.realSeconds }) else { return }
    let time = SweepProgress.text(seconds: seconds * (Double(missing) / Double(jobs)).rounded(.up))
    display.show("\(missing) more runs, \(jobs) at once: about \(time) if they take as long as those without attack")
  }
}

// MARK: - Results

extension WorstCaseSearch {
  private var hasAccuracy: Bool { sweep.rows.contains { $0.summary?.accuracy != nil } }

  private var metric: WorstCases.Metric { wantedMetric ?? (hasAccuracy ? .accuracy : .loss) }

  /// Those of the baseline do not count: without a defence, one site's data can ruin a run.
  private var failures: [String] {
    let names = plan.defences.map(plan.name)
    let grid = plan.grid(showing: nil)
    return sweep.rows.filter { $0.outcome == Outcome.failed.rawValue && names.contains($0.labels[0]) }.map {
      "\(grid.text(of: $0.labels)): \($0.conclusion?.reason ?? "")".sanitized(atMost: 1_000)
    }
  }

  /// Nil if no run with these seeds has a result.
  private func result(of experiment: Experiment, seeds: some Collection<UInt64>) -> WorstCases.Result? {
    let attackedClass = experiment.attack.flatMap { plan.attackedClasses[$0] }
    let runs = seeds.compactMap { seed -> WorstCases.Run? in
      let labels = plan.labels(of: experiment, seed: seed)
      guard let row = sweep.rows.first(where: { $0.labels == labels }), let run = row.run,
        let summary = row.usableSummary
      else { return nil }
      return WorstCases.Run(
        summary, by: metric, attacking: attackedClass, seed: seed, command: plan.command(of: experiment, seed: seed),
        directory: RunDirectory.shown(directory.finished(run).path))
    }
    return WorstCases.Result(
      of: runs, attack: experiment.attack?.name, on: attackedClass, isDelayed: experiment.isDelayed, by: metric,
      attackers: plan.attackerNames(in: experiment))
  }

  /// The attacks that have a result with the first seed, the worst first.
  private func screened(_ defence: Defence, isDelayed: Bool) -> [Experiment] {
    ranked(defence, isDelayed: isDelayed, seeds: plan.seeds.prefix(1))
  }

  /// The attacks that have a result with any of `seeds`, the worst mean first. Those on one class are left out, since
  /// the recall of that class judges them.
  private func ranked(_ defence: Defence, isDelayed: Bool, seeds: some Collection<UInt64>) -> [Experiment] {
    plan.experiments.filter { $0.defence == defence && $0.attack != nil && $0.isDelayed == isDelayed }
      .filter { $0.attack.flatMap { plan.attackedClasses[$0] } == nil }
      .compactMap { experiment in result(of: experiment, seeds: seeds).map { (experiment, metric.harm($0.value)) } }
      .sorted { $0.1 > $1.1 }.map(\.0)
  }

  private var results: WorstCases {
    func results(_ experiments: [Experiment]) -> [WorstCases.Result] {
      experiments.compactMap { result(of: $0, seeds: plan.seeds) }
    }
    let rules = plan.defences.map { defence in
      let delayed = screened(defence, isDelayed: true)
      let worstWithDelays = metric.worst(of: results(delayed))
      let experiment = delayed.first { $0.attack?.name == worstWithDelays?.attack }
      return WorstCases.Rule(
        rule: plan.name(of: defence), delayedWorkers: experiment.map(plan.delayedWorkers) ?? 0,
        withoutAttack: result(of: Experiment(defence: defence), seeds: plan.seeds),
        worst: metric.worst(of: results(screened(defence, isDelayed: false))),
        worstWithDelays: worstWithDelays,
        attacks: results(plan.experiments.filter { $0.defence == defence && $0.attack != nil }))
    }
    let fedavg = result(of: Experiment(defence: plan.baseline), seeds: plan.seeds)
    let missing = fedavg == nil ? [WorstCases.Omission(name: "fedavg", reason: "its runs without attack failed")] : []
    return WorstCases(
      of: plan.topology, by: metric, fedavg: fedavg,
      rules: rules,
      notApplicable: plan.omissions + missing, failures: failures, report: RunDirectory.shown(reportPath))
  }
}
