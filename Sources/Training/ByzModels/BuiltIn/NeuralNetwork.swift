import ByzNumerics
import ByzProtocol
import ByzSchema
import ByzSystem
import ByzText
import Foundation

/// A predefined network with its data set.
package struct NeuralNetwork: Hashable, Sendable {
  /// The layers.
  package var architecture: Architecture
  /// The data set.
  package var dataset: NamedDataset
  /// The absolute path of the data directory. Nodes can have their own.
  package var dataPath: String
  /// How the training examples are divided among workers.
  package var partition: DataPartition
  /// The part of each share that its worker validates on and does not train on, from 0 to below 1.
  package var validation: Double

  /// A network with the files of `dataset` in the directory `dataPath`.
  package init(
    _ architecture: Architecture, on dataset: NamedDataset, in dataPath: String,
    sharing partition: DataPartition = .equal, holdingOut validation: Double = 0
  ) {
    self.architecture = architecture
    self.dataset = dataset
    self.dataPath = dataPath
    self.partition = partition
    self.validation = validation
  }

  /// The number of classes.
  package var classes: Int { Perceptron(architecture).classes }

  /// The number of inputs of an example.
  package var inputs: Int { tensors[0].fanIn }
}

extension NeuralNetwork: Workload {
  /// The tensors of the architecture.
  package var tensors: [ParameterShape] { architecture.parameters }

  /// The source of gradients on mini-batches of the worker's share.
  package func gradientSource(of worker: Int, in run: WorkloadRun) throws -> any GradientSource {
    if !run.staysAtSite { try Ledger.admit(nil) }
    let path = run.dataPath ?? dataPath
    var source = try trainingSource(of: worker, in: run, path: path)
    source.check = DataCheck(in: run)
    if validation == 0 { return source }
    let heldOut = try split(wholeShares(in: path, of: run)[worker], seed: run.seed).heldOut
    if heldOut.isEmpty { return source }
    return ValidatingSource(
      source, heldOut: try MNIST.load(.training, in: path, keeping: heldOut), schedule: run.validation)
  }

  private func trainingSource(of worker: Int, in run: WorkloadRun, path: String) throws -> NetworkGradientSource {
    let common = try run.common?.examples(in: path) {
      (dataset: try MNIST.load(.training, in: path), shares: try self.shares(in: path, of: run))
    }
    let shares = try common?.shares ?? self.shares(in: path, of: run)
    var share = run.usesAllExamples ? nil : shares[worker]
    var publicExamples = try drawPublicExamples(from: shares, in: path, of: run)
    // A node with a process of its own loads only what it needs, which changes the indices.
    let kept = common == nil ? share.map { Set($0 + publicExamples).sorted() } : nil
    if let kept {
      let positions = Dictionary(uniqueKeysWithValues: zip(kept, 0...))
      share = share?.compactMap { positions[$0] }
      publicExamples = publicExamples.compactMap { positions[$0] }
    }
    return NetworkGradientSource(
      model: Perceptron(architecture), dataset: try common?.dataset ?? MNIST.load(.training, in: path, keeping: kept),
      share: share, publicExamples: publicExamples,
      sampler: BatchSampler(seed: run.seed, worker: worker, batchSize: run.batch), balance: run.training.balance,
      schedule: TrialSchedule(in: run))
  }

  /// The indices of the public examples. They are drawn from `shares`, so no worker validates on one.
  private func drawPublicExamples(from shares: [[Int]], in path: String, of run: WorkloadRun) throws -> [Int] {
    guard let count = run.training.publicExamples?.count else { return [] }
    let labels = try MNIST.labels(of: .training, in: path)
    let candidates = shares.joined().sorted()
    guard count <= candidates.count else {
      throw DatasetError(
        file: path, problem: "has only \(candidates.count) training examples, and training.public_examples is \(count)")
    }
    return DataPartition.sample(count, evenlyAmong: candidates.map { labels[$0] }, seed: run.seed).map {
      candidates[$0]
    }
  }

  /// The worker's number of examples by class; nil for equal shares.
  package func examples(of worker: Int, in run: WorkloadRun) throws -> [Int]? {
    if partition == .equal { return nil }
    let path = run.dataPath ?? dataPath
    let labels = try MNIST.labels(of: .training, in: path)
    var counts = Array(repeating: 0, count: classes)
    for index in try shares(in: path, of: run)[worker] { counts[Int(labels[index])] += 1 }
    return counts
  }

  /// The indices of each worker's training examples in the directory `path`. No share is empty.
  private func shares(in path: String, of run: WorkloadRun) throws -> [[Int]] {
    try wholeShares(in: path, of: run).map { split($0, seed: run.seed).training }
  }

  /// Divides a share into two ascending parts, of which the first is not empty. Workers with the same share hold out
  /// the same examples, so none trains on what another validates on.
  func split(_ share: [Int], seed: UInt64) -> (training: [Int], heldOut: [Int]) {
    let count = min(share.count - 1, Int((validation * Double(share.count)).rounded()))
    if count == 0 { return (share, []) }
    var generator = SeededGenerator(seed: seed, path: [RandomPurpose.validation])
    let order = generator.permutation(of: share.count).map { share[$0] }
    return (order.dropFirst(count).sorted(), order.prefix(count).sorted())
  }

