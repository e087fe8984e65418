import ByzAdversary
import ByzNumerics
import ByzProtocol
import Testing

@testable import ByzSimulation

/// The exact variance-to-norm ratio of honest vectors.
@Suite struct NoiseTests {
  /// Without attackers, a server that receives all gradients computes the exact value.
  @Test func aServerWithAllHonestMomentumsEstimatesExactly() throws {
    let topology = quadratic(servers: (1, 0), workers: (6, 0), steps: 400)
    var noise = HonestNoise(in: topology)
    var known: [Int: [Double]] = [:]
    for occurrence in watch(topology).occurrences {
      noise.note(occurrence)
      guard case .reported(.updated(let step, _, _, _, let sample)) = occurrence.what else { continue }
      #expect((sample == nil) == (step % 8 != 0))
      guard let estimate = sample?.noise().first else { continue }
      let values = noise.values(of: step)
      #expect(values.count == 2 && values.allSatisfy { abs($0 / estimate - 1) < 1e-4 }, "\(values), \(estimate)")
      known[step] = values
    }
    #expect(known.keys.sorted() == Array(stride(from: 8, through: 400, by: 8)))
  }

  @Test func momentumsOfAttackersDoNotCount() throws {
    let fault = FaultSpecification(name: "random", parameters: ["scale": 1e6])
    let topology = quadratic(servers: (1, 0), workers: (6, 1), steps: 8, faults: [.worker(5): fault])
    var noise = HonestNoise(in: topology)
    for occurrence in watch(topology).occurrences { noise.note(occurrence) }
    let values = noise.values(of: 8)
    #expect(values.count == 2 && values.allSatisfy { 0.01..<100 ~= $0 }, "\(values)")
  }
}
