/// A failure detector for votes. It follows whether the other servers' votes meet their deadlines, and decides which
/// servers no round waits for.
///
/// A silent server would cost Delta in every dispute. So it is skipped after three misses in a row, until one of its
/// votes is in time. Steps can be far shorter than Delta, so this remembers more instances than `AgreementInstances`.
struct VoteDeadlines {
  private struct Pending {
    /// When n - f votes had arrived.
    let since: Duration
    var missing: Set<Int>
  }

  private static let permittedMisses = 3
  /// A vote that is later than this counts as missing for good.
  private static let maxSteps = 1000

  private let delta: Duration
  private var pending: [InstanceID: Pending] = [:]
  /// By server: the newest instance in which its vote was in time, and its misses in later ones.
  private var newestInTime: [InstanceID]
  private var misses: [Int]
  private var convicted: Set<Int> = []
  /// The positions of the servers that no round waits for.
  private(set) var skipped: Set<Int> = []

  init(servers: Int, deltaMilliseconds: Int) {
    delta = .milliseconds(deltaMilliseconds)
    newestInTime = Array(repeating: InstanceID(.momentum, step: -1), count: servers)
    misses = Array(repeating: 0, count: servers)
  }

  mutating func exclude(_ server: Int) {
    convicted.insert(server)
    skipped.insert(server)
  }

  /// Starts the clock of an instance that has n - f votes.
  mutating func begin(_ instance: InstanceID, missing: Set<Int>, at time: Duration) {
    for server in misses.indices where !missing.contains(server) { noteInTime(server, in: instance) }
    if !missing.isEmpty { pending[instance] = Pending(since: time, missing: missing) }
    if pending.count > 4 * Self.maxSteps { pending = pending.filter { $0.key.step > instance.step - Self.maxSteps } }
  }

  /// Records a vote. Returns how long after n - f others it has come, if that was too late.
  mutating func noteVote(of server: Int, in instance: InstanceID, at time: Duration) -> Duration? {
    guard let since = pending[instance]?.since, pending[instance]?.missing.remove(server) != nil else { return nil }
    if pending[instance]?.missing.isEmpty == true { pending[instance] = nil }
    guard time - since <= delta else { return time - since }
    noteInTime(server, in: instance)
    return nil
  }

  /// Returns the servers that have missed the deadline.
  mutating func passDeadline(of instance: InstanceID) -> [Int] {
    let missing = pending[instance]?.missing.sorted() ?? []
    for server in missing where newestInTime[server] < instance {
      misses[server] += 1
      if misses[server] >= Self.permittedMisses { skipped.insert(server) }
    }
    return missing
  }

  private mutating func noteInTime(_ server: Int, in instance: InstanceID) {
    newestInTime[server] = max(newestInTime[server], instance)
    misses[server] = 0
    if !convicted.contains(server) { skipped.remove(server) }
  }
}
