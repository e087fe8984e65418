import ByzModels
import Testing

@testable import ByzTopology

@Suite struct DisclosureTests {
  private static let program = "model={python: a.py, tensors: {w: [2]}}"

  private func read(_ assignments: [String]) throws -> Topology {
    try Examples.read(Examples.documented, set: assignments)
  }

  @Test(
    arguments: [
      ([], "[input_sizes, misfits, class_shares]"), (["disclose=[]"], "[]"), (["disclose=[misfits]"], "[misfits]"),
      (["training.aggregation=fedavg"], "[input_sizes, misfits, example_count]"),
      (["faults={}", "workers={count: 2, byzantine: 0}"], "[]"),
      ([program, "data=null", "training.privacy={clip: 1, epsilon: 1}", "disclose=[misfits]"], "[]"),
    ] as [([String], String)]) func theTermsListWhatIsDisclosed(assignments: [String], list: String) throws
  {
    let topology = try read(assignments)
    #expect(topology.termLines.contains("disclose: \(list)"))
    #expect(try Examples.read(topology.yaml) == topology)
  }

  @Test func workersMeasureOnlyWhatTheyMayDisclose() throws {
    let sizes = WorkloadRun(of: .worker(0), in: try read(["disclose=[input_sizes]"]))
    #expect(try #require(DataCheck(in: sizes)).task(at: 499, draw: 0)?.losses == false)
    #expect(!WorkloadRun(of: .worker(0), in: try read(["disclose=[misfits]"])).disclosesSizes)
    #expect(try read(["disclose=[misfits]"]).training.balance == .none)
  }

  @Test(arguments: [("training.balance=adjusted", "class_shares"), ("training.aggregation=fedavg", "example_count")])
  func aFieldCannotDiscloseWhatTheListWithholds(assignment: String, needed: String) {
    let problems = Examples.problems(Examples.documented + "disclose: []", set: [assignment])
    #expect(problems.joined().contains("needs \(needed)"))
  }

  @Test(
    arguments: [
      ([], true), (["disclose=[]"], false), (["training.examples_per_round=1"], false), (["format=5"], false),
      (["workers.byzantine=0"], false), (["training.aggregation=fedavg"], false),
    ] as [([String], Bool)]) func aFlowerAppDisclosesItsSizeForEqualWork(assignments: [String], isEqual: Bool) throws
  {
    let text = "{model: {flower: app}, servers: {count: 1}, workers: {count: 4, byzantine: 1}}"
    let topology = try Examples.read(text, set: assignments)
    #expect(topology.equalizesWork == isEqual)
    #expect(try Examples.read(topology.yaml).equalizesWork == isEqual)
    let changes = assignments.filter { $0.hasPrefix("workers") || $0.hasPrefix("training.aggregation") }
    let continued = try Topology(yaml: text, file: "job.yaml", overriding: changes, assuming: topology.keptFields)
    #expect(continued.equalizesWork == isEqual)
  }

  @Test func aListAlsoHoldsForARunOfAnEarlierRelease() throws {
    let kept = try read(["format=5"]).keptFields
    #expect(throws: (any Error).self) {
      try Topology(yaml: Examples.documented + "disclose: []", file: "job.yaml", assuming: kept)
    }
  }

  @Test func aStoredListFollowsTheRuleButNeverGainsMeasurements() throws {
    let stored = try read(["faults={}", "workers={count: 2, byzantine: 0}"]).yaml
    let grown = try Examples.read(stored, set: ["workers.count=4", "training.aggregation=fedavg"])
    #expect(grown.disclosures == [.exampleCount])
  }
}
