import Testing

@testable import ByzHistory

@Suite struct LossIntervalTests {
  /// One loss of 10 among 99 of 0. The exact interval for one rare event reaches to 0.557.
  @Test func aSkewedLossHasASkewedInterval() throws {
    let interval = try #require(Estimate(mean: 0.1, standardError: 0.1).interval)
    #expect(abs(interval.lowerBound - 0.0141) < 1e-4)
    #expect(abs(interval.upperBound - 0.7099) < 1e-4)
  }

  @Test func aLossThatCanBeNegativeHasASymmetricOne() throws {
    #expect(Estimate(mean: 1, standardError: 1, isSigned: true).interval == (1 - 1.96)...(1 + 1.96))
  }
}
