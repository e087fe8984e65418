import ByzNumerics
import ByzProtocol
import ByzTransport
import Foundation
import Synchronization
import Testing

/// Nodes that wait only for each other: a missed wake-up stalls the run.
@Suite(.timeLimit(.minutes(10))) struct WaitingTests {
  private struct Stall: Error {
    let node: NodeID
    let round: Int
    let heard: Int
  }

  /// The number of messages in each burst. All nodes know them.
  private struct Plan {
    static let rounds = 100
    /// Vectors of each of the 4 workers, by round.
    private(set) var momentums: [[Int]] = []
    private(set) var models: [Int] = []

    init(seed: UInt64) {
      var generator = SeededGenerator(seed: seed)
      for _ in 0..<Self.rounds {
        momentums.append((0..<4).map { _ in 1 + generator.index(below: 3) })
        models.append(1 + generator.index(below: 3))
      }
    }
  }

  /// The messages of a node in a round: vectors, and one without a vector.
  private static func burst(_ kind: VectorKind, round: Int, count: Int, by node: NodeID, dimension: Int) -> [Message] {
    (0..<count).map { index in
      let element = Float(100 * round + 10 * index + node.index)
      return .vector(kind, step: 3 * round + index, Vector(repeating: element, count: dimension))
    } + [kind == .momentum ? .request(.model, step: 3 * round) : .done([])]
  }

  /// Runs all rounds as `node`. When it has received all `expected` messages of a round, in each sender's order, it
  /// calls `answer` from within the poll, as nodes do.
  private static func take(
    _ transport: Transport, as node: NodeID, hearing expected: (Int) -> [NodeID: [Message]],
    answer: (Int) throws -> Void
  ) throws {
    var round = 0
    var heard = [NodeID: [Message]]()
    var last = ContinuousClock.now
    while round < Plan.rounds {
      try transport.poll(atMost: 20_000) { event in
        guard case .event(.received(let message, let sender, _)) = event else { return }
        last = .now
        heard[sender, default: []].append(message)
        guard round < Plan.rounds, heard == expected(round) else { return }
        try answer(round)
        round += 1
        heard = [:]
      }
      // Only a missed wake-up takes this long.
      guard ContinuousClock.now - last < .seconds(19) else {
        throw Stall(node: node, round: round, heard: heard.values.reduce(0) { $0 + $1.count })
      }
    }
  }

  private static func transport(of node: NodeID, in network: TestNetwork) throws -> Transport {
    // The other servers do not run. Attempts to reach them would cause wake-ups.
    try Transport(network.codec(node), endpoints: network.endpoints.filter { $0.key == .server(0) })
  }

  private static func serve(_ network: TestNetwork, _ plan: Plan) throws {
    let transport = try transport(of: .server(0), in: network)
    let workers = (0..<4).map(NodeID.worker)
    let dimension = network.configuration.dimension
    func expected(_ round: Int) -> [NodeID: [Message]] {
      let bursts = workers.map {
        burst(.momentum, round: round, count: plan.momentums[round][$0.index], by: $0, dimension: dimension)
      }
      return Dictionary(uniqueKeysWithValues: zip(workers, bursts))
    }
    try take(transport, as: .server(0), hearing: expected) { round in
      for message in burst(.model, round: round, count: plan.models[round], by: .server(0), dimension: dimension) {
        try transport.send(message, to: workers)
      }
    }
  }

  private static func work(_ worker: NodeID, _ network: TestNetwork, _ plan: Plan) throws {
    let transport = try transport(of: worker, in: network)
    let dimension = network.configuration.dimension
    func speak(_ round: Int) throws {
      guard round < Plan.rounds else { return }
      let count = plan.momentums[round][worker.index]
      for message in burst(.momentum, round: round, count: count, by: worker, dimension: dimension) {
        try transport.send(message, to: [.server(0)])
      }
    }
    func expected(_ round: Int) -> [NodeID: [Message]] {
      [.server(0): burst(.model, round: round, count: plan.models[round], by: .server(0), dimension: dimension)]
    }
    try speak(0)
    try take(transport, as: worker, hearing: expected) { try speak($0 + 1) }
  }

  /// Runs each of `parts` on its own thread. Returns their errors.
  private func onThreads(_ parts: [@Sendable () throws -> Void]) -> [any Error] {
    final class Failures: Sendable {
      let all = Mutex<[any Error]>([])
    }
    let failures = Failures()
    let group = DispatchGroup()
    for part in parts {
      group.enter()
      Thread.detachNewThread {
        do { try part() } catch { failures.all.withLock { $0.append(error) } }
        group.leave()
      }
    }
    group.wait()
    return failures.all.withLock { $0 }
  }

  /// Small vectors, shared ones, and ones that fill the buffers of a connection.
  @Test(arguments: [(Medium.ipc, 8), (.tcp, 8), (.ipc, 10_000), (.tcp, 60_000)])
  func noWakeUpIsMissed(over medium: Medium, dimension: Int) throws {
    let network = try TestNetwork(medium, dimension: dimension)
    let plan = Plan(seed: UInt64(dimension))
    let workers = (0..<4).map(NodeID.worker).map { id in { @Sendable in try Self.work(id, network, plan) } }
    let failures = onThreads(workers + [{ try Self.serve(network, plan) }])
    #expect(failures.isEmpty, "\(failures)")
  }
}
