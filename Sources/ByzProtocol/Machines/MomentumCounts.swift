/// How many of a worker's momentums arrived in time at a server and were used, since the server's process started.
///
/// `early + grace + late <= steps` and `used <= early + grace`. In the remaining steps, no momentum arrived.
public struct MomentumCounts: Hashable, Codable, Sendable {
  /// The steps that the server aggregated.
  public var steps = 0
  /// Steps in which the momentum was part of the quorum.
  public var early = 0
  /// Steps in which the momentum arrived within the grace period.
  public var grace = 0
  /// Steps in which the momentum arrived after the aggregation.
  public var late = 0
  /// Steps in which the aggregation rule used the momentum.
  public var used = 0
  /// The median of `used` over all workers.
  public var medianUsed = 0
  /// The time from sending a model to receiving its momentum, even a late one: the median of the last few; 0 if
  /// unknown.
  public var neededMicroseconds = 0
  /// The time from the start of a step to its aggregation: the median of the last few; 0 if unknown.
  public var allowedMicroseconds = 0

  public init() {}

  /// All counts, with their names in files.
  public static var fields: [(name: String, path: WritableKeyPath<Self, Int>)] {
    [
      ("steps", \.steps), ("early", \.early), ("grace", \.grace), ("late", \.late), ("used", \.used),
      ("median_used", \.medianUsed),
      ("needed_microseconds", \.neededMicroseconds), ("allowed_microseconds", \.allowedMicroseconds),
    ]
  }

  /// Steps in which the momentum arrived in time to be aggregated.
  public var inTime: Int { early + grace }

  /// 25 days, more than any step takes.
  static let maxMicroseconds = 1 << 41

  /// Whether an honest server can have these counts in a run of `steps` steps.
  public func isPossible(in steps: Int) -> Bool {
    let counts = [self.steps, early, grace, late, used, medianUsed]
    let times = [neededMicroseconds, allowedMicroseconds]
    return counts.allSatisfy { 0...steps ~= $0 } && times.allSatisfy { 0...Self.maxMicroseconds ~= $0 }
      && early + grace + late <= self.steps && used <= inTime && medianUsed <= self.steps
  }
}

extension MomentumCounts {
  /// The length of the encoded counts in bytes.
  public static var length: Int { 8 * fields.count }

  /// All fields in order, as unsigned little-endian integers of 64 bits.
  public var bytes: [UInt8] {
    Self.fields.flatMap { field in withUnsafeBytes(of: UInt64(self[keyPath: field.path]).littleEndian, Array.init) }
  }

  /// Decodes counts; nil if no honest server sends them.
  ///
  /// - Parameters:
  ///   - bytes: `length` bytes from a peer.
  ///   - steps: the length of the run.
  public init?(_ bytes: UnsafeRawBufferPointer, steps: Int) {
    guard bytes.count == Self.length else { return nil }
    for (index, field) in Self.fields.enumerated() {
      let value = UInt64(littleEndian: bytes.loadUnaligned(fromByteOffset: 8 * index, as: UInt64.self))
      self[keyPath: field.path] = Int(clamping: value)
    }
    guard isPossible(in: steps) else { return nil }
  }

  /// The median of each count over several servers. It is between honest servers' counts if these servers are a
  /// majority.
  init(medianOf servers: some Collection<MomentumCounts>) {
    for (_, path) in Self.fields { self[keyPath: path] = servers.map { $0[keyPath: path] }.upperMedian }
    // Medians of different fields can come from different servers, and violate the type's inequalities.
    early = min(early, steps)
    grace = min(grace, steps - early)
    late = min(late, steps - inTime)
    used = min(used, inTime)
    medianUsed = min(medianUsed, steps)
  }
}

struct MomentumLedger {
  private struct Account {
    var counts = MomentumCounts()
    var counted = -1
    /// Whether the momentum of the current step arrived after the quorum was complete.
    var isInGrace = false
    /// When the server sent the worker the last few models whose momentums have not arrived.
    var models: [(step: Int, sentAt: Duration)] = []
    var needed = RecentTimes()
  }

  private static let maxModels = 4

  private var accounts: [Account]
  private var allowed = RecentTimes()
  private var quorumTimes = RecentTimes()
  /// When the last momentum of the current step's quorum arrived.
  private var completed = Duration.zero
  private var steps = 0
  /// The latest consecutive steps that the server aggregated.
  private var aggregated = 0..<0
  private var began = Duration.zero

  init(workers: Int) { accounts = Array(repeating: Account(), count: workers) }

  mutating func begin(_ step: Int, at time: Duration) {
    began = time
    completed = time
    if step != aggregated.upperBound { aggregated = step..<step }
    for worker in accounts.indices { accounts[worker].isInGrace = false }
  }

  mutating func modelSent(of step: Int, to worker: NodeID, at time: Duration) {
    guard !accounts[worker.index].models.contains(where: { $0.step == step }) else { return }
    if accounts[worker.index].models.count == Self.maxModels { accounts[worker.index].models.removeFirst() }
    accounts[worker.index].models.append((step, time))
  }

  /// - Parameter isQuorumComplete: whether other workers' momentums completed the quorum before.
  mutating func receive(_ step: Int, from worker: NodeID, at time: Duration, isQuorumComplete: Bool) {
    let index = worker.index
    if let model = accounts[index].models.firstIndex(where: { $0.step == step }) {
      accounts[index].needed.record(time - accounts[index].models.remove(at: model).sentAt)
    }
    if isQuorumComplete { accounts[index].isInGrace = true } else if step == aggregated.upperBound { completed = time }
    guard aggregated ~= step, step > accounts[index].counted else { return }
    accounts[index].counted = step
    accounts[index].counts.late += 1
  }

  mutating func aggregate(_ step: Int, _ contributors: [NodeID], selected: [NodeID], at time: Duration) {
    // In the first step, processes start one after the other.
    if steps > 0 { quorumTimes.record(completed - began) }
    steps += 1
    aggregated = aggregated.lowerBound..<step + 1
    allowed.record(time - began)
    for worker in Set(contributors) {
      accounts[worker.index].counted = step
      if accounts[worker.index].isInGrace {
        accounts[worker.index].counts.grace += 1
      } else {
        accounts[worker.index].counts.early += 1
      }
    }
    for worker in Set(selected) { accounts[worker.index].counts.used += 1 }
  }

  /// How long a quorum usually takes; zero if unknown.
  var quorumTime: Duration { quorumTimes.median ?? .zero }

  /// When the momentum of `worker` arrived in the step that was aggregated last. Valid until the next event.
  func arrival(of worker: NodeID) -> Arrival {
    let account = accounts[worker.index]
    let timing: Arrival.Timing = account.counted != aggregated.last ? .late : account.isInGrace ? .grace : .early
    return Arrival(timing, quorumMicroseconds: quorumTime.wholeMicroseconds)
  }

  /// Nil before the first aggregation.
  var counts: [NodeID: MomentumCounts]? {
    guard steps > 0 else { return nil }
    let usual = accounts.map(\.counts.used).upperMedian
    let workers = accounts.enumerated().map { index, account in
      var counts = account.counts
      counts.steps = steps
      counts.medianUsed = usual
      counts.neededMicroseconds = account.needed.median?.wholeMicroseconds ?? 0
      counts.allowedMicroseconds = allowed.median?.wholeMicroseconds ?? 0
      return (NodeID.worker(index), counts)
    }
    return Dictionary(uniqueKeysWithValues: workers)
  }
}

extension Duration {
  fileprivate var wholeMicroseconds: Int { Int(self / .microseconds(1)) }
}
