import ByzNumerics
import ByzProtocol
import Testing

@testable import ByzAdversary

@Suite struct NetworkFaultTests {
  private let receivers: [NodeID] = [.worker(0), .worker(1), .worker(2), .worker(3)]

  @Test(arguments: [
    ("label-flip", Poison.flippedLabels), ("backdoor", .backdoor(target: 0, size: 0.1)),
    ("relabel", .relabel(source: 1, target: 7)),
  ])
  func poisonChangesEveryBatch(name: String, expected: Poison) {
    let actions = play(
      FaultSpecification(name: name, parameters: name == "label-flip" ? [:] : ["search": 0]), on: .worker(1),
      instead: otherActions + [.send(.vector(.momentum, step: 4, Vector([1])), to: [.server(0)])])
    for (action, original) in zip(actions, otherActions) {
      if case .computeGradient(let step, let draw, let poison, _, let parameters) = action {
        #expect(poison == expected)
        #expect("\(Action.computeGradient(step: step, draw: draw, at: parameters))" == "\(original)")
      } else {
        #expect("\(action)" == "\(original)")
      }
    }
    #expect(actions.count == otherActions.count + 1 && sent(actions).first?.vector == Vector([1]))
  }

  @Test func corruptDamagesItsShareOfMessages() {
    let original = Vector((0..<50).map(Float.init))
    var machine = FaultCatalogue.machine(
      Puppet(
        id: .server(2),
        script: (0..<200).map { [.send(.vector(.model, step: $0, original), to: receivers)] }
          + (0..<200).map { [.send(.request(.momentum, step: $0), to: receivers)] }),
      playing: FaultSpecification(name: "corrupt", parameters: ["share": 0.25, "bytes": 2]), in: configuration(),
      seed: 1)
    let vectors = (0..<200).flatMap { _ in machine.handle(.timer(.ending)) }
    let requests = (0..<200).flatMap { _ in machine.handle(.timer(.ending)) }
    #expect(vectors.count == 800 && requests.count == 800)
    let damaged = sent(vectors).filter { $0.vector != original }
    for message in damaged {
      let differing = zip(message.vector.elements, original.elements).count { $0.bitPattern != $1.bitPattern }
      #expect((1...2).contains(differing))
    }
    let garbled = { (actions: [Action]) in
      actions.compactMap { action -> [Damage]? in
        guard case .garble(_, let receivers, let damages) = action, receivers.count == 1 else { return nil }
        return damages
      }
    }
    // A quarter of 800 messages, half of them in the header. Requests have only a header.
    #expect(abs(damaged.count - 100) < 35 && abs(garbled(vectors).count - 100) < 35)
    #expect(abs(garbled(requests).count - 200) < 50)
    for damages in garbled(vectors) + garbled(requests) {
      #expect(damages.count == 2 && damages.allSatisfy { (0..<64).contains($0.byte) && $0.bits != 0 })
    }
  }
}
