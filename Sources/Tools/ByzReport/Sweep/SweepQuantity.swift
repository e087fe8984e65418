import ByzGrid
import ByzHistory
import ByzMetrics
import ByzModels
import ByzRunStore
import ByzTopology

/// What one figure of a sweep shows.
struct SweepQuantity {
  typealias Point = (step: Int, x: Double, y: Double)

  let id: String
  /// The title of the y axis.
  let name: String
  /// The title of the x axis; nil for the step.
  var time: String?
  var isLogarithmic = false
  var bounds: ClosedRange<Double>?
  /// The curve of a run. `y` is NaN where an evaluation lacks the quantity.
  let points: (RunHistory) -> [Point]

  static func all(in runs: [RunHistory]) -> [SweepQuantity] {
    let second = runs.contains { $0.summary?.traceDigest != nil } ? "virtual second" : "second"
    let main = [
      Self(id: "accuracy", name: "test accuracy", bounds: 0...1, points: evaluations { $0.accuracy }),
      Self(id: "loss", name: "test loss", isLogarithmic: true, points: evaluations { $0.loss }),
    ]
    let own = Set(runs.flatMap(\.metricNames)).filter { !ClassRecall.isName($0) }.sorted().map { name in
      Self(id: Grid.Metric.metricPrefix + name, name: name, points: evaluations { $0.metrics[name] })
    }
    let others = [
      Self(
        id: "lowest-recall", name: "lowest recall of any class", bounds: 0...1,
        points: evaluations { ClassRecall.lowest(in: $0.metrics)?.value }),
      Self(
        id: "accuracy-by-time", name: "test accuracy", time: "\(second)s", bounds: 0...1,
        points: evaluations(byTime: true) { $0.accuracy }),
      Self(id: "epsilon", name: "highest epsilon of a worker", points: steps { $0.highestSpending }),
      Self(id: "noise", name: "relative spread of momentums", isLogarithmic: true, points: steps { $0.noise(0) }),
      Self(id: "spread", name: "relative spread of models", isLogarithmic: true, points: steps { $0.spread }),
      Self(id: "speed", name: "steps per \(second)", points: steps { $0.speed }),
    ]
    return main + own + others
  }

  private static func evaluations(
    byTime: Bool = false, _ value: @escaping (NodeHistory.Evaluation) -> Double?
  ) -> (RunHistory) -> [Point] {
    { run in
      let values = Dictionary(run.evaluations(value).map { ($0.step, $0.value) }) { first, _ in first }
      return run.evaluations { _ in 0 }.map { ($0.step, byTime ? $0.time : Double($0.step), values[$0.step] ?? .nan) }
    }
  }

  private static func steps(_ curve: @escaping (RunHistory) -> [(x: Double, y: Double)]) -> (RunHistory) -> [Point] {
    { run in curve(run).compactMap { point in Int(exactly: point.x).map { ($0, point.x, point.y) } } }
  }
}
