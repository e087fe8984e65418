import ByzMetrics
import ByzNumerics
import ByzProtocol
import Testing

@testable import ByzRunStore

@Suite struct WorkerDeviationsTests {
  private func deviation(of last: [Float], from others: [[Float]]) throws -> Deviation {
    let inputs = (others + [last]).map { Vector($0) }
    var deviations = WorkerDeviations()
    let sample = AggregationSample(of: inputs, tolerating: 1, aggregate: inputs[0])
    deviations.add(sample, from: inputs.indices.map { .worker($0) })
    return try #require(deviations.means["worker-\(others.count)"])
  }

  /// The median is (4, 0), and the median distance from it is 1.
  @Test func aReversedMomentumIsFarAndOpposed() throws {
    let found = try deviation(of: [-4, 0], from: [[4, 1], [4, -1], [4, 0], [5, 0]])
    #expect(found == Deviation(distance: 8, cosine: -1))
  }

  /// The median is 0.
  @Test func anAttackerAndItsVictimDoNotSetTheUsualDistance() throws {
    #expect(try deviation(of: [9], from: [[-9], [-1], [1]]).distance == 9)
  }

  @Test(arguments: [0, Float.greatestFiniteMagnitude]) func noVectorEscapesTheMeasurement(element: Float) throws {
    #expect(try deviation(of: [element, element], from: [[1, 1], [1, 1], [1, 1]]).distance == 1e6)
  }
}
