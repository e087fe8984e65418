import ByzRunStore

/// One combination in a figure: the mean of its completed seeds, and each other seed by itself.
struct SweepCurve {
  struct Seed {
    let label: String
    let outcome: String
    let points: [SweepQuantity.Point]

    init(_ run: SweepResults.Run, points: [SweepQuantity.Point]) {
      let lacksResult = run.outcome == Outcome.completed.rawValue && points.last?.y.isFinite != true
      label = run.seed ?? ""
      outcome = lacksResult ? SeedStatistics.noResult : run.outcome
      self.points = points.filter { $0.x.isFinite && $0.y.isFinite }
    }

    var isCompleted: Bool { outcome == Outcome.completed.rawValue }
  }

  /// A value of each axis.
  let labels: [String]
  /// Its position in the legend.
  let index: Int
  let seeds: [Seed]
  /// Only for steps that all completed seeds have, so that the whole curve is a mean of the same runs.
  private let means: [(step: Int, x: Double, y: SeedStatistics)]

  init(labels: [String], index: Int, seeds: [Seed]) {
    self.labels = labels
    self.index = index
    self.seeds = seeds
    let completed = seeds.filter(\.isCompleted)
    let steps = Dictionary(grouping: completed.flatMap(\.points), by: \.step).sorted { $0.key < $1.key }
    means = steps.compactMap { step, points in
      guard points.count == completed.count, let x = SeedStatistics(points.map(\.x)),
        let y = SeedStatistics(points.map(\.y))
      else { return nil }
      return (step, x.mean, y)
    }
  }

  var values: [Double] { seeds.flatMap(\.points).map(\.y) }

  var lines: [Chart.Line] {
    let mean = Chart.Line(
      owner: "mean", tint: .ofLine(index), points: means.map { ($0.x, $0.y.mean) }, pattern: .ofLine(index),
      band: means.filter { $0.y.count > 1 }.map { ($0.x, $0.y.minimum, $0.y.maximum) })
    let others = seeds.filter { !$0.isCompleted }.map { seed in
      Chart.Line(
        owner: seed.label, tint: .ofLine(index), points: seed.points.map { ($0.x, $0.y) }, pattern: .endedEarly)
    }
    return others + [mean]
  }

  /// Says why the line is not the mean of `usualCount` seeds; empty if it is.
  func exceptions(to usualCount: Int) -> [String] {
    let count = seeds.count(where: \.isCompleted)
    let rest = count == 1 ? "the line is 1 seed" : "mean of \(count) seeds"
    let exceptions = SeedStatistics.exceptions(among: seeds.map(\.outcome))
    if count > 0, means.isEmpty { return exceptions + ["no mean, since the seeds recorded different steps"] }
    return exceptions + (count == 0 || count == usualCount ? [] : [rest])
  }

  /// The columns of `rows` after the axes.
  static func columns(hasTime: Bool) -> [String] {
    ["outcome", "seed", "seeds", "step"] + (hasTime ? ["seconds"] : []) + ["mean", "std", "min", "max"]
  }

  /// A row for each point of `lines`, and one without numbers for each seed that has no point.
  func rows(hasTime: Bool) -> [[String]] {
    let ofMean = means.map { step, x, y -> [String] in
      let numbers: [Double?] = (hasTime ? [x] : []) + [y.mean, y.deviation, y.minimum, y.maximum]
      return [Outcome.completed.rawValue, "", "\(y.count)", "\(step)"] + numbers.map { $0?.description ?? "" }
    }
    let ofOthers = seeds.filter { !$0.isCompleted }.flatMap { seed -> [[String]] in
      if seed.points.isEmpty { return [[seed.outcome, seed.label, "1"]] }
      return seed.points.map { step, x, y -> [String] in
        let numbers = hasTime ? [x, y] : [y]
        return [seed.outcome, seed.label, "1", "\(step)"] + numbers.map(\.description)
      }
    }
    let width = Self.columns(hasTime: hasTime).count
    return (ofMean + ofOthers).map { labels + $0 + Array(repeating: "", count: width - $0.count) }
  }
}
