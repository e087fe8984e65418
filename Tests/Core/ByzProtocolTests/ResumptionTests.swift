import ByzAggregation
import ByzNumerics
import Testing

@testable import ByzProtocol

/// The steps whose checkpoints a server requests in order to resume.
@Suite struct ResumptionTests {
  private let configuration = ProtocolConfiguration(
    quorums: Quorums(servers: (5, 1), workers: (4, 1)),
    training: TrainingParameters(steps: 30, gatherEvery: 5, learningRate: LearningRate(initial: 1), momentum: nil),
    settings: ProtocolSettings(kind: .agreed), rule: Average(), dimension: 1)

  private func resumption(others saved: [Set<Int>]) -> Resumption {
    var resumption = Resumption(of: .server(0), from: [Checkpoint(step: 0, model: Vector([1]))], in: configuration)
    for (index, saved) in saved.enumerated() {
      _ = resumption.note(ResumeVote(saved: saved), from: .server(index + 1))
    }
    return resumption
  }

  @Test func aStepThatOneServerClaimsIsNotRequested() {
    var resumption = resumption(others: [[0, 20], [0], [0]])
    for _ in 0..<50 {
      resumption.noteRetry()
      #expect(resumption.wanted == nil)
    }
  }

  @Test func stepsWithFewClaimsAreRequestedOnlyAfterAWhile() {
    var resumption = resumption(others: [[0, 5, 10], [0, 5, 10], [0, 5]])
    let requested = (0..<24).map { _ in
      defer { resumption.noteRetry() }
      return resumption.wanted
    }
    // Only two servers claim step 10, which is enough only if their checkpoints are equal.
    #expect(requested == Array(repeating: 5, count: 20) + [10, 5, 10, 5])
  }

  @Test func checkpointsOfAnEarlierGenerationEvictNoNewOnes() {
    let abandoned = [60, 70, 80, 90, 97, 98, 99]
    #expect(Checkpoint.kept(of: abandoned + [10, 20], savedEvery: 10, at: 20) == Set(abandoned + [10, 20]))
    #expect(Checkpoint.kept(of: abandoned + [10, 20, 100], savedEvery: 10, at: 100) == [70, 80, 90, 97, 98, 99, 100])
  }

  /// The checkpoint of step 20 that one of 8 servers (f_ps = 2) serves in the end, if it has one of step `own`, and
  /// gets only `models` from others.
  private func checkpoint(from models: [[Float]], besides own: Int = 5, isSigned: Bool) -> Vector? {
    let configuration = ProtocolConfiguration(
      quorums: Quorums(servers: (8, 2), workers: (4, 1)), training: configuration.training,
      settings: ProtocolSettings(kind: isSigned ? .agreed : .paper), rule: Average(), dimension: 2)
    let zeros = Vector([0, 0])
    var machine = ServerMachine(0, configuration, model: zeros, resuming: [Checkpoint(step: own, model: zeros)])
    var actions = machine.handle(.start, at: .zero)
    for index in 0..<5 {
      _ = machine.handle(
        .received(.resumption(ResumeVote(saved: index < models.count ? [20] : [])), from: .server(index + 1)), at: .zero
      )
    }
    for _ in 0..<2 * Resumption.requestsForNewest {
      for case .send(.request(.checkpoint, 20), _) in actions {
        for (index, model) in models.enumerated() {
          _ = machine.handle(
            .received(.vector(.checkpoint, step: 20, Vector(model)), from: .server(index + 1)), at: .zero)
        }
      }
      actions = machine.handle(.timer(.resume), at: .zero)
    }
    return machine.resumption[20]?.model
  }

  @Test(arguments: [false, true]) func fewerCheckpointsAreEnoughIfTheyConfirmTheirMedian(isSigned: Bool) {
    #expect(checkpoint(from: [[1, 2], [1, 2], [1, 2]], isSigned: isSigned) == Vector([1, 2]))
    #expect(checkpoint(from: [[1, 9], [1, 2], [0, 2], [7, 0]], isSigned: isSigned) == Vector([1, 2]))
    // Any value of the second coordinate could be outside the range of honest servers.
    #expect(checkpoint(from: [[1, 0], [1, 0], [1, 1], [1, 1]], isSigned: isSigned) == nil)
    #expect(checkpoint(from: [[1, 2], [1, 2]], isSigned: isSigned) == nil)
    // One honest server that had fallen behind and two Byzantine ones cannot turn the run back.
    #expect(checkpoint(from: [[1, 2], [1, 2], [1, 2]], besides: 25, isSigned: isSigned) == nil)
  }

  /// Peers send only their models, so the optimizer's state comes from the server's nearest own checkpoint.
  @Test(arguments: [Momentum.Form.nesterov, .adam, .yogi])
  func aFetchedCheckpointKeepsTheOptimizer(form: Momentum.Form) throws {
    var training = self.configuration.training
    training.momentum = Momentum(coefficient: 0.9, form: form, at: .server)
    let configuration = ProtocolConfiguration(
      quorums: self.configuration.quorums, training: training, settings: ProtocolSettings(kind: .agreed),
      rule: Average(), dimension: 1)
    let own = [
      Checkpoint(step: 5, model: Vector([0]), momentum: Vector([1]), secondMoment: Vector([2])),
      Checkpoint(step: 10, model: Vector([0]), momentum: Vector([3]), secondMoment: Vector([4])),
    ]
    var machine = ServerMachine(0, configuration, model: Vector([0]), resuming: own)
    _ = machine.handle(.start, at: .zero)
    for index in 1...4 {
      _ = machine.handle(.received(.resumption(ResumeVote(saved: [20], ready: [20])), from: .server(index)), at: .zero)
    }
    _ = machine.handle(.timer(.resume), at: .zero)
    for index in 1...4 {
      _ = machine.handle(.received(.vector(.checkpoint, step: 20, Vector([7])), from: .server(index)), at: .zero)
    }

    let resumed = try #require(machine.checkpoints.last)
    let secondMoment: Vector? = form.isAdaptive ? Vector([4]) : nil
    #expect(resumed.step == 20)
    #expect(resumed.model == Vector([7]))
    #expect(resumed.momentum == Vector([3]))
    #expect(resumed.secondMoment == secondMoment)
  }

  /// At 1 Mbit/s, five checkpoints of a million parameters take 160 s, or 640 retries. `start_grace_ms` lasts 40.
  @Test(arguments: [(1, 40), (1_000_000, 640)]) func largeModelsDelayAStartFromStepZero(dimension: Int, retries: Int) {
    let configuration = ProtocolConfiguration(
      quorums: configuration.quorums, training: configuration.training, settings: ProtocolSettings(), rule: Average(),
      dimension: dimension)
    var resumption = Resumption(of: .server(0), from: [], in: configuration)
    for index in 1...3 { _ = resumption.note(ResumeVote(saved: [0, 10]), from: .server(index)) }
    for _ in 1..<retries { resumption.noteRetry() }
    #expect(resumption.delaysStart)
    resumption.noteRetry()
    #expect(!resumption.delaysStart)
  }
}
