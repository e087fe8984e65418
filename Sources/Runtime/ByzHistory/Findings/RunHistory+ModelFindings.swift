import ByzRunStore
import ByzMetrics
import ByzNumerics
import ByzProtocol
import ByzTopology

/// The losses of one node's first and last evaluation; nil if an evaluation gave no finite one.
struct Losses {
  let initial: Double?
  let last: Double?
  let isClassifier: Bool
  /// Whether the first evaluation was of a model that the run had already trained.
  var beginsTrained = false

  /// A classifier that is nearly always right can double its loss by a few examples, and a trained model by noise,
  /// hence the minimum of 0.1. Other losses have no known scale.
  var hasRisen: Bool {
    guard let initial, let last else { return false }
    return last - initial > max(abs(initial) / 4, isClassifier || beginsTrained ? 0.1 : 0)
  }

  var lacksLast: Bool { initial != nil && last == nil }
}

extension RunHistory {
  /// The findings about the model. More than half of the nodes that measure must share each, so Byzantine ones can
  /// neither cause it nor prevent it. The exception is a difference between workers, which any of them can cause.
  ///
  /// - Parameter servers: the summaries of the honest servers.
  func modelFindings(servers: [NodeSummary]) -> [Finding] {
    let tests = servers.map {
      // A server that has evaluated no trained model has seen no change.
      let last = $0.evaluatedStep == nil ? $0.initialLoss : $0.loss
      return Losses(initial: $0.initialLoss, last: last, isClassifier: $0.accuracy != nil)
    }
    // With local layers, the servers have no complete model.
    let evaluated = topology.hasLocalLayers ? finding(in: validations, of: .validation) : finding(in: tests, of: .test)
    // Otherwise the workers may have evaluated different models.
    let hasOneModel = topology.agreesOnInputs || topology.quorums.servers.count == 1
    let differing = hasOneModel ? rounds.differingEvaluations : nil
    let found: [Finding?] = [
      evaluated ?? findingInRounds, explodedTrainingLoss, identicalUpdates(at: servers), differing,
      rounds.differingConfigurations,
    ]
    return found.compactMap(\.self) + suppressedTensors(at: servers)
  }

  /// Injected attackers are left out, since they copy each other and honest workers.
  private func identicalUpdates(at servers: [NodeSummary]) -> Finding? {
    let named = servers.map { Set($0.identical ?? []) }
    let workers = topology.quorums.workerIDs.filter { worker in
      topology.isHonest(worker) && 2 * named.count { $0.contains("\(worker)") } > servers.count
    }
    return workers.count > 1 ? .identicalUpdates(workers: workers) : nil
  }

  private func finding(in losses: [Losses], of data: Finding.Dataset) -> Finding? {
    guard 2 * losses.count(where: { $0.hasRisen || $0.lacksLast }) > losses.count,
      let initial = median(of: losses.compactMap(\.initial)),
      let last = median(of: losses.map { $0.last ?? .infinity })
    else { return nil }
    return last.isFinite
      ? .risenLoss(data: data, initial: initial, last: last) : .noFiniteLoss(data: data, initial: initial)
  }

  /// Only the workers evaluate the model of a Flower app: on common data with `evaluate_fn`, or each on its own.
  private var findingInRounds: Finding? {
    let central = withHonestMajority(rounds.losses(of: .central))
    let federated = withHonestMajority(rounds.losses(of: .federated))
    return finding(in: central, of: .test) ?? finding(in: federated, of: .validation)
  }

  private var validations: [Losses] {
    let losses = honestWorkers.compactMap { worker -> Losses? in
      guard let last = directory.lastValidation(of: worker.id, in: topology) else { return nil }
      let initial = directory.initialValidationLoss(of: worker.id, in: topology)
      return Losses(initial: initial, last: last.loss, isClassifier: last.accuracy != nil)
    }
    return withHonestMajority(losses)
  }

  /// This needs no test data. The losses of mini-batches are too noisy to show a smaller rise.
  private var explodedTrainingLoss: Finding? {
    let workers = honestWorkers.map(\.history)
    // The last few, since one mini-batch may have an outlier.
    let recent = workers.compactMap { median(of: $0.losses.sorted.suffix(5).map(\.value.value)) }
    guard let initial = median(of: withHonestMajority(workers.compactMap(\.initialLoss))),
      let last = median(of: withHonestMajority(recent)), last.isFinite
    else { return nil }
    let rise = Finding.risenLoss(data: .training, initial: initial, last: last)
    return rise.isExplodedLoss ? rise : nil
  }

  /// `values`, each from another worker; none if Byzantine workers could have supplied half of them. In a private run,
  /// for example, only they report a loss. A site trusts its own workers.
  func withHonestMajority<Value>(_ values: [Value]) -> [Value] {
    let injected = topology.attackers.count { $0.role == .worker }
    return site != nil || values.count > 2 * (topology.quorums.workers.byzantine - injected) ? values : []
  }

  /// The most affected tensor comes first.
  private func suppressedTensors(at servers: [NodeSummary]) -> [Finding] {
    if topology.rule.name == "mda" { return [] }
    let shares = Dictionary(grouping: servers.compactMap(\.suppressed).joined(), by: \.key)
      .filter { 2 * $0.value.count > servers.count }.compactMapValues { median(of: $0.map(\.value)) }
    return shares.sorted { ($1.value, $0.key) < ($0.value, $1.key) }.map { .suppressedTensor(name: $0, discarded: $1) }
  }
}
