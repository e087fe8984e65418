import ByzModels
import ByzProtocol
import ByzReport
import TestSupport
import Testing

@testable import ByzTopology

/// The settings beside the rule that limit what attackers achieve: cooldown, gathers and balanced classes.
@Suite struct DefenceTests {
  private static let program = "model={python: a.py, tensors: {w: [2]}}"
  private static let withOptimizer = "model={python: a.py, tensors: {w: [2]}, optimizer: own}"
  private static let script = "model={python: a.py, tensors: {w: [2]}, optimizer: own, loop: own}"
  private static let network = ["model={architecture: mlp}", "data={dataset: fashion-mnist}"]
  private static let untrusted = "servers={count: 5, byzantine: 1}"

  private func read(_ assignments: [String]) throws -> Topology {
    try Examples.read(Examples.analytic, set: assignments)
  }

  @Test(
    arguments: [
      ([], 250), (["training.steps=1"], 0), (["training.local_steps=3"], 750), (["training.aggregation=average"], 250),
      (["training.cooldown_steps=0"], 0), (["training.cooldown_steps=500"], 500), ([program], 250),
      ([withOptimizer], 0), ([withOptimizer, "workers.count=4"], 250),
      (["training={steps: 1000000000, local_steps: 10000}"], 5_000_000_000_000),
    ] as [([String], Int)])
  func theRecordHasTheResolvedCooldown(assignments: [String], cooldown: Int) throws {
    let topology = try read(assignments)
    #expect(topology.protocolConfiguration.training.cooldownSteps == cooldown)
    #expect(topology.yaml.contains("\n  cooldown_steps: \(cooldown)\n"))
    #expect(try Examples.read(topology.yaml) == topology)
    #expect(topology.ignoredFields == [])
  }

  @Test func theCooldownOfAScriptAwaitsItsLength() throws {
    var topology = try Examples.read(read([Self.script, "workers.count=4"]).yaml)
    topology.setSteps(30)
    #expect(topology.training.cooldownSteps == 15)
  }

  @Test(arguments: [program, withOptimizer]) func theCooldownAwaitsTheDescription(model: String) throws {
    let undescribed = try Examples.read(read(["model={python: a.py}"]).yaml)
    let described = try read([model])
    #expect(try undescribed.described(by: described.model).training == described.training)
  }

  @Test(
    arguments: [
      (network, .adjusted), ([program], .adjusted), ([script], .adjusted), ([], .none),
      (network + ["workers.byzantine=0"], .none), (network + ["training.aggregation=fedavg"], .none),
      (network + ["workers.byzantine=0", "training.public_examples=10"], .adjusted),
      ([program, "training.privacy={clip: 1, epsilon: 1}"], .none), (["model={flower: app}"], .adjusted),
      (network + ["format=4"], .none), (network + ["format=4", "training.public_examples=10"], .classes),
    ] as [([String], Balance)]) func labelsAreAdjustedWhereThatHelps(assignments: [String], expected: Balance) throws
  {
    let workers = ["workers={count: 4, byzantine: 1}"]
    #expect(try Examples.read(Examples.analytic, set: workers + assignments).training.balance == expected)
  }

  @Test(arguments: [(program, false), (script, true), ("model={flower: app}", true)])
  func theOverviewSaysIfAProgramMustAdjustItself(model: String, mustAsk: Bool) throws {
    let topology = try Examples.read(Examples.analytic, set: ["workers={count: 4, byzantine: 1}", model])
    let line = "balance: adjusted\(mustAsk ? " if the program calls adjust" : "")\n"
    #expect(TopologyReport(topology, file: "t.yaml").overview.contains(line))
  }

