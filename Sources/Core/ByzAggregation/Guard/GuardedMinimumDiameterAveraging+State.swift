import ByzNumerics

extension GuardedMinimumDiameterAveraging {
  /// The senders' histories. Checkpoints omit them, since they take more space than a model for each worker.
  package struct State: RuleState {
    /// By sender.
    package private(set) var histories: [Int: SenderHistory] = [:]
    /// The v_i of the last aggregation.
    package private(set) var senderWeights: [Double] = []
    /// The number of aggregations since the last gather.
    private var aggregationCount = 0
    /// The sum of each sender's u_i since the last gather. Every sender here also has a history.
    private var weightSums: [Int: Double] = [:]

    /// The share of a gather's move that a server undoes. Below 1, so that honest servers agree again in the end.
    private static let undoneShare = 0.97

    package init() {}

    /// The state with these histories of the senders 0, 1, ... Nil stands for a new sender.
    package init(histories: [SenderHistory?]) {
      for (sender, history) in histories.enumerated() { self.histories[sender] = history }
    }

    package var vectors: [Vector] { histories.sorted { $0.key < $1.key }.flatMap(\.value.vectors) }

    package var identity: [UInt64]? {
      histories.sorted { $0.key < $1.key }.reduce(into: [UInt64(aggregationCount)]) { numbers, entry in
        numbers += [UInt64(entry.key), weightSums[entry.key, default: 0].bitPattern]
        numbers += entry.value.vectors.map(\.identity)
      }
    }

    package mutating func noteGather(_ move: GatherMove?) {
      defer {
        aggregationCount = 0
        weightSums = [:]
      }
      guard let move, !weightSums.isEmpty, move.start != move.end else { return }
      // One at a time, so that a large model needs space for only one more.
      for (sender, sum) in weightSums where sum > 0 {
        let factor = Self.undoneShare * sum / Double(aggregationCount) / move.rate
        histories[sender]?.add(factor, timesMoveFrom: move.start, to: move.end)
      }
    }

    /// Vectors for the next histories of `senders`: the present ones, unless something else refers to them, such as a
    /// copy of this state.
    mutating func storage(for senders: [Int], length: Int) -> [SenderHistory] {
      let areDistinct = Set(senders).count == senders.count
      var nothing: SenderHistory?
      return senders.map { sender in
        areDistinct
          ? SenderHistory.storage(reusing: &histories[sender], length: length)
          : SenderHistory.storage(reusing: &nothing, length: length)
      }
    }

    /// Counts an aggregation, which has given `senders` the histories `updated`.
    mutating func record(_ updated: [SenderHistory], of senders: [Int], _ weights: Weights) {
      for (index, sender) in senders.enumerated() {
        histories[sender] = updated[index]
        weightSums[sender, default: 0] += Double(weights.ofInputs[index])
      }
      senderWeights = weights.ofDeviations
      aggregationCount += 1
    }
  }
}

extension RuleMemory {
  /// The histories of `senders`; nil unless this is a memory of guarded MDA that has all of them.
  package func histories(of senders: some Collection<Int>) -> [SenderHistory]? {
    guard let state = state as? GuardedMinimumDiameterAveraging.State else { return nil }
    let known = senders.compactMap { state.histories[$0] }
    return known.count == senders.count ? known : nil
  }

  /// The lasting deviations in `histories(of:)`.
  package func lastingDeviations(of senders: some Collection<Int>) -> [Vector]? {
    histories(of: senders)?.map(\.deviation)
  }
}
