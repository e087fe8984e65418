import ByzProtocol
import TestSupport
import Testing

@testable import ByzTopology

/// Topologies without `byzantine`.
@Suite struct OmittedBoundTests {
  private func text(servers: Int, workers: Int, model: String = "analytic: quadratic") -> String {
    "model: {\(model)}\nservers: {count: \(servers)}\nworkers: {count: \(workers)}\n"
  }

  private func bounds(_ topology: Topology) -> [Int] {
    [topology.quorums.servers.byzantine, topology.quorums.workers.byzantine]
  }

  @Test(arguments: [
    (1, 1, "seed=1", [0, 0]), (3, 3, "seed=1", [0, 0]), (4, 4, "seed=1", [1, 1]), (5, 7, "seed=1", [1, 2]),
    (1, 7, "seed=1", [0, 2]), (13, 300, "seed=1", [2, 64]), (4, 7, "protocol=paper", [0, 2]),
    (11, 7, "protocol=paper", [3, 2]), (5, 7, "protocol=synchronous", [1, 2]), (5, 7, "workers.byzantine=0", [1, 0]),
    (5, 7, "training.aggregation=fedavg", [1, 0]), (5, 7, "training.aggregation=average", [1, 0]),
    (5, 7, "training.aggregation=krum", [1, 1]), (1, 7, "training.aggregation=krum", [0, 2]),
    (5, 7, "training.aggregation=bulyan", [1, 0]), (5, 8, "training.aggregation=bulyan", [1, 1]),
  ])
  func itIsTheMostThatTheRunAccepts(servers: Int, workers: Int, assignment: String, expected: [Int]) throws {
    #expect(try bounds(Examples.read(text(servers: servers, workers: workers), set: [assignment])) == expected)
  }

  @Test func theStartOfARunNamesIt() throws {
    let topology = try Examples.read(text(servers: 5, workers: 7))
    #expect(topology.toleranceLine == "tolerated attackers: servers 1 of 5, workers 2 of 7")
  }

  @Test func aQuorumThatDoesNotFitItIsRefused() {
    let problems = Examples.problems(text(servers: 5, workers: 7) + "quorum: {workers: 3}")
    #expect(problems.count == 1)
    #expect(problems.joined().hasSuffix("(workers.byzantine is 2 unless you state another number)"))
  }

  @Test func aFlowerAppMustChooseIfItCouldTolerateAWorker() throws {
    let app = text(servers: 1, workers: 4, model: "flower: app")
    #expect(Examples.problems(app).joined().contains("workers.byzantine: missing; give 0 to trust all workers"))
    #expect(try Examples.read(app, set: ["workers.byzantine=0"]).rule.name == "fedavg")
    #expect(try Examples.read(app, set: ["workers.count=3"]).rule.name == "fedavg")
    #expect(try Examples.read(app, set: ["workers.byzantine=1"]).rule.name == "guarded-mda")
    #expect(try bounds(Examples.read(app, set: ["training.aggregation=median"])) == [0, 1])
  }

  @Test func aContinuedRunKeepsItsValue() throws {
    let first = try Examples.read(text(servers: 5, workers: 4))
    let next = try Topology(yaml: text(servers: 5, workers: 7), file: "job.yaml", assuming: first.keptFields)
    #expect(bounds(next) == [1, 1])
  }

  @Test func itWasZeroInEarlierReleases() throws {
    let directory = TemporaryDirectory()
    let file = TopologyFile(path: try directory.write(text(servers: 5, workers: 7), to: "job.yaml"))
    let digest = try file.read(overriding: ["servers.byzantine=0", "workers.byzantine=0"]).digest
    #expect(try bounds(file.read { $0.digest == digest }) == [0, 0])
  }
}
