import ByzAdversary
import ByzNumerics
import ByzProtocol

/// Draws when messages arrive.
struct SimulatedNetwork {
  private let schedule: Schedule
  private let roster: Roster
  private let slow: [Double]
  /// The longest delay that the failures of a node add to its messages, in milliseconds.
  private let injectedDelay: Double
  private var cuts: [(cut: Schedule.Cut, inside: [Bool])] = []
  var generator: SeededGenerator
  /// In milliseconds, for each node.
  private var (sendingUntil, receivingUntil): ([Double], [Double])

  private static let maxRetransmissions = 20

  init(_ schedule: Schedule, roster: Roster, seed: UInt64, injectedDelay: Double = 0) {
    self.injectedDelay = injectedDelay
    self.schedule = schedule
    self.roster = roster
    slow = roster.all.map { schedule.slow[roster.id($0)] ?? 0 }
    generator = SeededGenerator(seed: seed, path: [RandomPurpose.network])
    sendingUntil = slow.map { _ in 0 }
    receivingUntil = slow.map { _ in 0 }
    for cut in schedule.cuts { add(cut) }
  }

  mutating func add(_ cut: Schedule.Cut) {
    let inside = roster.all.map { cut.nodes.contains(roster.id($0)) }
    cuts.append((cut, inside))
  }

  /// The arrival time of a message that is sent now; nil if it is lost.
  ///
  /// - Parameters:
  ///   - bytes: the size of its vector; 0 if it has none.
  ///   - hold: for how many milliseconds at most the adversary delays it.
  ///   - isRushing: whether it arrives before all others that are sent now. Only a cut can delay it.
  mutating func arrival(
    from sender: Int, to receiver: Int, at now: VirtualTime, bytes: Int = 0, hold: Double, isRushing: Bool = false
  ) -> VirtualTime? {
    var delay = draw(in: schedule.delay) + slow[sender] + slow[receiver]
    for links in schedule.slowLinks
    where links.senders.contains(roster.id(sender)) && links.receivers.contains(roster.id(receiver)) {
      delay += links.delay
    }
    if !isRushing { delay += transfer(of: bytes, from: sender, to: receiver, at: now) }
    if let late = schedule.late, uniform() < late.share { delay += uniform() * late.upTo }
    if let loss = schedule.loss {
      var repetitions = 0
      while repetitions < Self.maxRetransmissions && uniform() < loss.share { repetitions += 1 }
      delay += Double(repetitions) * loss.again
    }
    if hold > 0 { delay += uniform() * hold }
    var arrival = isRushing ? now : now + VirtualTime(milliseconds: delay)
    for (cut, inside) in cuts where Self.isCut(cut, from: inside[sender], to: inside[receiver]) {
      guard VirtualTime(milliseconds: cut.from) <= now, now < VirtualTime(milliseconds: cut.to) else { continue }
      if cut.spared.contains(roster.id(inside[sender] ? receiver : sender)) { continue }
      if cut.isLossy { return nil }
      arrival = max(arrival, VirtualTime(milliseconds: cut.to + draw(in: schedule.delay)))
    }
    return arrival
  }

  /// The milliseconds until both links have transferred a vector.
  private mutating func transfer(of bytes: Int, from sender: Int, to receiver: Int, at now: VirtualTime) -> Double {
    guard let time = Self.transferTime(of: bytes, schedule), bytes > 0 else { return 0 }
    let now = now.seconds * 1000
    sendingUntil[sender] = max(sendingUntil[sender], now) + time
    // A link receives while the other sends, unless it is busy.
    receivingUntil[receiver] = max(sendingUntil[sender], receivingUntil[receiver] + time)
    return receivingUntil[receiver] - now
  }

  /// The milliseconds of a vector on an idle link; nil if vectors take no time.
  private static func transferTime(of bytes: Int, _ schedule: Schedule) -> Double? {
    schedule.bandwidth.map { Double(8 * bytes) / ($0 * 1000) }
  }

  private static func isCut(_ cut: Schedule.Cut, from senderIsInside: Bool, to receiverIsInside: Bool) -> Bool {
    guard senderIsInside != receiverIsInside else { return false }
    switch cut.direction {
    case .both: return true
    case .incoming: return receiverIsInside
    case .outgoing: return senderIsInside
    }
  }

  mutating func drawNode() -> Int { generator.index(below: roster.all.count) }

  mutating func uniform() -> Double { Double(generator.uniform()) }

  private mutating func draw(in range: ClosedRange<Double>) -> Double {
    range.lowerBound + uniform() * (range.upperBound - range.lowerBound)
  }

  /// The milliseconds after which nearly every message has arrived, unless a cut delays it.
  ///
  /// - Parameters:
  ///   - bytes: the size of a vector.
  ///   - vectors: how many vectors may be in flight to a node.
  func maxDelay(bytes: Int, vectors: Int) -> Double {
    let slowest = slow.max() ?? 0
    let transfers = Double(vectors) * (Self.transferTime(of: bytes, schedule) ?? 0)
    let links = schedule.slowLinks.map(\.delay).reduce(injectedDelay, +)
    return transfers + schedule.delay.upperBound + 2 * slowest + links + (schedule.late?.upTo ?? 0) + 5
      * (schedule.loss?.again ?? 0)
      + (schedule.adversary?.hold ?? 0) + schedule.gradient
  }
}