  /// As `shares`, with the examples that are held out.
  private func wholeShares(in path: String, of run: WorkloadRun) throws -> [[Int]] {
    let labels = try MNIST.labels(of: .training, in: path)
    if dataset != .mnist, labels.starts(with: MNIST.firstTrainingLabels) {
      throw DatasetError(file: path, problem: "has MNIST's digits, not \(dataset.rawValue); change or remove data.path")
    }
    let shares = partition.shares(of: labels, among: run.workers, seed: run.seed)
    guard shares.allSatisfy({ !$0.isEmpty }) else {
      throw DatasetError(
        file: path, problem: "has only \(labels.count) training examples for \(run.workers) workers")
    }
    return shares
  }

  /// Rejects classes that the network lacks.
  package func violation(of poison: Poison) -> String? {
    let named: [Int] =
      switch poison {
      case .flippedLabels: []
      case .margin(let label): [label]
      case .publicGap(let label): [label].compactMap(\.self)
      case .backdoor(let target, _): [target]
      case .relabel(let source, let target): [source, target]
      }
    return named.first { !(0..<classes ~= $0) }.map { "names the class \($0), but classes are 0 to \(classes - 1)" }
  }

  /// The evaluator on the whole test set.
  package func evaluator(in run: WorkloadRun) throws -> any Evaluator {
    let path = run.dataPath ?? dataPath
    let examples = try MNIST.load(.test, in: path)
    guard examples.count > 0 else { throw DatasetError(file: path, problem: "has no test examples") }
    return NetworkEvaluator(
      model: Perceptron(architecture), dataset: examples, poison: run.targetedPoison,
      // In a node's own process, the evaluation runs in the background, and one thread is enough.
      threads: run.common == nil ? 1 : HostLimits.current.processors)
  }

  /// The missing data files: workers need the training examples, servers the test set.
  package func missingFiles(trainingPaths: Set<String?>, testPaths: Set<String?>) -> [String] {
    let training = Set(trainingPaths.map { $0 ?? dataPath })
    let test = Set(testPaths.map { $0 ?? dataPath })
    return training.union(test).sorted().compactMap { path in
      guard isDirectory(path) else { return "data.path: there is no directory \(path)\(dataset.installationHint)" }
      let splits = MNIST.Split.allCases.filter { ($0 == .training ? training : test).contains(path) }
      let names = MNIST.missingFiles(in: path, splits: splits)
      if names.isEmpty { return nil }
      return "data.path: \(path) lacks \(names.listed(or: "and")), with or without .gz\(dataset.installationHint)"
    }
  }
}

extension NeuralNetwork: WorkloadKind, DataWorkload {
  package static let fields: [FieldDeclaration<Self>] = [
    FieldDeclaration<Self>(
      "architecture", \.architecture, .choice(), scope: .shared,
      "A built-in network for MNIST or Fashion-MNIST: `logistic` is a linear classifier, and `mlp` has a hidden "
        + "layer of 100 units."
    ).inDigest { network, _ in ["model \(network.architecture.rawValue) \(network.dimension)"] }
  ]

  package static let dataFields: [FieldDeclaration<Self>] = [
    .init(
      "dataset", \.dataset, Form(Form<NamedDataset>.choice().schema, yaml: { $0.rawValue }, read: NamedDataset.read),
      scope: .shared,
      "The data set of a built-in network. `fashion-mnist` needs no `path` if Debian's package "
        + "`dataset-fashion-mnist` is installed. Other data need [a program](../your-model.md)."),
    .dataPath, .partition(\.partition),
    .init(
      "validation", \.validation, .number(in: .belowOne).withDefault(0).omitting(0), scope: .shared,
      "The part of its share of a built-in data set that each worker holds out for its "
        + "[validation](../results.md#evaluate-at-your-site), such as 0.1. It follows from the seed, which all "
        + "nodes know, so it serves experiments only."),
  ]

  package init(namedIn model: Field) {
    let names = Architecture.allCases.map(\.rawValue).listed(or: "or")
    _ = model["architecture"].required("\(names), or a problem without data as model.analytic")
    // This data set has a default path, so an unknown one causes no further error.
    self.init(.mlp, on: .fashionMNIST, in: "")
  }

  package mutating func complete(model: Field, data: Field) {
    let isNamed = data["dataset"].required(NamedDataset.names).value != nil
    guard data["path"].value == nil else { return }
    if isNamed, let path = dataset.defaultPath { return dataPath = path }
    data["path"].reportMissing("the directory of the data set")
  }
}

/// A data set that a topology can name. All have the files of MNIST, and are normalized as that is.
package enum NamedDataset: String, CaseIterable, Sendable {
  /// Handwritten digits: 28 x 28 pixels, ten classes.
  case mnist
  /// Articles of clothing, of the same size and in ten classes. Source: Xiao, Rasul and Vollgraf, arXiv 1708.07747.
  case fashionMNIST = "fashion-mnist"

  fileprivate static let names = allCases.map(\.rawValue).listed(or: "or")

  /// Where Debian's package puts the files; nil if there is none.
  fileprivate var defaultPath: String? { self == .fashionMNIST ? "/usr/share/datasets/fashion-mnist" : nil }

  fileprivate var installationHint: String {
    defaultPath.map { "; apt install dataset-\(rawValue) puts it into \($0)" } ?? ""
  }

  fileprivate static func read(_ field: Field) -> NamedDataset? {
    guard let name = field.text() else { return nil }
    return NamedDataset(rawValue: name.lowercased())
      ?? field.fail(
        "must be \(names), not '\(name.shown())'; for other data, name a program that loads them in model.python, as "
          + "topologies/examples/images/images.yaml does with images.py beside it")
  }
}
