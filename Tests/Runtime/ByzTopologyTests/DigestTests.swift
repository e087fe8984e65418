import ByzProtocol
import ByzText
import Testing

@testable import ByzTopology

@Suite struct DigestTests {
  private func digest(_ set: [String], faults: [String] = []) throws -> [UInt8] {
    try Examples.read(Examples.documented, set: set, faults: faults).digest
  }

  @Test(arguments: [
    "seed=2", "model.architecture=logistic", "training.steps=501", "training.batch=33", "training.learning_rate=0.5",
    "training.learning_rate.initial=0.25", "training.learning_rate.decay_steps=301",
    "training.momentum.coefficient=0.8", "training.momentum.form=classical", "training.momentum.at=none",
    "training.momentum.at=server", "training.momentum.form=nesterov",
    "training.gradient_clip=3", "training.gradient_clip=null", "training.weight_decay=0", "training.gather_every=11",
    "training.aggregation=median", "servers.count=6", "workers.count=8", "workers.byzantine=1",
    "servers={count: 5, byzantine: 0}", "quorum.retained_steps=4", "training.cooldown_steps=5",
    "training.cooldown_steps=0", "training.balance=classes", "training.balance=none", "protocol=paper",
    "quorum.delta_ms=1",
    "quorum.memory_check_every=7", "training.public_examples=100",
  ])
  func covers(assignment: String) throws {
    #expect(try digest([assignment]) != digest([]))
  }

  @Test func coversAnalyticModels() throws {
    let models = [
      "analytic: quadratic", "analytic: quadratic, dimension: 11", "analytic: quadratic, noise: 2",
      "analytic: quadratic, noise: 1000", "analytic: logistic", "analytic: logistic, dimension: 11",
      "analytic: logistic, examples: 999",
    ]
    let digests = try models.map { try Examples.read(Examples.analytic, set: ["model={\($0)}"]).digest }
    #expect(Set(digests).count == models.count)
  }

  @Test func coversThePartition() throws {
    #expect(try digest(["data.partition=own"]) != digest([]))
    #expect(try digest(["data.partition=equal"]) == digest([]))
    #expect(try digest(["data.partition={dirichlet: 1}"]) == digest(["data.partition=dirichlet:alpha=1.0"]))
  }

  @Test func coversQuorums() throws {
    let more = ["protocol=paper", "servers.count=6", "workers.count=8"]
    #expect(try digest(more + ["quorum.servers=4"]) != digest(more))
    #expect(try digest(more + ["quorum.workers=5"]) != digest(more))
  }

  @Test(arguments: [
    "name=other", "data.path=/elsewhere", "training.evaluate_every=7", "quorum.grace_ms=1", "quorum.start_grace_ms=1",
    "quorum.retry_ms=1", "quorum.linger_ms=1",
    "faults={}", "quorum.servers=4", "training.weight_decay=0.0001",
    "training.cooldown_steps=250", "training.balance=adjusted",
    "workers.nodes=null", "simulation.delay_ms.to=5", "simulation.gradient_ms=7",
    "simulation.restarts=[{node: server-0, at_ms: 1}]", "simulation.adversary={delays: behind}",
  ])
  func leavesOut(assignment: String) throws {
    #expect(try digest([assignment]) == digest([]))
  }

  @Test func leavesOutFaultsAndPlacements() throws {
    #expect(try digest([], faults: ["worker-0=sign-flip"]) == digest([]))
    let counted = Examples.listed.replacing("servers:\n", with: "servers: {count: 2}\nworkers: {count: 3}\n#")
      .split(separator: "\n").prefix(4).joined(separator: "\n")
    #expect(try Examples.read(Examples.listed).digest == Examples.read(counted).digest)
  }

  /// A change of this text separates nodes of different versions.
  @Test func pinned() throws {
    let topology = try Examples.read(Examples.documented, set: ["training.cooldown_steps=0", "training.balance=none"])
    #expect(
      topology.digestInput == """
        byzsgd topology 4
        run id ''
        seed 1
        model mlp 79510
        dataset mnist
        protocol agreed
        steps 500
        batch 32
        balance none
        local steps 1
        local learning rate none
        precision float32
        learning rate 0.5 300.0
        warmup steps 0
        cooldown steps 0
        momentum dampened 0.9
        gradient clip 2.0
        weight decay 0.0001
        gather every 10
        best by loss
        aggregation mda
        servers 5 1 4
        workers 7 2 5
        retained steps 3
        memory check every 100
        delta ms 500
        checkpoint every 10
        checkpoint keep best 3

        """)
    let hexadecimal = topology.digest.map { ($0 < 16 ? "0" : "") + String($0, radix: 16) }.joined()
    #expect(hexadecimal == "918bff8359688d98f1b082fc60e15958ac3b15821fd76df8dd056892602b29df")
  }
}
