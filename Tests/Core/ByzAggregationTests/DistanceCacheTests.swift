import ByzNumerics
import Testing

@testable import ByzAggregation

@Suite struct DistanceCacheTests {
  private static let length = 5_000

  private func bits(of matrix: DistanceMatrix) -> [UInt64] {
    (0..<matrix.count).flatMap { row in (0..<matrix.count).map { matrix[row, $0].bitPattern } }
  }

  /// The inputs are drawn from a changing pool, so they overlap with earlier ones in any order, and contain copies.
  @Test(arguments: [1, 2]) func distancesHaveTheSameBitsAsWithoutTheCache(threads: Int) {
    var generator = SeededGenerator(seed: 3)
    func draw() -> Vector { Vector((0..<Self.length).map { _ in generator.normal() }) }
    var pool = (0..<12).map { _ in draw() }
    let cache = DistanceCache()
    for round in 0..<100 {
      let replaced = generator.index(below: pool.count)
      pool[replaced] = draw()
      let inputs = (0...generator.index(below: 11)).map { _ in pool[generator.index(below: pool.count)] }
      let cached = cache.squaredDistances(between: inputs, threads: threads)
      #expect(bits(of: cached) == bits(of: DistanceMatrix(squaredBetween: inputs)), "round \(round)")
    }
  }

  @Test func anOverwrittenVectorIsMeasuredAgain() {
    let inputs = [Vector(repeating: 0, count: Self.length), Vector(repeating: 1, count: Self.length)]
    let cache = DistanceCache()
    #expect(cache.squaredDistances(between: inputs)[0, 1] == Double(Self.length))
    Vector.overwrite([inputs[1]]) { $0[0].update(repeating: 2, count: Self.length) }
    #expect(cache.squaredDistances(between: inputs)[0, 1] == Double(4 * Self.length))
  }
}
