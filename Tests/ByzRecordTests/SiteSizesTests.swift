import ByzMetrics
import ByzNumerics
import ByzProtocol
import ByzTopology
import Testing

@testable import ByzRecord

@Suite struct SiteSizesTests {
  private static let app = "model={flower: app, tensors: {w: [2]}, optimizer: own, loop: own}"

  private func warnings(_ sizes: [Int?], _ assignments: String...) throws -> String {
    let text = """
      model: {python: a.py, tensors: {w: [2]}}
      training: {steps: 100, batch: 32}
      servers: {count: 1}
      workers: {count: \(sizes.count), byzantine: 1}
      """
    let topology = try Topology(yaml: text, file: "/t.yaml", overriding: assignments)
    let workers = sizes.enumerated().map { index, size in
      RunSummary.Node(id: "worker-\(index)", honest: true, step: 100, restarts: 0, trainingExamples: size)
    }
    return (SiteSizes(of: workers, in: topology)?.warnings ?? []).joined(separator: "\n")
  }

  @Test func anAppIsToldTheLineToAddUntilItHasIt() throws {
    let sizes = [64, 128, 64, 64]
    #expect(try warnings(sizes, Self.app).contains("'examples_per_round: 128'"))
    #expect(try warnings(sizes, Self.app, "training.examples_per_round=10").contains("'examples_per_round: 128'"))
    #expect(try warnings(sizes, Self.app, "training.examples_per_round=128") == "")
    #expect(try warnings([64, 100, 64, 64], Self.app) == "")
    #expect(try warnings(sizes) == "")
  }

  @Test func aSiteWithMostOfTheDataMustBeTrustedOrCountsAsOne() throws {
    let text = try warnings([40, 900, 50, 10])
    #expect(text.contains("worker-1 reports 90 % of all examples"))
    #expect(text.contains("worker-3 repeats its 10 examples about 320 times"))
    #expect(text.contains("do without more weight for it. Otherwise they must trust it"))
  }

  @Test func noShareIsStatedWhileASizeIsUnknown() throws {
    #expect(try warnings([40, 900, nil, 10]) == "")
  }
}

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
