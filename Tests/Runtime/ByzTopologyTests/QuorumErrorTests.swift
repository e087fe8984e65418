import Testing

@testable import ByzTopology

@Suite struct QuorumErrorTests {
  @Test func tooFewServers() {
    #expect(
      Examples.problems(line: 16, "servers: {count: 3, byzantine: 1}") == [
        "mnist.yaml:16: servers.count: n_ps >= 3 f_ps + 1 does not hold: 3 servers of which 1 may be Byzantine need at "
          + "least 4 servers",
        "mnist.yaml:20: faults.server-4: there is no server-4; there are server-0 to server-2",
      ])
    let paper = Examples.problems(Examples.documented, set: ["servers.count=4", "protocol=paper", "faults=null"])
    #expect(paper.joined().contains("n_ps >= 3 f_ps + 2 does not hold: 4 servers"))
  }

  @Test func tooFewWorkers() {
    #expect(
      Examples.problems(Examples.documented, set: ["workers.byzantine=3"]).first
        == "--set workers.byzantine=3: workers.byzantine: n_w >= 3 f_w + 1 does not hold: 7 workers of which 3 may be "
        + "Byzantine need at least 10 workers")
    #expect(
      Examples.problems(Examples.documented, set: ["workers.count=6", "faults={}"]) == [
        "--set workers.count=6: workers.count: n_w >= 3 f_w + 1 does not hold: 6 workers of which 2 may be Byzantine "
          + "need at least 7 workers"
      ])
  }

  @Test func tooFewWorkersUnderATrustedServer() {
    #expect(
      Examples.problems(Examples.smallest + "\nquorum: {workers: 3}", set: ["workers.byzantine=2"]).first
        == "--set workers.byzantine=2: workers.byzantine: n_w >= 2 f_w + 1 does not hold: 3 workers of which 2 may be "
        + "Byzantine need at least 5 workers under a trusted server")
  }

  @Test func badQuorums() {
    #expect(
      Examples.problems(line: 18, "quorum: {servers: 3, workers: 6}") == [
        "mnist.yaml:18: quorum.servers: the agreed protocol needs q_ps = n_ps - f_ps = 4; remove this field, or set "
          + "protocol: paper, in which a Byzantine server can do far more harm",
        "mnist.yaml:18: quorum.workers: 2 f_w + 1 <= q_w <= n_w - f_w does not hold: a quorum of 6 workers must be "
          + "between 5 and 5",
      ])
    let paper = Examples.problems(Examples.documented, set: ["quorum.servers=3", "protocol=paper"])
    #expect(paper.joined().contains("2 f_ps + 2 <= q_ps <= n_ps - f_ps does not hold: a quorum of 3 servers"))
  }

  @Test func allFollowsTheNumberOfWorkers() throws {
    let awaiting = try Examples.read(Examples.documented, set: ["quorum.workers=all"])
    #expect(try Examples.read(awaiting.yaml) == awaiting)
    #expect(try Examples.read(awaiting.yaml, set: ["workers.count=9"]).quorums.workers.quorum == 9)
    #expect(awaiting.termLines.contains("quorum.workers: all"))
  }

  @Test(
    arguments: [
      (["quorum.workers=7"], "write all"), (["quorum.workers=every"], "must be a number or all, not 'every'"),
      (["quorum.workers=all", "protocol=synchronous"], "no other"),
    ])
  func otherWaysToAwaitAllAreRefused(assignments: [String], sentence: String) {
    #expect(Examples.problems(Examples.documented, set: assignments).joined().contains(sentence))
  }

  @Test func violationsOfTheRuleAreNotRepeated() {
    #expect(
      Examples.problems(Examples.documented, set: ["quorum.workers=3"]) == [
        "--set quorum.workers=3: quorum.workers: 2 f_w + 1 <= q_w <= n_w - f_w does not hold: a quorum of 3 workers "
          + "must be between 5 and 5"
      ])
  }

  @Test func listedServersCiteTheList() {
    #expect(
      Examples.problems(Examples.listed.replacing("byzantine: 0", with: "byzantine: 1")) == [
        "mnist.yaml:5: servers.nodes: n_ps >= 3 f_ps + 1 does not hold: 2 servers of which 1 may be Byzantine need at "
          + "least 4 servers"
      ])
  }
}
