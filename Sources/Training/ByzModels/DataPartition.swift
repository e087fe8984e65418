import ByzNumerics
import ByzSchema
import ByzText

/// How training examples are divided among the workers, including Byzantine ones.
///
/// Equal arguments give equal shares, so each node computes its own share without communication.
package struct DataPartition: Hashable, Sendable {
  /// The methods of division.
  package enum Kind: String, CaseIterable, Sendable {
    /// Random shares of equal size.
    case equal
    /// Shares of every class are drawn from a Dirichlet distribution.
    ///
    /// Source: Hsu, Qi and Brown, "Measuring the Effects of Non-Identical Data Distribution for Federated Visual
    /// Classification" (arXiv 1909.06335); by classes, as Li et al., "Federated Learning on Non-IID Data Silos" (ICDE
    /// 2022, arXiv 2102.02079).
    case dirichlet
    /// Examples are sorted by class and cut into equal parts. Each worker gets the same number of random parts.
    ///
    /// Source: McMahan et al., "Communication-Efficient Learning of Deep Networks from Decentralized Data" (AISTATS
    /// 2017, arXiv 1602.05629), section 3.
    case classes
    /// Random shares of decreasing size: worker i gets (i + 1)^-s of what worker 0 gets.
    case sizes
    /// Each worker uses all examples in its directory.
    case own

    package var parameter: Parameter? {
      switch self {
      case .equal, .own: nil
      case .dirichlet:
        requiredParameter(
          "alpha", "the distribution's parameter (a smaller one gives more label skew)", in: 0.01...1e6)
      case .classes:
        requiredParameter("count", "how many parts of the sorted examples a worker gets", in: 1...256, isInteger: true)
      case .sizes: requiredParameter("exponent", "how fast the sizes decrease", in: 0...10)
      }
    }

    private func requiredParameter(
      _ name: String, _ explanation: String, in range: ClosedRange<Double>, isInteger: Bool = false
    ) -> Parameter {
      Parameter(name: name, isRequired: true, explanation: explanation, range: range, isInteger: isInteger)
    }
  }

  /// The method.
  package let kind: Kind
  /// The value of its parameter; 0 if it has none.
  package let value: Double

  /// A method with its parameter.
  package init(_ kind: Kind, _ value: Double = 0) {
    self.kind = kind
    self.value = value
  }

  /// Equal shares.
  package static let equal = DataPartition(.equal)

  /// Divides examples among workers.
  ///
  /// - Parameters:
  ///   - labels: the class of each example.
  ///   - workers: the number of workers, at least 1.
  ///   - seed: the run's seed.
  /// - Returns: the ascending indices of each worker's examples. Shares are disjoint and contain all examples, except
  ///   that with `own` every worker has all. No share is empty, unless there are fewer examples than workers.
  package func shares(of labels: [UInt8], among workers: Int, seed: UInt64) -> [[Int]] {
    if kind == .own { return Array(repeating: Array(labels.indices), count: workers) }
    var generator = SeededGenerator(seed: seed, path: [RandomPurpose.partition])
    let order = generator.permutation(of: labels.count)
    var shares = [[Int]](repeating: [], count: workers)
    switch kind {
    case .own: break
    case .equal:
      let ends = (0...workers).map { $0 * (labels.count / workers) + min($0, labels.count % workers) }
      shares = zip(ends, ends.dropFirst()).map { Array(order[$0..<$1]) }
    case .sizes:
      let weights = (1...workers).map { ElementaryFunctions.exp(-value * ElementaryFunctions.log(Double($0))) }
      shares = Self.cut(order, by: weights)
    case .classes:
      let sorted = Self.byClass(order, labels).flatMap(\.self)
      let count = Int(value)
      let parts = Self.cut(sorted, by: Array(repeating: 1, count: workers * count))
      for (position, part) in generator.permutation(of: parts.count).enumerated() {
        shares[position / count] += parts[part]
      }
    case .dirichlet:
      for members in Self.byClass(order, labels) {
        let weights = (0..<workers).map { _ in Self.gamma(value, &generator) }
        for (worker, part) in Self.cut(members, by: weights).enumerated() { shares[worker] += part }
      }
    }
    for worker in shares.indices where shares[worker].isEmpty {
      let richest = shares.indices.max { shares[$0].count < shares[$1].count }
      if let richest, shares[richest].count > 1 { shares[worker].append(shares[richest].removeLast()) }
    }
    return shares.map { $0.sorted() }
  }

  /// Divides `count` examples into random shares with the same distribution (IID).
  ///
  /// Sizes differ by at most one; the first workers have the larger shares. With fewer examples than workers, the last
  /// shares are empty.
  package static func independent(of count: Int, among workers: Int, seed: UInt64) -> [[Int]] {
    equal.shares(of: Array(repeating: 0, count: count), among: workers, seed: seed)
  }

  /// The indices of `count` random examples, which take the classes in turn for as long as these have examples.
  static func sample(_ count: Int, evenlyAmong labels: [UInt8], seed: UInt64) -> [Int] {
    var generator = SeededGenerator(seed: seed, path: [RandomPurpose.publicExamples])
    let classes = byClass(generator.permutation(of: labels.count), labels)
    let turns = (0..<count).flatMap { turn in classes.filter { turn < $0.count }.map { $0[turn] } }
    return Array(turns.prefix(count))
  }

  private static func byClass(_ order: [Int], _ labels: [UInt8]) -> [[Int]] {
    var classes = [[Int]](repeating: [], count: 256)
    for index in order { classes[Int(labels[index])].append(index) }
    return classes.filter { !$0.isEmpty }
  }

  /// Divides `order` into parts with sizes in proportion to `weights`.
  private static func cut(_ order: [Int], by weights: [Double]) -> [[Int]] {
    let total = weights.reduce(0, +)
    var start = 0
    var sum = 0.0
    return weights.indices.map { index in
      sum += weights[index]
      let end = index == weights.count - 1 ? order.count : min(order.count, Int(sum / total * Double(order.count)))
      defer { start = end }
      return Array(order[start..<end])
    }
  }

  /// Draws a positive number from the gamma distribution with the shape `alpha`.
  ///
  /// Source: Marsaglia and Tsang, "A Simple Method for Generating Gamma Variables" (ACM TOMS 26(3), 2000).
  private static func gamma(_ alpha: Double, _ generator: inout SeededGenerator) -> Double {
    func logarithm() -> Double { ElementaryFunctions.log(Double(generator.next() >> 11 + 1) * 0x1p-53) }
    if alpha < 1 {
      let power = ElementaryFunctions.exp(logarithm() / alpha)
      return max(gamma(alpha + 1, &generator) * power, .leastNormalMagnitude)
    }
    let d = alpha - 1 / 3.0
    while true {
      let x = Double(generator.normal())
      let root = 1 + x / (9 * d).squareRoot()
      guard root > 0 else { continue }
      let v = root * root * root
      if logarithm() < x * x / 2 + d - d * v + d * ElementaryFunctions.log(v) { return d * v }
    }
  }
}

