import ByzProtocol

/// The indices of a worker's examples and of the public ones, from which it draws batches as `training.balance` says.
struct ExampleGroups {
  /// The indices by class.
  let classes: [Int: [Int]]
  let labels: LabelAdjuster?
  /// The same indices, for each class that has examples, in ascending order.
  private let sortedClasses: [(key: Int, value: [Int])]
  /// Without an adjustment, a batch draws one of these groups for each of its examples.
  private let groups: [[Int]]

  /// - Parameters:
  ///   - share: the ascending indices of the worker's examples, at least one.
  ///   - publicExamples: the indices of the examples that all workers have. They need a `balance`.
  ///   - count: the number of classes.
  ///   - label: returns the class of the example at an index.
  init(
    _ share: [Int], publicExamples: [Int] = [], classes count: Int, balance: Balance, schedule: TrialSchedule?,
    label: (Int) -> Int
  ) {
    classes = Dictionary(grouping: share + Set(publicExamples).subtracting(share).sorted(), by: label)
    sortedClasses = classes.sorted { $0.key < $1.key }
    groups = balance == .classes || !publicExamples.isEmpty ? sortedClasses.map(\.value) : [share]
    labels = LabelAdjuster(balance, hasPublicExamples: !publicExamples.isEmpty, schedule: schedule)
    func counts(of indices: some Sequence<Int>) -> [Int] {
      indices.reduce(into: Array(repeating: 0, count: count)) { $0[label($1)] += 1 }
    }
    labels?.count(
      ClassCounts(own: counts(of: Set(share).subtracting(publicExamples)), public: counts(of: publicExamples)))
  }

  /// The indices of one batch.
  func indices(by sampler: BatchSampler, step: Int, draw: Int, work: WorkSize?) -> [Int] {
    guard let adjustment = labels?.adjustment else {
      return sampler.indices(from: groups, step: step, draw: draw, work: work)
    }
    let weights = sortedClasses.map { adjustment.weights[$0.key] * Double($0.value.count) }
    return sampler.indices(from: sortedClasses.map(\.value), weights: weights, step: step, draw: draw, work: work)
  }
}
