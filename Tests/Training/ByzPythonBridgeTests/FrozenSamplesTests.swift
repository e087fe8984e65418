import ByzNumerics
import Testing

@testable import ByzPythonBridge

@Suite struct FrozenSamplesTests {
  private let tensors = [ParameterShape("frozen:a", [1]), ParameterShape("frozen:b", [1])]

  private func samples(seed: UInt64 = 1, _ projections: [Double]) throws -> FrozenSamples {
    try #require(FrozenSamples(seed: seed, areFromFile: false, values: [0.5, 1e-5], projections: projections))
  }

  @Test(arguments: [(0.005, nil), (0.05, "b")] as [(Double, Substring?)])
  func projectionsMayDifferByRounding(change: Double, expected: Substring?) throws {
    let own = try samples([1, 1, 1, 1, 1, 1, 0, 1, 1, 1])
    let other = try samples(seed: 2, [1, 1, 1, 1, 1, 1, change, 1, 1, 1])
    #expect(own.difference(from: other, among: tensors) == expected)
  }

  @Test func samplesWithoutProjectionsStayAsTheyWereStored() throws {
    let stored = try samples([])
    #expect(stored.yaml == "{seed: 1, from_file: false, samples: [0.5, 1e-05]}")
    #expect(!stored.isStale(seed: 2, areFromFile: true))
    #expect(try stored.difference(from: samples([1, 2, 3, 4, 5]), among: tensors) == nil)
  }

  @Test func anotherOriginNeedsANewDescription() throws {
    let own = try samples([1, 2, 3, 4, 5])
    #expect(!own.isStale(seed: 1, areFromFile: false))
    #expect(own.isStale(seed: 2, areFromFile: false))
    #expect(own.isStale(seed: 1, areFromFile: true))
  }
}
