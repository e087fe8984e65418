import ByzNumerics
import Testing

@testable import ByzAdversary

struct CensoringTests {
  /// Workers 0 to 2 have the leading deviations. Their values point up in the first coordinate, and down in the second.
  @Test(arguments: [Float(1), -1]) func erasesOnlyValuesThatOpposeIt(sign: Float) {
    let honest = [[9, -9], [8, -8], [0, 0], [-1, 1], [-2, 2]].map { Vector($0).scaled(by: sign) }
    let deviations = [3, 2, 1, -1, -2].map { Optional(Vector(repeating: sign * $0, count: 2)) }
    let far = Vector(repeating: sign * 300, count: 2)
    let forgery = Censoring.forgery(
      along: Vector(repeating: sign, count: 2), honest: honest, deviations: deviations, far: far, copies: 2,
      tolerating: 2)
    #expect(forgery == Vector([300, 0]).scaled(by: sign))
  }

  /// The largest honest value is 9, and the largest honest deviation 3.
  @Test(arguments: [(Float(0), Float(14)), (4, 10), (50, 9)]) func sendsOnlyWhatItsLeadNeeds(own: Float, sent: Float) {
    let forgery = Censoring.forgery(
      along: Vector([1]), honest: [9, 8, 0, -1, -2].map { Vector([$0]) },
      deviations: [3, 2, 1, -1, -2].map { Vector([$0]) }, far: Vector([300]), lead: (Vector([own]), Vector([2])),
      copies: 2, tolerating: 2)
    #expect(forgery == Vector([sent]))
  }
}
