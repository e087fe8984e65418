import Testing

@testable import ByzProtocol

@Suite struct DivergenceTests {
  /// The step at which a worker counts as diverged if its gradients at `lost` are not finite; nil if it completes the
  /// run.
  private func end(ofRunOf steps: Int, losing lost: (Int) -> Bool) -> Int? {
    var detector = DivergenceDetector(steps: steps)
    return (0..<steps).first { step in
      detector.record(isFinite: !lost(step))
      return detector.hasDiverged
    }
  }

  @Test func onlyAMajorityOfLostGradientsEndsAWorker() {
    #expect(end(ofRunOf: 1_000) { $0 % 2 == 0 } == nil)
    #expect(end(ofRunOf: 1_000) { (100..<110).contains($0) } == nil)
    #expect(end(ofRunOf: 1_000) { _ in true } == 10 && end(ofRunOf: 1_000) { $0 >= 100 } == 110)
    // 1, 2, 4, 5, ..., 16.
    #expect(end(ofRunOf: 1_000) { $0 % 3 > 0 } == 16)
  }

  @Test func aShortRunDivergesWithMostOfItsSteps() {
    #expect(end(ofRunOf: 1) { _ in true } == 0 && end(ofRunOf: 4) { _ in true } == 2)
    #expect(end(ofRunOf: 10) { $0 > 0 } == 6 && end(ofRunOf: 2) { $0 == 0 } == nil)
  }
}
