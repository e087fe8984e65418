import ByzHistory
import ByzNumerics
import ByzProtocol
import ByzRunStore
import ByzSystem
import ByzTopology
import TestSupport
import Testing

@testable import ByzSimulation
@testable import ByzSimulationTests

/// What `Topology.tolerance(of:)` promises of a site is what happens to drawn runs.
@Suite(.slow) struct ToleranceTests {
  /// The numbers of a valid topology on two to six sites, as arguments of `--set`.
  private func drawFields(seed: UInt64) -> [String] {
    var random = SeededGenerator(seed: seed)
    func draw(_ range: ClosedRange<Int>) -> Int { Int.random(in: range, using: &random) }
    while true {
      let siteCount = draw(2...6)
      var fields = draw(0...3) == 0 ? ["protocol=synchronous"] : []
      for role in ["server", "worker"] {
        let count = draw(1...8)
        let nodes = (0..<count).map { index in
          let site = draw(0...3) == 0 ? draw(0...siteCount - 1) : index % siteCount
          return "{id: \(role)-\(index), site: s\(site)\(role == "server" ? ", address: \"ipc://\(index)\"" : "")}"
        }
        let byzantine = [0, 1, 1, 1, 2, 2][draw(0...5)]
        fields.append("\(role)s={byzantine: \(byzantine), nodes: [\(nodes.joined(separator: ", "))]}")
        if draw(0...2) == 0 { fields.append("quorum.\(role)s=\(draw(1...count))") }
      }
      if draw(0...1) == 0 { fields.insert("protocol=paper", at: 0) }
      if (try? topology(Self.quadratic, fields)) != nil { return fields }
    }
  }

  private static let quadratic = "{model: {analytic: quadratic, dimension: 4}, training: {steps: 25}}"
  private static let digits = """
    model: {architecture: mlp}
    data: {dataset: mnist, path: \(Repository.root)/Datasets/mnist}
    training: {steps: 200, evaluate_every: 200, gradient_clip: 2, weight_decay: 1.0e-4}
    """

  private func topology(_ text: String, _ fields: [String], fault: String = "", of nodes: [NodeID] = []) throws
    -> Topology
  {
    try Topology(yaml: text, file: "/drawn.yaml", overriding: fields, faults: nodes.map { "\($0)=\(fault)" })
  }

  private func run(_ topology: Topology) throws -> RunSummary {
    let temporary = TemporaryDirectory()
    defer { withExtendedLifetime(temporary) {} }
    return try SimulatedRun(topology, directory: RunDirectory(path: temporary["run"]), display: Display(isQuiet: true))
      .run()
  }

  @Test(arguments: 0..<60 as Range<UInt64>) func aRunCompletesExactlyIfItsSiteMayCrash(seed: UInt64) throws {
    let fields = drawFields(seed: seed)
    let promised = try topology(Self.quadratic, fields)
    for site in promised.sites where site.nodes.count < promised.nodes.count {
      let crashing = try topology(Self.quadratic, fields, fault: "crash:step=7", of: site.nodes)
      let summary = try run(crashing)
      let mayCrash = promised.tolerance(of: site.nodes).mayCrash
      #expect((summary.outcome == .completed) == mayCrash, "\(site.name) of \(fields): \(summary.reasons)")
      // That run is ended early according to the promise. The bare machines know nothing of it.
      #expect(watch(crashing).0.steps.values.contains(25) == mayCrash, "\(site.name) of \(fields)")
    }
  }

  /// The attack needs a server and a worker. Of the sites that have both and may lie, the largest plays it.
  @Test(arguments: 0..<60 as Range<UInt64>) func aSiteThatMayLieCannotWedgeTheServersApart(seed: UInt64) throws {
    let fields = drawFields(seed: seed)
    let promised = try topology(Self.digits, fields)
    let liars = promised.sites.map(\.nodes).filter {
      Set($0.map(\.role)).count == 2 && promised.tolerance(of: $0).mayLie
    }
    guard let largest = liars.max(by: { $0.count < $1.count }) else { return }
    let summary = try run(topology(Self.digits, fields, fault: "wedge", of: largest))
    #expect(summary.accuracy ?? 0 > 0.9, "\(largest) of \(fields): \(summary.reasons)")
  }

  @Test func oneOfThreeSynchronousSitesCan() throws {
    let fields =
      ["servers", "workers"].map { "\($0)={count: 3, byzantine: 1}" } + ["protocol=synchronous", "training.steps=400"]
    let attacked = try topology(Self.digits, fields, fault: "wedge", of: [.server(2), .worker(2)])
    #expect(!attacked.tolerance(of: attacked.faults.keys).mayLie)
    #expect(try #require(run(attacked).accuracy) < 0.9)
  }
}
