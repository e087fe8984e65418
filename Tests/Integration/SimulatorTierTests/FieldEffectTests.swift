import ByzSchema
import ByzTopology
import TestSupport
import Testing

@testable import ByzSimulation
@testable import ByzSimulationTests
@testable import ByzSwarm

/// Every field of a topology must change a run. The topology's digest cannot show this, since it also covers fields
/// that a run ignores.
@Suite(.slow) struct FieldEffectTests {
  /// Steps take about 22 ms, and every timer fires within the run.
  private static let text = """
    model: {analytic: quadratic, dimension: 3}
    training: {steps: 30}
    servers: {count: 6, byzantine: 1}
    workers: {count: 8, byzantine: 2}
    quorum: {grace_ms: 1, start_grace_ms: 5, retry_ms: 3, linger_ms: 0}
    simulation: {gradient_ms: 20}
    """

  private static let synchronous = "protocol=synchronous"

  /// Another value for each field, followed by other fields that it needs.
  private static let changes: [String: [String]] = [
    "seed": ["2"],
    "model.analytic": ["logistic"],
    "model.dimension": ["4"],
    "model.noise": ["2"],
    "model.examples": ["500", "model.analytic=logistic"],
    "protocol": ["paper"],
    "training.steps": ["31"],
    "training.batch": ["8"],
    "training.local_steps": ["2"],
    "training.local_learning_rate": ["0.1", "training.local_steps=2"],
    "training.precision": ["float32", "model.dimension=1024"],
    "training.learning_rate": ["0.1"],
    "training.warmup_steps": ["5"],
    "training.cooldown_steps": ["5"],
    "training.momentum": ["{at: none}"],
    "training.gradient_clip": ["0.5"],
    "training.weight_decay": ["0.1"],
    "training.gather_every": ["7"],
    "training.aggregation": ["median"],
    "servers.count": ["7"],
    "servers.byzantine": ["0"],
    "workers.count": ["9"],
    "workers.byzantine": ["1"],
    "quorum.servers": ["4", "protocol=paper"],
    "quorum.workers": ["5"],
    "quorum.grace_ms": ["50"],
    "quorum.grace_share": ["0.5", "quorum.grace_ms=50"],
    "quorum.start_grace_ms": ["9"],
    "quorum.delta_ms": ["60", synchronous],
    "quorum.retry_ms": ["7"],
    "quorum.linger_ms": ["1000"],
    // The server falls behind by a dozen steps.
    "quorum.retained_steps": ["10", "simulation.cuts=[{nodes: [server-0], from_ms: 30, to_ms: 300}]"],
    "quorum.memory_check_every": ["100", "faults={server-0: false-votes}"],
    "checkpoint.every": ["5", "simulation.outages=[{at_ms: 300, after_ms: 5}]"],
    "faults": ["{server-0: reversed}"],
    "simulation.delay_ms": ["{to: 3}"],
    "simulation.mbit_per_s": ["1"],
    "simulation.gradient_ms": ["5"],
    "simulation.late": ["{share: 0.5, up_to_ms: 9}"],
    "simulation.loss": ["{share: 0.5, again_ms: 9}"],
    "simulation.slow_ms": ["{server-0: 9}"],
    "simulation.slow_links": ["[{from: [server-0], to: [worker-0], delay_ms: 9}]"],
    "simulation.worker_gradient_ms": ["{worker-0: 90}"],
    "simulation.cuts": ["[{nodes: [server-0], to_ms: 30}]"],
    "simulation.restarts": ["[{node: server-0, at_ms: 20}]"],
    "simulation.outages": ["[{at_ms: 20}]"],
    "simulation.full_disks_ms": ["{server-0: 20}"],
    "simulation.leaves": ["{worker-0: 9}"],
    "simulation.adversary": ["{delays: behind, hold_ms: 9}"],
  ]

  /// Fields without an effect in such a run, and the reason.
  private static let exceptions = [
    "format": "says which release has stored the topology",
    "name": "names the run directory",
    "run_id": "changes only what real nodes sign",
    "model.architecture": "needs data",
    "model.python": "needs a program",
    "model.flower": "needs an app",
    "model.run_config": "needs an app",
    "model.node_config": "needs an app",
    "model.server": "needs an app",
    "model.client": "needs an app",
    "model.roles": "needs an app",
    "model.metric_names": "needs an app",
    "model.processes": "needs a program",
    "model.step_limit_ms": "needs a program",
    "model.arguments": "needs a program",
    "model.last_arguments": "needs a program",
    "training.privacy": "needs a program",
    "training.server_learning_rate": "needs a program",
    "disclose": "needs data",
    "initial_model": "needs a file",
    "model.loss": "has to be what the program says",
    "model.optimizer": "has to be what the program says",
    "model.loop": "has to be what the program says",
    "model.tensors": "has to be what the program says",
    "model.statistics": "has to be what the program says",
    "model.columns": "needs a program",
    "model.classes": "needs a program",
    "model.frozen": "needs a program",
    "model.swift": "needs a compiled model",
    "model.version": "has to be what the compiled model says",
    "training.balance": "needs data",
    "training.public_examples": "needs data",
    "training.examples_per_round": "needs an app",
    "data.dataset": "needs data",
    "data.path": "needs data",
    "data.validation": "needs data",
    "data.partition": "needs data",
    "training.evaluate_every": "says when servers measure their models, beside the run",
    "training.best_by": "says which models servers keep, beside the run",
    "checkpoint.keep_best": "says how many models servers keep, beside the run",
    "security": "protects the links of real nodes",
    "launch.python": "is for other hosts",
    "launch.environment": "is for other hosts",
    "launch.files": "is for other hosts",
    "launch.max_megabytes": "is for other hosts",
    "servers.nodes": "says where real nodes run",
    "workers.nodes": "says where real nodes run",
  ]

  /// A new field needs a value above, or a reason here.
  @Test func everyFieldIsListed() {
    #expect(Topology.fieldPaths.sorted() == (Array(Self.changes.keys) + Array(Self.exceptions.keys)).sorted())
  }

  private func trace(_ settings: [String]) throws -> String {
    Swarm.run(try Topology(yaml: Self.text, file: "/t.yaml", overriding: settings)).digest
  }

  @Test(arguments: changes.keys.sorted()) func hasAnEffect(field: String) throws {
    let change = try #require(Self.changes[field])
    let assignment = "\(field)=\(change[0])"
    let others = Array(change.dropFirst())
    #expect(try trace(others) != trace(others + [assignment]), "\(assignment) changes nothing")
  }
}
