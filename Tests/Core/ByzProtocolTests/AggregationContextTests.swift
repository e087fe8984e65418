import ByzAggregation
import ByzNumerics
import Testing

@testable import ByzProtocol

/// Returns its inputs as the aggregate: the previous aggregate plus one, and a number from the seed.
private struct RevealingRule: AggregationRule {
  var memorySize: RuleMemory.Size? { RuleMemory.Size(savesVector: true) }

  let specification = Average().specification
  func violation(inputs count: Int, tolerating f: Int) -> String? { nil }
  func guarantee(inputs count: Int, tolerating f: Int, dimension: Int) -> Guarantee { Guarantee(remark: "") }
  func aggregate(_ inputs: [Vector], tolerating f: Int, in context: AggregationContext) -> Aggregate {
    aggregate(inputs, tolerating: f, in: context, after: RuleMemory())
  }

  func aggregate(
    _ inputs: [Vector], tolerating f: Int, in context: AggregationContext, updating memory: inout RuleMemory
  ) -> Aggregate {
    let vector = Vector([(memory.saved?[0] ?? 0) + 1, Float(context.seed % 1000)])
    memory.saved = vector
    return Aggregate(vector: vector, selected: Array(inputs.indices))
  }
}

/// The inputs that a server gives its rule besides momentums.
@Suite struct AggregationContextTests {
  /// The models of a single server after each of three steps.
  private func models(seed: UInt64) -> [Vector] {
    let configuration = ProtocolConfiguration(
      quorums: Quorums(servers: (1, 0), workers: (1, 0)),
      training: TrainingParameters(
        steps: 10, gatherEvery: 10, learningRate: LearningRate(initial: 1), momentum: nil),
      settings: ProtocolSettings(), rule: RevealingRule(), dimension: 2, seed: seed)
    var server = ServerMachine(0, configuration, model: Vector([0, 0]))
    _ = server.handle(.start, at: .zero)
    return (0..<3).map { step in
      _ = server.handle(.received(.vector(.momentum, step: step, Vector([0, 0])), from: .worker(0)), at: .zero)
      return server.model
    }
  }

  @Test func aRuleGetsItsLastAggregate() {
    // Aggregates of 1, 2 and 3, one after the other.
    #expect(models(seed: 1).map { $0[0] } == [-1, -3, -6])
  }

  @Test func seedsFollowFromTheRunAndTheStep() {
    let first = models(seed: 1)
    let again = models(seed: 1)
    let other = models(seed: 2)
    #expect(first == again && first != other)
    let seeds = zip(first, [Vector([0, 0])] + first).map { $1[1] - $0[1] }
    #expect(Set(seeds).count == 3)
  }
}
