import ByzModels
import ByzProtocol
import ByzTopology
import Testing

@Suite struct PoisonTests {
  private static let network = "model: {architecture: mlp}\ndata: {dataset: mnist, path: .}\n"
  private static let nodes = "servers: {count: 1, byzantine: 0}\nworkers: {count: 7, byzantine: 2}\n"

  @Test(
    arguments: [
      ("label-flip", nil), ("lock-out:label=3", nil), ("backdoor:size=0.02", .backdoor(target: 0, size: 0.02)),
      ("label-flip + relabel:target=2", .relabel(source: 1, target: 2)),
    ] as [(String, Poison?)])
  func serversMeasureTheTargetedAttack(fault: String, poison: Poison?) throws {
    let topology = try Topology(yaml: Self.network + Self.nodes, file: "t.yaml", faults: ["worker-5-6=\(fault)"])
    #expect(WorkloadRun(of: .server(0), in: topology).targetedPoison == poison)
  }

  @Test(arguments: [
    (network, ["worker-5-6=lock-out:label=10"], "'lock-out' names the class 10, but classes are 0 to 9"),
    (network, ["worker-5-6=backdoor:target=10"], "'backdoor' names the class 10, but classes are 0 to 9"),
    (network, ["worker-6=relabel:source=7"], "'source' and 'target' of 'relabel' must differ, but both are 7"),
    (network, ["worker-5=backdoor", "worker-6=relabel"], "'relabel' has another aim than 'backdoor' of worker-5"),
    ("model: {analytic: quadratic}\n", ["worker-6=relabel"], "'relabel' needs a classifier with examples"),
  ])
  func impossiblePoisonsAreRejected(model: String, faults: [String], message: String) {
    let problems = Examples.problems(model + Self.nodes, faults: faults)
    #expect(problems.count == 1 && problems[0].contains(message), "\(problems)")
  }
}