  @Test(
    arguments: [
      (["training={steps: 10, local_steps: 2, cooldown_steps: 21}"], "cooldown_steps: must be at most the run's 20"),
      (["training.balance=classes"], "training.balance: needs examples with classes"),
      ([script, "training.balance=classes"], "let it adjust its labels"),
      ([program, "training={balance: classes, privacy: {clip: 1, epsilon: 1}}"], "combined with training.privacy"),
      ([program, "training={balance: adjusted, privacy: {clip: 1, epsilon: 1}}"], "combined with training.privacy"),
      ([script, "training.public_examples=10"], "public_examples: a script with byzsgd.join draws its own batches"),
      (["model={flower: app}", "training.public_examples=10"], "public_examples: a Flower app draws its own batches"),
      ([program, "training={public_examples: 9, privacy: {clip: 1, epsilon: 1}}"], "combined with training.privacy"),
      ([program, "training={public_examples: 9, balance: none}"], "hardly ever be drawn"),
      ([program, "training.public_examples=9", "data.partition=own"], "name a file that public="),
      ([program, "training.public_examples=../secret.csv"], "a file in the program's directory"),
      (network + ["training.public_examples=9"], "at least 10, one for each class"),
      (network + ["training.public_examples=public.csv"], "give a number"),
      (network + ["faults={worker-0: spare-public}"], "this run has none"),
      (network + ["data.dataset=cifar100"], "not 'cifar100'; for other data, name a program"),
      ([program, "training.examples_per_round=100"], "applies only to a Flower app"),
    ] as [([String], String)]) func whatCannotWorkIsRejected(assignments: [String], message: String)
  {
    #expect(Examples.problems(Examples.analytic, set: assignments).joined().contains(message))
  }

  @Test(
    arguments: [
      ([untrusted], 10), ([untrusted, "protocol=paper"], 5), (["servers.count=3"], 10),
      ([untrusted, "training.gather_every=10"], 10),
      ([untrusted, "protocol=synchronous"], 10),
    ] as [([String], Int)]) func gathersFollowTheThreat(assignments: [String], interval: Int) throws
  {
    #expect(try read(assignments).training.gatherEvery == interval)
  }

  @Test(arguments: [
    ("null", "was 0.004 before step 500; it continues with 1, and falls towards 0 from step 500 to step 1000"),
    ("100", "was 0.01 before step 500; it continues with 1, and falls towards 0 from step 900 to step 1000"),
    ("0", "was 1 before step 500; it continues with 1, and has no cooldown"),
  ]) func aResumedRunKeepsItsKindOfCooldown(cooldown: String, message: String) throws {
    let run = try read(["training={learning_rate: 1, cooldown_steps: \(cooldown)}"])
    let same = try Examples.read(run.yaml, set: run.continuedFields)
    #expect(same == run)
    #expect(run.scheduleChange(to: same, after: 100) == nil)
    let longer = try Examples.read(run.yaml, set: run.continuedFields + ["training.steps=1000"])
    #expect(try #require(run.scheduleChange(to: longer, after: 500)).contains(message))
  }

  @Test func checkWarnsOfRepeatedNoise() throws {
    let topology = try read(["model={flower: app}", "training.examples_per_round=100"])
    #expect(TopologyReport(topology, file: "t.yaml").overview.contains("each time spends its budget again"))
  }

  @Test func fashionMNISTIsWhereDebianPutsIt() throws {
    #expect(try read(Self.network).model.yaml.data?.contains("/usr/share/datasets/fashion-mnist") == true)
    let elsewhere = try read(Self.network + ["data.path=/nowhere"]).model
    let missing = elsewhere.missingFiles(trainingPaths: [nil], testPaths: []).joined()
    #expect(missing.contains("apt install dataset-fashion-mnist"))
  }

  @Test func digitsDoNotPassAsFashion() throws {
    let topology = try read(Self.network + ["data.path=\(Repository.root)/Datasets/mnist"])
    let error = #expect(throws: DatasetError.self) {
      try topology.model.gradientSource(of: 0, in: WorkloadRun(of: .worker(0), in: topology))
    }
    #expect(error?.problem.contains("has MNIST's digits") == true)
  }
}
