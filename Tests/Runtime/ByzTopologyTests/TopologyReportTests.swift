import ByzReport
import Testing

@testable import ByzTopology

@Suite struct TopologyReportTests {
  /// 14 models and 35 momentums of 79,510 floats, of which a fifth pass a server's link.
  @Test func theCostOfAStepOnALink() throws {
    let report = TopologyReport(try Examples.read(Examples.documented), file: "t.yaml").text
    let largest = try Examples.read(
      Examples.analytic.replacing("{analytic: quadratic}", with: "{analytic: quadratic, dimension: 100000000}"),
      set: ["training.steps=1000000000"])
    #expect(TopologyReport(largest, file: "t.yaml").text.contains("all 1000000000 steps: "))
    #expect(report.contains("all 500 steps: 7.83 GB"), "\(report)")
    #expect(report.contains(/of a server +898 kB +2.24 MB +1.25 s +0.25 s/), "\(report)")
  }

  /// A server's link carries 9.8 vectors in a step, so `int8` saves a second from about 430,000 parameters on.
  @Test(arguments: [(450_000, "agreed", true), (400_000, "agreed", false), (450_000, "paper", false)])
  func int8IsNamedIfItHelps(dimension: Int, kind: String, isNamed: Bool) throws {
    let fields = ["model={analytic: quadratic, dimension: \(dimension)}", "data=null", "protocol=\(kind)"]
    let report = TopologyReport(try Examples.read(Examples.documented, set: fields), file: "t.yaml").overview
    #expect(report.contains("int8 would save") == isNamed)
  }

  @Test(arguments: ["paper", "synchronous"]) func thePapersProtocolsSendFloats(kind: String) {
    let error = #expect(throws: (any Error).self) {
      try Examples.read(Examples.documented, set: ["protocol=\(kind)", "training.precision=int4"])
    }
    #expect("\(error as Any)".contains("sends only float32"))
  }

  /// Each host sends three momentums of 84 kB, and no model.
  @Test func theNodesOfAHostShareItsLink() throws {
    let text = try TopologyTemplate(hosts: ["a", "b", "c", "d"], workers: 4).yaml(file: "t.yaml")
    let report = TopologyReport(try TopologyDraft(yaml: text, file: "t.yaml").topology, file: "t.yaml").text
    #expect(report.contains(/a, b, c, d +260 kB +260 kB +0.1 s/), "\(report)")
  }

  @Test func whichHostsMayFail() throws {
    func report(hosts: Int) throws -> String {
      let servers = (0..<8).map { "{id: server-\($0), address: \"tcp://h\($0 % hosts):70\($0 + 10)\"}" }.joined(
        separator: ", ")
      let workers = (0..<4).map { "{id: worker-\($0), host: h\($0 % hosts)}" }.joined(separator: ", ")
      return TopologyReport(
        try Examples.read(
          """
          model: {analytic: quadratic}
          security: none
          servers: {byzantine: 2, nodes: [\(servers)]}
          workers: {byzantine: 1, nodes: [\(workers)]}
          """), file: "t.yaml"
      ).text
    }
    let tolerated = "2 servers and 1 worker; tolerated if Byzantine; the run continues without it"
    #expect(try report(hosts: 4).ranges(of: tolerated).count == 4)
    let three = try report(hosts: 3)
    #expect(three.contains("h0: 3 servers and 2 workers; NOT tolerated if Byzantine; the run STALLS without it"))
    #expect(three.contains("h2: \(tolerated)"))
    #expect(try !report(hosts: 1).contains("if Byzantine"))
  }

  @Test func nodesWithoutASiteAreNamed() throws {
    let topology = try Examples.read(
      "{model: {analytic: quadratic}, servers: {count: 1}, workers: {nodes: [{id: worker-0, site: north}, {id: "
        + "worker-1}]}}"
    )
    let report = TopologyReport(topology, file: "t.yaml").text
    #expect(report.contains("north: 0 servers and 1 worker;") && report.contains("no site or host: server-0, worker-1"))
  }

  @Test func theCostOfWaiting() throws {
    let topology = try Examples.read(
      "{model: {analytic: quadratic}, servers: {count: 2}, workers: {count: 4, byzantine: 1}, quorum: {grace_share: 1}}"
    )
    #expect(
      TopologyReport(topology, file: "t.yaml").text.contains(
        "until the step has taken 2 times as long as its quorum needed"))
  }
}
