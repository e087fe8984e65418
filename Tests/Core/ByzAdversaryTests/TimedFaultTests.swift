import ByzNumerics
import ByzProtocol
import ByzText
import Testing

@testable import ByzAdversary

/// Faults that act later, at some steps only, or together with others.
@Suite struct TimedFaultTests {
  private func machine(_ parts: [Specification], script: [[Action]]) -> any Machine {
    FaultCatalogue.machine(
      Puppet(id: .server(2), script: script), playing: FaultSpecification(parts), in: configuration(), seed: 1)
  }

  private func model(_ step: Int, _ element: Float = 1, to receivers: [NodeID] = [.worker(0)]) -> Action {
    .send(.vector(.model, step: step, Vector([element])), to: receivers)
  }

  private func timers(_ actions: [Action]) -> [(timer: Timer, milliseconds: Int)] {
    actions.compactMap { if case .schedule(let timer, let milliseconds) = $0 { (timer, milliseconds) } else { nil } }
  }

  /// Other faults do not repair a damaged message.
  @Test(arguments: ["arbitrary", "corrupt"]) func damagedMessagesStayDamaged(name: String) {
    let parts = [("corrupt", 1.0), (name, 0)].map { Specification(name: $0, parameters: ["share": $1]) }
    var machine = machine(parts, script: (0..<20).map { [.send(.request(.momentum, step: $0), to: [.server(0)])] })
    let actions = (0..<20).flatMap { _ in machine.handle(.timer(.ending)) }
    #expect(
      !actions.isEmpty && actions.allSatisfy { if case .garble = $0 { true } else { false } }, "\(texts(actions))")
  }

  @Test func scheduleSaysInWhichSteps() {
    let reversed = Specification(name: "reversed", parameters: ["scale": 2, "from": 2, "until": 4])
    let flip = Specification(name: "sign-flip", parameters: ["from": 3])
    var machine = machine([reversed, flip], script: (0..<6).map { [model($0, 1)] })
    let elements = (0..<6).map { _ in sent(machine.handle(.timer(.ending)))[0].vector[0] }
    #expect(elements == [1, 1, -2, 2, -1, -1])
  }

  @Test func eachFaultHasItsOwnTimers() {
    let parts = ["dawdle", "dawdle"].map { Specification(name: $0) }
    var machine = machine(parts, script: [[model(1)], [model(2)]])
    let first = timers(machine.handle(.start))
    let second = timers(machine.handle(.start))
    // The first fault sends the message, and the second delays it again.
    let third = timers(machine.handle(.timer(first[0].timer)))
    #expect(first.count == 1 && second.count == 1 && third.count == 1)
    #expect(Set([first, second, third].map { $0[0].timer }).count == 3)
    #expect(sent(machine.handle(.timer(third[0].timer))).map(\.step) == [1])
    let fourth = timers(machine.handle(.timer(second[0].timer)))
    #expect(sent(machine.handle(.timer(fourth[0].timer))).map(\.step) == [2])
  }

  @Test func faultsOfLinksDoNotChangeVectors() {
    for name in ["dawdle", "flood", "partial", "silent"] {
      var machine = machine([Specification(name: name)], script: (0..<50).map { [model($0, Float($0))] })
      var actions = (0..<50).flatMap { _ in machine.handle(.timer(.ending)) }
      for wait in timers(actions) { actions += machine.handle(.timer(wait.timer)) }
      for message in sent(actions) { #expect(message.vector == Vector([Float(message.step)]), "\(name)") }
    }
  }
}
