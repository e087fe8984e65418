import ByzRunStore
import ByzMetrics
import ByzModels
import ByzNumerics
import ByzProtocol
import ByzSystem
import ByzTopology
import Foundation

/// What a Flower app has measured in each round, according to the honest workers whose results are in a run directory.
package struct RoundResults: Sendable {
  package struct Curve {
    package enum Kind: CaseIterable {
      /// The mean of the clients' evaluations, weighted by their examples.
      case federated
      /// The median of the workers' results of `evaluate_fn`.
      case central
    }

    package let kind: Kind
    package let metric: String
    /// In order. A worker that has missed a round has no result for it.
    package let points: [(round: Int, value: Double, workers: Int)]
  }

  private struct Result {
    let metrics: [Curve.Kind: [String: Double]]
    let examples: Double
    private let hasOwnData: Bool

    init(_ validation: Validation) {
      var own = validation.ofOwnData?.metrics.filter { !ClassRecall.isName($0.key) } ?? [:]
      own["accuracy"] = validation.accuracy
      own["loss"] = validation.loss
      metrics = [.federated: own, .central: validation.centralMetrics]
      examples = Double(max(1, validation.sample?.weight ?? validation.sample?.examples ?? 1))
      hasOwnData = validation.ofOwnData != nil
    }

    /// Whether the app has evaluated in this way in the round. A loss that was not finite is missing in `metrics`.
    func isEvaluated(_ kind: Curve.Kind) -> Bool { kind == .federated ? hasOwnData : metrics[kind]?.isEmpty == false }
  }

  private let steps: Int
  private var readers: [TailReader]
  private var results: [Downsampled<Result>]
  /// Each worker's `Validation.checksums`.
  private var checksums: [Downsampled<[String: Double]>]

  /// Reads nothing yet. Other runs than those of an app have no such results.
  package init(of topology: Topology, in directory: RunDirectory) {
    steps = topology.training.steps
    let nodes = topology.model.hasOwnRounds ? directory.ownNodes(in: topology) : []
    readers = nodes.filter { $0.role == .worker && topology.isHonest($0) }.map {
      TailReader(
        path: directory.validation(of: $0), beneath: directory.root, atMost: NodeFile.validation.limit(in: topology))
    }
    results = readers.map { _ in Downsampled(unit: topology.training.evaluateEvery) }
    checksums = readers.map { _ in Downsampled<[String: Double]>(unit: topology.training.evaluateEvery) }
  }

  /// These results with what the workers have written since. See `TailReader.read` for `portion`.
  package func updated(portion: Int = .max) -> RoundResults {
    var new = self
    for index in readers.indices {
      var reader = readers[index]
      reader.read(portion: portion) { line in
        guard let found = Validation(line: Data(line), steps: steps) else { return }
        if let measured = found.measured { new.results[index][found.step] = Result(measured) }
        if !found.checksums.isEmpty { new.checksums[index][found.step] = found.checksums }
      }
      new.readers[index] = reader
    }
    return new
  }

  /// For each kind: the accuracy, the loss, and then further metrics.
  package var curves: [Curve] {
    Curve.Kind.allCases.flatMap { kind in
      (["accuracy", "loss"] + furtherMetrics(of: kind)).map { curve(of: $0, kind) }.filter { !$0.points.isEmpty }
    }
  }

  /// The last round in which the workers' accuracies or losses by `evaluate_fn` differ by more than 1 %, which rounding
  /// does not explain. Other metrics may be times.
  var differingEvaluations: Finding? {
    for metric in ["accuracy", "loss"] {
      for (round, values) in results.byStep({ $0.metrics[.central]?[metric] }).reversed() where round > 0 {
        guard let lowest = values.min(), let highest = values.max(), (highest - lowest).isFinite,
          highest - lowest > max(0.01 * abs(highest), 1e-6)
        else { continue }
        return .differingEvaluations(metric: metric, round: round, lowest: lowest, highest: highest)
      }
    }
    return nil
  }

  /// The first and the last loss of each worker that has reported one. Clients do not evaluate the initial model.
  func losses(of kind: Curve.Kind) -> [Losses] {
    results.compactMap { worker -> Losses? in
      let evaluated = worker.sorted.filter { $0.value.isEvaluated(kind) }
      guard let first = evaluated.first(where: { $0.value.metrics[kind]?["loss"] != nil }),
        let initial = first.value.metrics[kind], let last = evaluated.last?.value.metrics[kind]
      else { return nil }
      return Losses(
        initial: initial["loss"], last: last["loss"], isClassifier: initial["accuracy"] != nil,
        beginsTrained: first.step > 0)
    }
  }

  /// The keys for which the workers' copies of the app's server have sent different values. A checksum covers all
  /// earlier rounds, so the last difference has all keys.
  var differingConfigurations: Finding? {
    var firstRound: Int?
    var keys: [String] = []
    for (round, values) in checksums.byStep({ (own: [String: Double]) -> [String: Double]? in own }) {
      let names: Set<String> = Set(values.flatMap { Array($0.keys) })
      let differing: [String] = names.sorted().filter { name in values.contains { $0[name] != values[0][name] } }
      if differing.isEmpty { continue }
      firstRound = firstRound ?? round
      keys = differing
    }
    guard let round = firstRound else { return nil }
    return .differingConfigurations(keys: keys, round: round)
  }

  /// Those that most workers have reported last. A single one could invent any number of names.
  private func furtherMetrics(of kind: Curve.Kind) -> [String] {
    let names = results.compactMap { $0.values.max { $0.key < $1.key }?.value.metrics[kind]?.keys }
    let counts = Dictionary(names.joined().map { ($0, 1) }, uniquingKeysWith: +)
    return counts.filter { 2 * $0.value > names.count && !["accuracy", "loss"].contains($0.key) }.keys.sorted()
  }

  private func curve(of metric: String, _ kind: Curve.Kind) -> Curve {
    let rounds = results.byStep { result in result.metrics[kind]?[metric].map { (value: $0, weight: result.examples) } }
    let points = rounds.map { round, samples in
      let total: Double = samples.map(\.weight).reduce(0, +)
      let mean: Double = samples.map { $0.weight / total * $0.value }.reduce(0, +)
      let value = kind == .central ? median(of: samples.map(\.value)) ?? mean : mean
      return (round: round, value: value, workers: samples.count)
    }
    return Curve(kind: kind, metric: metric, points: points)
  }
}
