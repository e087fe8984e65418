import ByzReport
import Testing

@testable import ByzTopology

/// What `init` and `check` tell users who plan a federation.
@Suite struct AdviceTests {
  private func report(hosts: Int, servers: Int? = nil) throws -> TopologyReport {
    let template = TopologyTemplate(hosts: (0..<hosts).map { "h\($0)" }, servers: servers, workers: hosts)
    return try TopologyReport(
      TopologyDraft(yaml: template.yaml(file: "t.yaml"), file: "t.yaml").topology, file: "t.yaml")
  }

  @Test func aDraftSaysThatItNeedsKeys() throws {
    let text = try TopologyTemplate(hosts: ["a", "b"], workers: 2).yaml(file: "t.yaml")
    let draft = try TopologyDraft(yaml: text, file: "t.yaml").topology
    func warns(_ security: Security) -> Bool {
      TopologyReport(draft.placing([:], security: security), file: "t.yaml").overview
        .contains("warning: this topology cannot run on its hosts until every node has a key")
    }
    #expect(warns(.curve))
    #expect(!warns(.none))
  }

  @Test(arguments: 2...12) func theChosenServersTolerateWhatTheHostsPermit(hosts: Int) throws {
    let ofFew = [2: "no host may crash or lie", 3: "any one host may crash, and no host may lie"]
    #expect(try report(hosts: hosts).toleranceOfHosts == ofFew[hosts] ?? "any one host may crash or lie")
    #expect(try report(hosts: hosts).serverHint == nil)
  }

  @Test(arguments: [5, 6]) func fourSitesAreAdvisedOneServerEach(servers: Int) throws {
    #expect(try report(hosts: 4, servers: servers).overview.contains("hint: with 4 servers"))
  }

  @Test(arguments: [(4, true, true), (5, false, false), (7, true, true), (8, true, false)])
  func fewServersHaveDrawbacks(hosts: Int, waitsInGathers: Bool, lacksSpare: Bool) throws {
    let overview = try report(hosts: hosts).overview
    #expect(overview.contains("each gather takes one more message") == waitsInGathers)
    #expect(overview.contains("none is spare") == lacksSpare)
  }

  @Test(arguments: [(4, 10, false), (4, 11, true), (5, 11, false)])
  func fewServersShouldGatherOften(servers: Int, interval: Int, warns: Bool) throws {
    let fields = ["servers={count: \(servers), byzantine: 1}", "training={steps: 500, gather_every: \(interval)}"]
    let warnings = try Examples.read(Self.hundred, set: fields).warnings
    #expect(warnings.contains { $0.contains("set training.gather_every to 10 or less") } == warns)
  }

  private static let hundred =
    "{model: {analytic: quadratic}, servers: {count: 1}, workers: {count: 100, byzantine: 2}}"

  @Test(arguments: [
    ("training.clients_per_round=10", "no client sampling"), ("workers={count: 1000, byzantine: 100}", "median"),
    ("faults.worker-0=kill", "mean 'crash'"),
    ("faults.worker-0=gaussian", "mean 'random'"), ("faults.worker-0=badnets", "mean 'backdoor'"),
  ])
  func aRefusalNamesTheAlternative(field: String, advice: String) {
    #expect(Examples.problems(Self.hundred, set: [field]).joined().contains(advice))
  }

  @Test func aSmallQuorumIsNoSample() throws {
    let warnings = try Examples.read(Self.hundred, set: ["quorum.workers=10"]).warnings
    #expect(warnings.contains { $0.contains("is not client sampling") })
  }
}
