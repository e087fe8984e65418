import ByzProtocol
import ByzTopology
import TestSupport
import Testing

@testable import ByzSimulation
@testable import ByzSwarm

/// The bytes of runs with `int8`, `int4` and `int2`. The invariants check that workers have the servers' bits.
@Suite(.slow) struct QuantizedRunTests {
  private static let steps = 50

  /// What honest nodes send in an average step between the first and the last model, in models.
  private func traffic(_ precision: Precision, _ fields: String..., faults: [String] = []) throws -> Double {
    let text = """
      model: {analytic: quadratic, dimension: 1280, noise: 1}
      training: {steps: \(Self.steps), gather_every: 5, precision: \(precision)}
      servers: {count: 5, byzantine: 1}
      workers: {count: 7, byzantine: 2}
      simulation: {gradient_ms: 1000}
      """
    let topology = try Topology(yaml: text, file: "run.yaml", overriding: fields, faults: faults)
    var bytes = 0
    let result = Swarm.run(topology) { event in
      guard case .sent(let message, let receivers) = event.what, message.vector != nil,
        topology.faults[event.node] == nil, 2..<Self.steps - 1 ~= message.step ?? 0
      else { return }
      bytes += receivers.count * message.payloadBytes
    }
    #expect(result.violations == [])
    return Double(bytes) / Double(topology.vectorBytes * (Self.steps - 3))
  }

  @Test func aStepHas49QuantizedVectors() throws {
    #expect(try traffic(.int8) == 49 * 130 / 512)
    #expect(try traffic(.int4) == 49 * 66 / 512)
    #expect(try traffic(.int2) == 49 * 34 / 512)
  }

  @Test(arguments: [1, 3]) func serversThatDoNotVoteSendIncrements(count: Int) throws {
    // Their gathers would add whole models.
    let models = try traffic(.int8, "servers={count: \(count), byzantine: 0}", "training.gather_every=100")
    #expect(models == Double(14 * count) * 130 / 512)
  }

  @Test(arguments: [Precision.int8, .int4], ["false-increments", "greedy:times=2", "reversed"])
  func attackersAddLessThanHalf(precision: Precision, server: String) throws {
    let attacked = try traffic(precision, faults: ["server-4=\(server)", "worker-5-6=greedy:times=2"])
    #expect(attacked < 1.5 * 49 / Double(precision.vectorsPerModel))
  }

  @Test(arguments: [0, 100, 15_000]) func aWorkerThatLagsGetsTheFinalModel(linger: Int) throws {
    let text = """
      model: {analytic: quadratic, dimension: 1280, noise: 1}
      training: {steps: 20}
      servers: {count: 5, byzantine: 1}
      workers: {count: 7, byzantine: 2}
      quorum: {linger_ms: \(linger), start_grace_ms: 20}
      simulation: {worker_gradient_ms: {worker-6: 70}}
      """
    #expect(Swarm.run(try Topology(yaml: text, file: "run.yaml")).steps[.worker(6)] == 20)
  }

  @Test func steeredRoundingsReachTheServers() throws {
    let vectors = try [0, 8].map { tries in
      let text = """
        model: {analytic: quadratic, dimension: 1280, noise: 1}
        training: {steps: 2, precision: int4}
        servers: {count: 1}
        workers: {count: 7, byzantine: 2}
        """
      let fault = "worker-5-6=little-is-enough:search=1,rounding=\(tries)"
      var sent: [Message] = []
      _ = Swarm.run(try Topology(yaml: text, file: "run.yaml", faults: [fault])) { event in
        if case .sent(let message, _) = event.what, event.node == .worker(6) { sent.append(message) }
      }
      return try #require(sent.compactMap(\.vector).first)
    }
    #expect(vectors[0] != vectors[1])
  }

  /// Its rule has lost its memory, so its models differ for a while. Workers need them, since another server is silent.
  @Test func aRestartedServerSendsIncrements() throws {
    let restart = "simulation.restarts=[{node: server-0, at_ms: 10000, after_ms: 100, disk: true}]"
    #expect(try traffic(.int4, restart, faults: ["server-4=silent"]) < 12)
  }
}
