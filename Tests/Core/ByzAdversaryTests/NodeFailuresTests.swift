import ByzNumerics
import ByzProtocol
import ByzText
import Testing

@testable import ByzAdversary

/// The failures of server-0, in a run of three servers and two workers.
@Suite struct NodeFailuresTests {
  private let quorums = Quorums(servers: (3, 0), workers: (2, 0))
  private let workers: [NodeID] = [.worker(0), .worker(1)]

  private func failures(_ faults: [NodeID: [Specification]]) -> NodeFailures {
    NodeFailures(of: .server(0), faults: faults.mapValues { FaultSpecification($0) }, in: quorums, seed: 1)
  }

  private func planning(_ name: String, at steps: Double...) -> NodeFailures {
    failures([.server(0): steps.map { Specification(name: name, parameters: ["step": $0]) }])
  }

  /// A node whose links have had this failure since the time 0.
  private func suffering(_ kind: InjectedFailure.Kind, _ parameters: [String: Double]) -> NodeFailures {
    var node = failures([:])
    node.begin(InjectedFailure(kind, parameters), at: .zero)
    return node
  }

  private func update(_ step: Int) -> Action {
    .report(.updated(step: step, parameters: Vector([1]), contributors: [], selected: []))
  }

  private func model(_ step: Int) -> Action { .send(.vector(.model, step: step, Vector([1])), to: workers) }

  /// The steps of the failures that are due after `action`.
  private func due(after action: Action, at node: inout NodeFailures) -> [Int] {
    node.observe(action)
    var steps: [Int] = []
    while let failure = node.takeDue() { steps.append(failure.step) }
    return steps
  }

  /// How many vectors `actions` deliver.
  private func deliveries(_ actions: [Action]) -> Int { sent(actions).flatMap { $0.receivers }.count }

  @Test func aFailureIsDueOnceAtItsStep() {
    var node = planning("pause", at: 3, 0)
    let fired = [model(0), update(2), update(3), update(4)].map { due(after: $0, at: &node) }
    #expect(fired == [[0], [], [3], []])
    node.endProcess()
    let repeated = due(after: update(3), at: &node)
    #expect(repeated.isEmpty)
  }

  @Test func noIntroductionIsDropped() {
    var node = suffering(.drop, ["share": 1])
    let actions: [Action] = [
      .send(.statements(.incarnation, []), to: workers), .send(.statements(.firstStatement, []), to: workers), model(1),
    ]
    let counts = actions.map { node.transmit($0, at: .zero).count }
    #expect(counts == [1, 1, 0])
  }

  @Test func aDelayedMessageDoesNotCrossAPartition() {
    var node = suffering(.slow, ["ms": 10])
    _ = node.transmit(model(1), at: .zero)
    node.begin(InjectedFailure(.partition, ["ms": 100]), at: .milliseconds(5))
    let (due, _) = node.advance(to: .milliseconds(10))
    #expect(due.isEmpty)
  }

  @Test func aFailureIsDueIfItsStepIsSkipped() {
    let jumps: [Action] = [
      .report(.adopted(step: 5, parameters: Vector([1]), contributors: [])),
      .report(.resumed(step: 5, parameters: Vector([1]))), .report(.estimated(step: 4, loss: 1, contributors: [])),
    ]
    for jump in jumps {
      var node = planning("pause", at: 2, 5, 6)
      let fired = [jump, .notify(.finalModel(Vector([1]), contributors: []))].map { due(after: $0, at: &node) }
      #expect(fired == [[2, 5], [6]], "\(jump)")
    }
  }

  @Test func eachFailureOfAnEarlierProcessIsSkippedOnce() {
    var node = planning("restart", at: 2, 2, 3)
    node.skip(InjectedFailure(.restart, ["step": 2]))
    node.skip(InjectedFailure(.pause, ["step": 3]))
    let fired = due(after: update(9), at: &node)
    #expect(fired == [2, 3])
  }

  @Test func slowDelaysEachMessage() {
    var node = suffering(.slow, ["ms": 30, "spread_ms": 10])
    let immediate = (0..<50).flatMap { node.transmit(model($0), at: .zero) }
    #expect(immediate.isEmpty)
    let released = [29, 35, 40].map { deliveries(node.advance(to: .milliseconds($0)).due) }
    #expect(released[0] == 0)
    #expect((30...80).contains(released[1]))
    #expect(released[1] + released[2] == 100)
    #expect(node.nextTime == nil)
  }

  @Test(arguments: [(InjectedFailure.Kind.drop, 600, 0), (.duplicate, 1000, 0), (.reorder, 600, 200)])
  func aShareOfTheMessagesIsHit(kind: InjectedFailure.Kind, immediate: Int, late: Int) {
    var node = suffering(kind, ["share": 0.25])
    let first = (0..<400).flatMap { node.transmit(model($0), at: .zero) }
    let second = node.advance(to: .milliseconds(10)).due
    #expect(abs(deliveries(first) - immediate) < 60)
    #expect(abs(deliveries(second) - late) < 60)
  }

  @Test(arguments: [InjectedFailure.Kind.slow, .drop, .duplicate, .reorder])
  func aFailureOfTheLinksEnds(kind: InjectedFailure.Kind) {
    var node = suffering(kind, kind == .slow ? ["for_ms": 100] : ["for_ms": 100, "share": 1])
    #expect(node.nextTime == Duration.milliseconds(100))
    let during = node.transmit(model(1), at: .zero)
    #expect(deliveries(during) == (kind == .duplicate ? 4 : 0))
    _ = node.advance(to: .milliseconds(100))
    let after = node.transmit(model(2), at: .milliseconds(100))
    #expect(texts(after) == texts([model(2)]))
  }

  @Test func aPartitionSparesOnlyItsGroupUntilItEnds() {
    func partition(group: Double) -> [Specification] {
      [Specification(name: "partition", parameters: ["group": group])]
    }
    var node = failures([
      .server(0): partition(group: 1), .worker(1): partition(group: 1), .server(1): partition(group: 2),
    ])
    #expect(node.separatedPeers(by: InjectedFailure(.partition)) == quorums.peers(of: .server(0)))
    node.begin(InjectedFailure(.partition, ["group": 1, "ms": 300]), at: .zero)
    let outside: [NodeID] = [.server(1), .server(2), .worker(0)]
    let unreachable = quorums.nodeIDs.filter { node.isCutOff(from: $0) }
    #expect(unreachable == outside)
    let receivers = sent(node.transmit(model(1), at: .zero)).flatMap { $0.receivers }
    #expect(receivers == [.worker(1)])
    let reconnected = [299, 300].map { node.advance(to: .milliseconds($0)).reconnected }
    #expect(reconnected == [[], outside])
  }

  @Test(arguments: [false, true]) func delayedMessagesCanBeTakenUnlessTheProcessHasEnded(hasEnded: Bool) {
    var node = suffering(.slow, [:])
    for step in 1...2 { _ = node.transmit(model(step), at: .zero) }
    if hasEnded { node.endProcess() }
    let steps = sent(node.takeHeld()).map { $0.step }
    #expect(steps == (hasEnded ? [] : [1, 1, 2, 2]))
    #expect(node.nextTime == nil)
  }
}
