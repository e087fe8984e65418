import ByzNumerics

extension GuardedMinimumDiameterAveraging {
  /// What the rule remembers. Checkpoints have only the standing, since the rest takes over a model for each worker.
  struct State: RuleState {
    var standing = Standing()
    var previous = PreviousInputs()
    /// By sender; empty in a short run.
    private(set) var histories: [Int: SenderHistory] = [:]
    /// The number of aggregations since the last gather.
    private var aggregationCount = 0
    /// The sum of each sender's u_i since the last gather. Every sender here also has a history.
    private var weightSums: [Int: Double] = [:]

    /// The share of a gather's move that a server undoes. Below 1, so that honest servers agree again in the end.
    private static let undoneShare = 0.97

    var vectors: [Vector] {
      let opinions = standing.senders.sorted().flatMap { [Float($0)] + standing.record(of: $0) }
      let judged = [previous.inputs, previous.momentums].flatMap { $0.sorted { $0.key < $1.key }.map(\.value) }
      let ofHistories = histories.sorted { $0.key < $1.key }.flatMap(\.value.vectors)
      return ofHistories + judged + (opinions.isEmpty ? [] : [Vector(opinions)])
    }

    var identity: [UInt64]? {
      let senders = Set(standing.senders).union(histories.keys).union(previous.inputs.keys)
      let counts = [aggregationCount, previous.step ?? 0, previous.tolerated].map(UInt64.init)
      return senders.sorted().reduce(into: counts) { numbers, sender in
        let history = histories[sender]
        let vectors = [history?.deviation, history?.squares, previous.inputs[sender], previous.momentums[sender]]
        numbers += [UInt64(sender), weightSums[sender, default: 0].bitPattern] + vectors.map { $0?.identity ?? 0 }
        numbers += standing.record(of: sender).map { UInt64($0.bitPattern) } + [.max]
      }
    }

    mutating func noteGather(_ move: GatherMove?) {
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

    /// Counts an aggregation, which has given `senders` the histories `updated` with the `weights` u_i.
    mutating func record(_ updated: [SenderHistory], of senders: [Int], weights: [Float]) {
      for (index, history) in updated.enumerated() {
        histories[senders[index]] = history
        weightSums[senders[index], default: 0] += Double(weights[index])
      }
      aggregationCount += 1
    }
  }
}

// A record begins with the length of the sender's opinions, and these. A whole one goes on with the sender's history,
// and then its previous input if it has one.
extension GuardedMinimumDiameterAveraging.State {
  func records(withVectors: Bool) -> [Int: Vector] {
    let senders = withVectors ? Set(standing.senders).union(histories.keys) : Set(standing.senders)
    return senders.reduce(into: [:]) { records, sender in
      let opinions = standing.record(of: sender)
      let vectors =
        withVectors ? histories[sender].map { $0.vectors + [previous.inputs[sender]].compactMap(\.self) } : nil
      records[sender] = Vector(joining: [Vector([Float(opinions.count)] + opinions)] + (vectors ?? []))
    }
  }

  init(records: [Int: Vector], length: Int) {
    self.init()
    let historyLength = length + SenderHistory.squaresCount(for: length)
    for (sender, record) in records {
      guard record.count > 0, let count = Int(exactly: record[0]), 0..<record.count ~= count else { continue }
      standing.restore(record.part(1..<1 + count).elements, of: sender)
      let start = 1 + count
      guard [historyLength, historyLength + length].contains(record.count - start) else { continue }
      // Copies, since a step overwrites a history.
      histories[sender] = SenderHistory(
        deviation: record.decoding(start..<start + length),
        squares: record.decoding(start + length..<start + historyLength))
      if record.count > start + historyLength { previous.inputs[sender] = record.suffix(length) }
    }
  }
}

extension RuleMemory {
  /// For attacks: the histories of `senders`; nil unless this is a memory of guarded MDA that has all of them.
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
