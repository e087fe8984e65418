import ByzAggregation
import ByzNumerics
import Testing

@testable import ByzProtocol

@Suite struct WorkTests {
  @Test func theBatchShrinksFirst() {
    let full = WorkSize(batch: 32, localSteps: 10)
    #expect(full.reduced(to: 1) == full)
    #expect(full.reduced(to: 0.5) == WorkSize(batch: 16, localSteps: 10))
    #expect(full.reduced(to: 0.025) == WorkSize(batch: 2, localSteps: 4))
    #expect(full.reduced(to: 1e-6) == WorkSize(batch: 2, localSteps: 1))
    #expect(WorkSize(batch: 1, localSteps: 100).reduced(to: 0.29) == WorkSize(batch: 1, localSteps: 29))
  }

  @Test func aSmallerBatchWeighsLess() {
    var estimator = MomentumEstimator(TrainingParameters(), after: Vector([1]))
    #expect(abs(estimator.update(gradient: Vector([3]), at: Vector([0]), share: 0.5)[0] - (0.95 + 0.05 * 3)) < 1e-6)
  }

  @Test(arguments: [Momentum.Form.dampened, .classical], [1, 0.1])
  func aNewMembersMomentumIsAsLongAsOthers(form: Momentum.Form, share: Double) {
    var training = TrainingParameters()
    training.momentum = Momentum(coefficient: 0.9, form: form)
    var estimator = MomentumEstimator(training)
    estimator.join(at: 500)
    for _ in 0..<30 {
      let sent = estimator.update(gradient: Vector([2]), at: Vector([0]), share: share)[0]
      #expect(abs(sent - (form == .dampened ? 2 : 20)) < 1e-3)
    }
  }
}
