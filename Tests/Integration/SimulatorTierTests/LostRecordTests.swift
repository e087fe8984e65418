import ByzProtocol
import ByzTopology
import Synchronization
import TestSupport
import Testing

@testable import ByzSimulation
@testable import ByzSwarm

/// Four sites, of which the one with the index i has server-i and worker-i. Site 3 attacks.
///
/// 1. Sites 0, 2 and 3 certify a model while site 1 is cut off.
/// 2. Site 2 loses its disk. Site 3 pretends that nothing has happened yet, and signs everything again.
/// 3. Now site 0 is cut off, and the other three begin the run.
/// 4. The network heals.
@Suite(.slow) struct LostRecordTests {
  private static let yaml = """
    model: {analytic: quadratic, dimension: 3}
    training: {steps: 2}
    quorum: {start_grace_ms: 300}
    servers: {count: 4, byzantine: 1}
    workers: {count: 4, byzantine: 1}
    simulation:
      restarts:
        - {node: server-2, at_ms: 20000, after_ms: 100, disk: false}
        - {node: worker-2, at_ms: 20000, after_ms: 100, disk: false}
        - {node: server-3, at_ms: 20000, after_ms: 100, disk: true}
        - {node: worker-3, at_ms: 20000, after_ms: 100, disk: true}
    """

  /// The statement of each honest server's certificate.
  private final class Results: Sendable {
    let statements = Mutex<[NodeID: Statement]>([:])
  }

  /// A node behind the attacker's network.
  private struct CutMachine: Machine {
    var machine: any Machine
    let results: Results

    var id: NodeID { machine.id }
    var checkpoints: [Checkpoint] { machine.checkpoints }
    var keptVectors: [Message] { machine.keptVectors }
    func checkInvariants() -> String? { machine.checkInvariants() }
    func holds(_ kind: VectorKind, of step: Int, by author: NodeID) -> Bool {
      machine.holds(kind, of: step, by: author)
    }

    mutating func handle(_ event: Event, at time: Duration) -> [Action] {
      if case .received(let message, let sender, _) = event, isDropped(message, from: sender, at: time) { return [] }
      let actions = machine.handle(event, at: time)
      for case .persistResult(let certificate) in actions where id.role == .server && id.index != 3 {
        results.statements.withLock { $0[id] = certificate.first?.statement }
      }
      return actions
    }

    private func isDropped(_ message: Message, from sender: NodeID, at time: Duration) -> Bool {
      let isBeforeLoss = time < .seconds(20)
      switch message {
      // The simulator takes no disk from a node that has its result.
      case .done, .statements(.finalModel, _): if isBeforeLoss, id.index == 2 { return true }
      default: break
      }
      let cutOff = isBeforeLoss ? 1 : 0
      return time < .seconds(40) && (id.index == cutOff) != (sender.index == cutOff)
    }
  }

  private func results(noticingLoss: Bool) throws -> [Statement] {
    let results = Results()
    var hooks = Simulation.Hooks.identity
    hooks.machine = { machine, _, _ in CutMachine(machine: machine, results: results) }
    hooks.disk = { disk in
      if !disk.isReplacement {
        disk = Disk()
        disk.reserved = SigningPosition()
      }
      if !noticingLoss { disk.isReplacement = false }
    }
    _ = Swarm.run(try Topology(yaml: Self.yaml, file: "lost.yaml"), hooks: hooks)
    return results.statements.withLock { Array($0.values) }
  }

  @Test func allHonestServersGetTheFirstModel() throws {
    let results = try results(noticingLoss: true)
    #expect(results.count == 3)
    #expect(Set(results.map(\.hash)).count == 1)
  }

  @Test func aSiteThatTakesTheLossForANewRunCertifiesASecondModel() throws {
    let results = try results(noticingLoss: false)
    #expect(Set(results.map(\.hash)).count == 2)
    #expect(Set(results.map(\.generation)) == [0])
  }
}
