import ByzProtocol
import Testing

@Suite struct LearningRateTests {
  @Test func risesAndFalls() {
    var training = TrainingParameters()
    training.learningRate = LearningRate(initial: 0.5, decaySteps: 4)
    #expect((0..<5).map(training.rate) == [0.5, 0.4, 0.5 / 1.5, 0.5 / 1.75, 0.25])
    training.warmupSteps = 4
    #expect((0..<5).map(training.rate) == [0.125, 0.2, 0.5 / 1.5 * 0.75, 0.5 / 1.75, 0.25])
  }

  @Test func theCooldownCountsGradientsAndEndsWithTheRun() {
    var training = TrainingParameters()
    training.learningRate = LearningRate(initial: 1)
    training.steps = 6
    training.cooldownSteps = 4
    #expect((0..<6).map(training.rate) == [1, 1, 1, 0.75, 0.5, 0.25])
    training.localSteps = 2
    #expect((0..<6).map(training.rate) == [2, 2, 2, 2, 2, 1])
  }
}