extension DataPartition: CustomStringConvertible {
  /// The partition as in a topology, for example `dirichlet:alpha=0.1`.
  package var description: String { specification.description }

  /// The settings on which all nodes must agree; empty for equal shares.
  package var digestInput: [String] { self == .equal ? [] : ["partition \(self)"] }

  private var specification: Specification {
    Specification(name: kind.rawValue, parameters: kind.parameter.map { [$0.name: value] } ?? [:])
  }
}

extension DataPartition {
  /// Reads the field `partition` of a section `data`. Returns equal shares if it is missing or invalid.
  package static func read(_ field: Field) -> DataPartition {
    let named = field.specification(called: "partition", example: "dirichlet", "alpha") { name in
      Kind(rawValue: name)?.parameter?.name
    }
    guard let named else { return .equal }
    guard let kind = Kind(rawValue: named.name) else {
      let names = Kind.allCases.map { kind in kind.parameter.map { "\(kind):\($0.name)=NUMBER" } ?? "\(kind)" }
      field.report(Vocabulary.partition.problem(withUnknown: named.name, among: names))
      return .equal
    }
    if let violation = (kind.parameter.map { [$0] } ?? []).violation(of: named.parameters, for: named.name) {
      field.report(violation)
    }
    return DataPartition(kind, named.parameters.values.first ?? 0)
  }
}
