import ByzNumerics

/// How much each sender's vectors have helped the other senders, which are its *jurors*.
///
/// A sender cannot know the gradients that others compute in the next step. So it cannot fake their inner products with
/// its vector, the *helps*: a step along that vector has lowered the juror's loss in proportion to its help.
///
/// 1. A juror compares the helps of the other senders with their median. It divides the differences by its *scale*, the
///    (f + 1)-th largest of their running root mean squares, which attackers cannot raise beyond an honest one.
/// 2. Its *opinion* of a sender is a sum of these numbers over about twenty steps, with a variance of about 1.
/// 3. A sender's *score* is the f-th best opinion of it. The f - 1 accomplices of an attacker cannot raise that above
///    an honest opinion, and f attackers cannot lower it below all honest opinions.
/// 4. Its *reference* is the (f + 1)-th best opinion, which f flatterers cannot raise above an honest one if there are
///    2f + 1 jurors. With `low` and `high` for the (f + 1)-th lowest and highest reference, and
///    room = 1 + high - low, the *standing* is 1 down to the score low - room, and (room / (low - score))^2 below that.
///    No score is below its reference, so at most f senders have a standing below 1.
///
/// For example, let f = 1, and let all jurors have the opinions -9.5, -0.5, 0.5 and 1 of four senders. Then room is 2,
/// and the first standing is (2 / 9)^2.
struct Standing: Sendable {
  /// What one juror has seen of one sender.
  private struct Opinion {
    var sum: Float = 0
    /// The root mean square of the differences from the median help.
    var spread: Float = 0
    /// The total weight of the steps in `spread`. It also falls while the juror is absent.
    var total: Float = 0
  }

  /// By the sender that is judged, and then by juror.
  private var opinions: [Int: [Int: Opinion]] = [:]

  /// The weight of a step in an opinion, relative to the juror's next one.
  private static let retention = 0.95
  /// The same for a spread. It gives a half-life of 34 steps.
  private static let spreadRetention: Float = 0.98
  /// What one step can add to an opinion, in scales. Harm counts further than help, so that one large push is not
  /// forgiven after a few quiet steps.
  private static let verdicts = -10.0...3
  /// Below this total, a juror's opinion is forgotten. That takes at most 420 steps without it.
  private static let minTotal: Float = 0.01

  /// Adds the opinions of one step.
  ///
  /// - Parameters:
  ///   - judged: the senders of the previous step, whether or not they are present now.
  ///   - helps: a row for each of the `jurors`, with a number for each of the `judged`.
  mutating func judge(_ judged: [Int], by jurors: [Int], helps: [[Double]], tolerating f: Int) {
    var columns = judged.map { opinions[$0] ?? [:] }
    for column in columns.indices {
      columns[column] = columns[column].compactMapValues { opinion in
        let total = Self.spreadRetention * opinion.total
        return total < Self.minTotal ? nil : Opinion(sum: opinion.sum, spread: opinion.spread, total: total)
      }
    }
    for (juror, helps) in zip(jurors, helps) {
      let others = judged.indices.filter { judged[$0] != juror }
      guard others.count >= 2 * f else { continue }
      // Among only 2f numbers, the median could be half of an attacker's, which would raise all spreads for good.
      let center = median(of: others.map { helps[$0] } + (others.count == 2 * f ? [0] : [])) ?? 0
      let spreads = others.map { column in
        let known = columns[column][juror] ?? Opinion()
        let difference = helps[column] - center
        let earlier = Double(known.total) * Double(known.spread) * Double(known.spread)
        return ((earlier + difference * difference) / (Double(known.total) + 1)).squareRoot()
      }
      let scale = max(spreads.largest(after: f), .leastNormalMagnitude)
      for (column, spread) in zip(others, spreads) {
        var opinion = columns[column][juror] ?? Opinion()
        let verdict = min(max((helps[column] - center) / scale, Self.verdicts.lowerBound), Self.verdicts.upperBound)
        let added = verdict * (1 - Self.retention * Self.retention).squareRoot()
        opinion.sum = Float(Self.retention * Double(opinion.sum) + added)
        opinion.spread = min(Float(spread), .greatestFiniteMagnitude)
        opinion.total += 1
        columns[column][juror] = opinion
      }
    }
    for (sender, column) in zip(judged, columns) { opinions[sender] = column }
  }

  /// Forgets the opinions of all jurors but these.
  mutating func dismissJurors(otherThan kept: [Int]) {
    opinions = opinions.mapValues { $0.filter { kept.contains($0.key) } }
  }

  /// The standing of each of at least 2f + 1 `senders`: above 0, and at most 1.
  func weights(of senders: [Int], tolerating f: Int) -> [Double] {
    let references = senders.map { opinion(of: $0, rank: f + 1, tolerating: f) }
    let low = references.largest(after: senders.count - 1 - f)
    let room = 1 + references.largest(after: f) - low
    return senders.map { sender in
      let root = room / max(room, low - opinion(of: sender, rank: f, tolerating: f))
      return root * root
    }
  }

  /// The opinion of `sender` with this `rank`, from 1 for the best; 0 while at most f jurors have one.
  ///
  /// A juror that has judged far less often lately than others does not count, or attackers could preserve a good
  /// opinion by delaying its holder. In a small jury, the rank is at most the last that f jurors cannot lower.
  private func opinion(of sender: Int, rank: Int, tolerating f: Int) -> Double {
    guard let all = opinions[sender]?.values, all.count > f else { return 0 }
    let usualTotal = all.map { Double($0.total) }.largest(after: f)
    let jury = all.filter { Double($0.total) >= usualTotal / 2 }.map { Double($0.sum) }
    return jury.largest(after: min(rank, jury.count - f) - 1)
  }
}

// MARK: - Storing

extension Standing {
  /// The length of one juror's part of a record.
  private static let numbersPerJuror = 4

  /// The senders that have been judged.
  var senders: some Collection<Int> { opinions.keys }

  /// The opinions of `sender` as finite numbers, in the order of the jurors.
  func record(of sender: Int) -> [Float] {
    (opinions[sender] ?? [:]).sorted { $0.key < $1.key }.flatMap { [Float($0), $1.sum, $1.spread, $1.total] }
  }

  /// Takes the opinions in a `record(of:)`. It skips those that no run can have.
  mutating func restore(_ record: [Float], of sender: Int) {
    for start in stride(from: 0, through: record.count - Self.numbersPerJuror, by: Self.numbersPerJuror) {
      let opinion = Opinion(sum: record[start + 1], spread: record[start + 2], total: record[start + 3])
      guard let juror = Int(exactly: record[start]), opinion.total > 0 else { continue }
      opinions[sender, default: [:]][juror] = opinion
    }
  }
}
