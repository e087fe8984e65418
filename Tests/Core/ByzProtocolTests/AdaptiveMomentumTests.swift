import ByzNumerics
import Foundation
import Testing

@testable import ByzProtocol

/// Adam and Yogi at a server.
@Suite struct AdaptiveMomentumTests {
  private func recursion(_ momentum: Momentum, first: Vector? = nil, second: Vector? = nil) -> MomentumRecursion {
    var training = TrainingParameters()
    training.momentum = momentum
    return MomentumRecursion(training, at: .server, state: first, secondMoment: second)
  }

  /// The naive version has no bound on the ratio of the moments. So this also shows that honest runs never reach it,
  /// not even with the growing gradients that come closest.
  @Test(arguments: [Momentum.Form.adam, .yogi], [(0.9, 0.99), (0.9, 0.82), (0, 0.82)])
  func directionsEqualTheFormulas(form: Momentum.Form, betas: (first: Double, second: Double)) {
    var momentum = Momentum(coefficient: betas.first, form: form, at: .server)
    momentum.beta2 = betas.second
    var generator = SeededGenerator(seed: 1)
    for growth in [0, 0.5, 0.9, 1, 1.1, 1.5] {
      var recursion = recursion(momentum)
      var m = 0.0
      var v = 0.0
      for step in 0..<40 {
        let g = Double(growth == 0 ? generator.normal() : Float(pow(growth, Double(step))))
        m = betas.first * m + (1 - betas.first) * g
        let sign = v == g * g ? 0 : copysign(1, v - g * g)
        v = form == .adam ? betas.second * v + (1 - betas.second) * g * g : v - (1 - betas.second) * g * g * sign
        let round = Double(step + 1)
        let correction = form == .adam ? sqrt(1 - pow(betas.second, round + 1)) / (1 - pow(betas.first, round + 1)) : 1
        let expected = correction * m / (sqrt(v) + momentum.tau)
        let found = Double(recursion.direction(of: Vector([Float(g)]), at: step)[0])
        #expect(abs(found - expected) < 1e-5, "step \(step) with the growth \(growth)")
      }
    }
  }

  /// Without the bound, the first direction would be 900, and the sum 9,000.
  @Test(arguments: [Momentum.Form.adam, .yogi]) func momentsOfDifferentServersGiveShortSteps(form: Momentum.Form) {
    let momentum = Momentum(coefficient: 0.9, form: form, at: .server)
    var recursion = recursion(momentum, first: Vector([1]), second: Vector([0]))
    let directions = (1000..<1100).map { recursion.direction(of: Vector([0]), at: $0)[0] }
    #expect(directions[0] <= 2.35)
    #expect(directions.reduce(0, +) < 25)
  }
}
