import ByzAdversary
import ByzFields
import ByzProtocol
import ByzTopology
import Foundation

/// The numbers of training examples that workers report, and what their differences do to a run.
///
/// A worker can report any number. So sizes lead to warnings only, and each warning says whose claim it rests on.
struct SiteSizes {
  private typealias Site = (worker: String, examples: Int)

  private let topology: Topology
  /// At least two, the smallest first.
  private let sites: [Site]

  /// Sizes differ if one is this many times another. An epoch of twice the length suffices for MDA to leave a site out.
  private static let minRatio = 2.0
  /// After so many epochs, a model can have memorized a small site's examples.
  private static let minEpochs = 20.0

  /// Nil unless two workers report a size. An injected attack that uses all examples has none.
  init?(of workers: [RunSummary.Node], in topology: Topology) {
    self.topology = topology
    sites = workers.compactMap { worker -> Site? in
      guard let id = NodeID(worker.id), topology.faults[id]?.usesAllExamples != true,
        let examples = worker.trainingExamples, 1...NumberBounds.maxValue ~= examples
      else { return nil }
      return (worker.id, examples)
    }.sorted { $0.examples < $1.examples }
    if sites.count < 2 { return nil }
  }

  private var smallest: Site { sites[0] }
  private var largest: Site { sites[sites.count - 1] }

  private func isFarLarger(_ examples: Int, than other: Int) -> Bool {
    Double(examples) >= Self.minRatio * Double(other)
  }

  /// Whether the sites of an app train on different numbers of examples in a round, and a setting would change that.
  private var isWorkUnequal: Bool {
    let minWork = max(smallest.examples, topology.training.examplesPerRound ?? 0)
    return topology.isFlowerApp && isFarLarger(largest.examples, than: minWork)
  }

  /// The largest site's share of all examples; nil unless that is most of them. It needs the sizes of all workers.
  private var dominantShare: Double? {
    let share = Double(largest.examples) / sites.reduce(0) { $0 + Double($1.examples) }
    let isAlone = isFarLarger(largest.examples, than: sites[sites.count - 2].examples)
    return sites.count == topology.quorums.workers.count && share > 0.5 && isAlone ? share : nil
  }

  /// How often the run goes through so many examples; nil if that is rarely, or if the program sizes its batches.
  private func manyEpochs(over examples: Int) -> Double? {
    let epochs = Double(topology.training.gradientCount) * Double(topology.training.batch) / Double(examples)
    return epochs < Self.minEpochs || topology.model.loop.drawsOwnBatches ? nil : epochs
  }
}

// MARK: - Messages

extension SiteSizes {
  /// Sentences for the summary, also if the rule has used all workers.
  var warnings: [String] { [unequalWork, dominance].compactMap(\.self) }

  /// How its size can explain that the rule filters `worker` out, with the remedy; nil if it cannot.
  func cause(ofUnderused worker: NodeID) -> String? {
    guard let own = sites.first(where: { $0.worker == "\(worker)" })?.examples else { return nil }
    let usual = sites[(sites.count - 1) / 2].examples
    if isFarLarger(own, than: usual) {
      let facts = "it reports \(own) examples, and the median worker \(usual)"
      if isWorkUnequal { return "\(facts), so its updates are longer: training.examples_per_round evens that out" }
      return "\(facts), so smaller sites can outvote it: it counts for more only if they trust it with more workers"
    }
    guard isFarLarger(largest.examples, than: own) else { return nil }
    let facts = "it reports \(own) examples, and \(largest.worker) \(largest.examples)"
    if isWorkUnequal {
      return isFarLarger(usual, than: own)
        ? "\(facts), so its updates are shorter: training.examples_per_round evens that out" : nil
    }
    guard topology.model.loop.drawsOwnBatches || manyEpochs(over: own) != nil else { return nil }
    return "\(facts), and few examples that are often repeated differ by chance: give it more data, or train less"
  }

  private var unequalWork: String? {
    guard isWorkUnequal else { return nil }
    return "the sites report from \(smallest.examples) to \(largest.examples) (\(largest.worker)) examples, so if "
      + "they train for whole epochs, the model may learn at the pace of the small ones; if these sizes are true, "
      + "write 'examples_per_round: \(largest.examples)' into the section training, and see "
      + "\(Topology.nonIIDDataGuide) for its costs"
  }

  private var dominance: String? {
    guard let share = dominantShare else { return nil }
    let repetition = manyEpochs(over: smallest.examples).map {
      ", while \(smallest.worker) repeats its \(smallest.examples) examples about \(String(format: "%.0f", $0)) times"
    }
    return "\(largest.worker) reports \(percent(share)) of all examples, but counts as one of \(sites.count) workers"
      + "\(repetition ?? ""). The others can check neither that claim nor its updates. If the model is good enough, "
      + "do without more weight for it. Otherwise they must trust it with most of the workers, with which it could "
      + "ruin the model; see \(Topology.nonIIDDataGuide)"
  }
}
