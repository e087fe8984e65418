import ByzNumerics

/// Chooses how much a worker computes in a step, so that a slow worker arrives in time.
///
/// Servers report each step's ``Arrival``. The worker decides when 2 f_ps + 1 servers have reported eight steps, and
/// uses medians over these servers. So every metric is between those of honest servers.
///
/// 1. If three quarters of the momentums were late, the worker takes the share that fits into 0.9 of the quorum's time.
///    If fewer were late, and its computation alone takes longer than the quorum and half of the grace period, it takes
///    the share that fits into the quorum's time.
/// 2. If three quarters were early, or a quarter and none late, the share rises by a tenth, as far as it fits into the
///    quorum's time and half of the grace period. It rises by at least one example if that takes at most 0.8 of the
///    grace period. The rise lasts if quorums follow (``WorkTrial``). Where a quorum needs one of several slow workers,
///    they thus overtake each other in turns, until the fastest does its full work.
/// 3. If less work hardly saves time, and the full work fits into the quorum's time and the grace period, the worker
///    does the full work.
/// 4. After a late step, a worker with a reduced share leaves out as much work as it begins late, but at most half. It
///    would otherwise stay behind. If it left out more, it could complete the quorum early, and make others late.
///
/// The measure is the quorum's time, because a quorum contains f_w + 1 honest workers: Byzantine workers that answer at
/// once cannot make it shorter than these need.
///
/// For example, a quorum takes 100 ms, and a worker needs 1000 ms for 32 examples:
///
/// | steps  | share | examples | time    | arrival                     |
/// | ------ | ----- | -------- | ------- | --------------------------- |
/// | 1-9    | 1     | 32       | 1000 ms | late                        |
/// | 10-25  | 0.09  | 2        | 63 ms   | early after one or two more |
/// | later  | 0.11  | 3        | 94 ms   | early; 4 would not fit      |
struct WorkPolicy {
  /// The number of steps on which a decision is based.
  private static let window = 8

  private let configuration: ProtocolConfiguration
  /// The share that the worker's operator has set.
  private var limit: Double
  private var adapts = true
  /// - Invariant: 0 < `share` <= `limit`.
  private var share: Double
  /// The work of the current step.
  private(set) var work: WorkSize
  /// Each server's last arrivals since the last decision, oldest first.
  private var arrivals: [NodeID: [Arrival]] = [:]
  /// The worker's steps since the last decision.
  private var steps = 0
  /// When servers reported that the worker was late, during its current step.
  private var lateSince: [NodeID: Duration] = [:]
  private var times = WorkTimes()
  private var trial = WorkTrial()
  /// The shortest time from a momentum to the next model since the last decision. Less work does not shorten this part
  /// of a step.
  private var roundTrip: Duration?
  private var began = Duration.zero
  private var ended: Duration?

  init(_ configuration: ProtocolConfiguration, limit: Double) {
    self.configuration = configuration
    self.limit = limit
    share = limit
    work = configuration.work.reduced(to: limit)
  }

  /// The share of the full work in the current step, after rounding to whole examples.
  var currentShare: Double { work.share(of: configuration.work) }

  /// Sets the full work for the current step and all later ones.
  mutating func keepFullWork() {
    adapts = false
    limit = 1
    share = 1
    work = configuration.work
  }

  mutating func note(_ arrival: Arrival, from server: NodeID, at time: Duration) {
    lateSince[server] = arrival.timing == .late ? time : nil
    arrivals[server] = arrivals[server, default: []].suffix(Self.window - 1) + [arrival]
  }

  /// Sets `work`. It is fixed before the batch is drawn: stopping by the clock would favour examples that are fast to
  /// compute.
  mutating func beginStep(at time: Duration) {
    if let ended { roundTrip = min(roundTrip ?? time - ended, time - ended) }
    began = time
    decide()
    work = configuration.work.reduced(to: share - (share < limit ? min(share / 2, lostShare(at: time)) : 0))
    lateSince = [:]
  }

  /// The share of the work that fits into the time since a majority of the servers began the step without this worker.
  private func lostShare(at time: Duration) -> Double {
    let reports = lateSince.values.sorted()
    let half = configuration.quorums.servers.count / 2
    guard reports.count > half, let full = times.lastFull, full > .zero else { return 0 }
    return (time - reports[half]) / full
  }

  mutating func endStep(at time: Duration) {
    // The first gradient includes the time to load the data.
    if ended != nil { times.record(time - began, share: currentShare, limit: rounded(limit)) }
    ended = time
    steps += 1
  }

  private mutating func decide() {
    let reports = arrivals.values.filter { $0.count == Self.window }
    guard reports.count > 2 * configuration.quorums.servers.byzantine, let full = times.full, let roundTrip else {
      // Servers stop reporting when steps become short.
      if steps >= 4 * Self.window { restart(with: limit) }
      return
    }
    // Short computations are late because of the scheduler or the network.
    guard adapts, configuration.adaptsWork(taking: full) else { return restart(with: limit) }
    func median(_ metric: ([Arrival]) -> Int) -> Int { reports.map(metric).upperMedian ?? 0 }
    func count(_ timing: Arrival.Timing) -> Int { median { $0.count { $0.timing == timing } } }
    func isUsual(_ timing: Arrival.Timing) -> Bool { 4 * count(timing) >= 3 * Self.window }
    let quorumTime = Duration.microseconds(median { $0[Self.window - 1].quorumMicroseconds })
    let grace = min(
      quorumTime * configuration.settings.graceShare, .milliseconds(configuration.settings.graceMilliseconds))
    let time = full * rounded(share)
    let wasEarly = 4 * count(.early) >= Self.window
    let previous = trial.judge(wasEarly: wasEarly, load: time / quorumTime)
    if times.isFixed, let time = times.atLimit, time <= quorumTime + grace {
      restart(with: limit)
    } else if isUsual(.late) || count(.late) > 0 && time > quorumTime + grace / 2 {
      trial.cancel()
      // Servers no longer wait for a worker that is usually late, so it must be early. Any other would only shorten the
      // quorum's time, and make the next worker late.
      let fitting = (quorumTime * (isUsual(.late) ? 0.9 : 1) - roundTrip) / full
      // If the link alone takes too long, less work does not help.
      restart(with: min(previous ?? share, fitting > 0 ? fitting : share))
    } else if isUsual(.early) || wasEarly && count(.late) == 0 {
      restart(with: rise(full: full, quorumTime: quorumTime, grace: grace))
    } else {
      restart(with: previous ?? share)
    }
  }

  /// The next share of a worker that is early. Its round trip is unknown, since it waits for the others.
  private mutating func rise(full: Duration, quorumTime: Duration, grace: Duration) -> Double {
    let tenthMore = min(1.1 * max(share, rounded(share)), (quorumTime + grace / 2) / full)
    let next = configuration.work.share(after: share)
    let fitsNext = full * (next - rounded(share)) <= grace * 0.8
    let risen = min(limit, max(share, tenthMore, fitsNext ? next : 0))
    guard rounded(risen) > rounded(share) else { return risen }
    guard trial.permits(load: full * rounded(risen) / quorumTime) else { return share }
    trial.begin(from: share)
    return risen
  }

  /// `share` after rounding to whole examples.
  private func rounded(_ share: Double) -> Double {
    configuration.work.reduced(to: share).share(of: configuration.work)
  }

  private mutating func restart(with share: Double) {
    self.share = share
    // Like any other worker, one at its limit may use the grace period.
    if share == limit { trial.cancel() }
    arrivals = [:]
    steps = 0
    roundTrip = nil
    times.restart()
  }
}
