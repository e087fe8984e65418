import ByzModels
import ByzNumerics
import Testing

@Suite struct DataPartitionTests {
  @Test func sharesAreDisjointCoverEverythingAndDifferInSizeByAtMostOne() {
    var generator = SeededGenerator(seed: 21)
    for _ in 0..<500 {
      let count = generator.index(below: 300)
      let workers = 1 + generator.index(below: 20)
      let seed = generator.next()
      let shares = DataPartition.independent(of: count, among: workers, seed: seed)
      let label = Comment("\(count) examples, \(workers) workers, seed \(seed)")
      #expect(shares.count == workers, label)
      #expect(shares.flatMap { $0 }.sorted() == Array(0..<count), label)
      #expect(shares.allSatisfy { $0 == $0.sorted() }, label)
      #expect(shares.map(\.count).max()! - shares.map(\.count).min()! <= 1, label)
      #expect(shares == DataPartition.independent(of: count, among: workers, seed: seed), label)
    }
  }

  @Test func sharesDependOnTheSeed() {
    #expect(
      DataPartition.independent(of: 1_000, among: 7, seed: 1) != DataPartition.independent(of: 1_000, among: 7, seed: 2)
    )
  }

  /// Some data sets are sorted by class, so a share must come from the whole file.
  @Test func sharesComeFromTheWholeFile() {
    for share in DataPartition.independent(of: 10_000, among: 10, seed: 4) {
      // 500 of 1,000 examples are expected in the first half, with a standard deviation of 15.
      let inFirstHalf = share.count { $0 < 5_000 }
      #expect(abs(inFirstHalf - 500) < 75)
    }
  }

  private static let unequal = [
    DataPartition(.dirichlet, 0.01), DataPartition(.dirichlet, 1), DataPartition(.classes, 1),
    DataPartition(.classes, 3),
    DataPartition(.sizes, 0), DataPartition(.sizes, 2),
  ]

  @Test(arguments: unequal) func unequalSharesAreDisjointAndCoverEverything(partition: DataPartition) {
    var generator = SeededGenerator(seed: 31)
    for _ in 0..<100 {
      let workers = 1 + generator.index(below: 20)
      let labels = (0..<generator.index(below: 400)).map { _ in UInt8(generator.index(below: 7)) }
      let shares = partition.shares(of: labels, among: workers, seed: 3)
      #expect(shares.count == workers && shares.flatMap(\.self).sorted() == Array(labels.indices))
      #expect(
        shares.allSatisfy { $0 == $0.sorted() } && shares == partition.shares(of: labels, among: workers, seed: 3))
      #expect(labels.count < 2 * workers || shares.allSatisfy { !$0.isEmpty }, "\(partition)")
    }
  }

  /// 1,000 examples of each of ten classes.
  private let labels = (0..<10_000).map { UInt8($0 % 10) }

  private func classes(_ partition: DataPartition, workers: Int = 10) -> [[Int]] {
    partition.shares(of: labels, among: workers, seed: 8).map { share in
      (0..<10).map { label in share.count { labels[$0] == label } }
    }
  }

  @Test func sharesHaveFewClasses() {
    #expect(classes(DataPartition(.classes, 1)).allSatisfy { $0.sorted().last == 1_000 && $0.reduce(0, +) == 1_000 })
    #expect(classes(DataPartition(.classes, 2)).allSatisfy { counts in counts.count { $0 > 0 } <= 2 })
  }

  @Test func smallerAlphaMakesSharesMoreUnequal() {
    // On average, a worker gets 100 examples of each class, with a standard deviation of 1,000 sqrt(0.1 * 0.9 / (10
    // alpha + 1)).
    for (alpha, deviation) in [(0.1, 212.1), (1, 90.5), (100, 9.5)] {
      let counts = classes(DataPartition(.dirichlet, alpha)).flatMap(\.self).map(Double.init)
      let measured = (counts.reduce(0) { $0 + ($1 - 100) * ($1 - 100) } / 100).squareRoot()
      #expect(abs(measured / deviation - 1) < 0.3, "alpha \(alpha): \(measured)")
    }
  }

  @Test func sizesFollowThePowerLaw() {
    let sizes = DataPartition(.sizes, 1).shares(of: labels, among: 4, seed: 1).map(\.count)
    #expect(sizes == [4_800, 2_400, 1_600, 1_200])
    #expect(DataPartition(.own).shares(of: [1, 1], among: 3, seed: 1) == [[0, 1], [0, 1], [0, 1]])
  }
}
