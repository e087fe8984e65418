import ByzHistory
import ByzModels
import ByzProtocol
import ByzRunStore
import ByzTopology
import Foundation
import TestSupport
import Testing

@testable import ByzReport

@Suite struct DataFindingsTests {
  private let temporary = TemporaryDirectory()
  private var directory: RunDirectory { RunDirectory(path: temporary["run"]) }

  /// A node's `data-reports.json` in its first form.
  private static let stored = """
    {"worker-0": {"classes": [], "misfit": 0, "sizes": [0, 0]}, "worker-1": {"classes": [], "sizes": [0, 24]},
     "worker-2": {"classes": [3, 8], "misfit": 9, "sizes": [0, 0]},
     "worker-3": {"classes": [], "misfit": 1, "sizes": [0, 0]}}
    """

  private func topology(_ assignments: String...) throws -> Topology {
    let nodes = ["server", "worker"].map { role in
      let list = ["a", "b", "c", "d"].enumerated().map { "{id: \(role)-\($0), site: \($1)}" }
      return "\(role)s: {nodes: [\(list.joined(separator: ", "))]}\n"
    }
    let text = "model: {architecture: mlp}\ndata: {dataset: mnist, path: .}\n" + nodes.joined()
    return try Topology(yaml: text, file: "t.yaml", overriding: assignments)
  }

  private func warnings(storedBy nodes: [NodeID], at site: String? = nil) throws -> [String] {
    let topology = try topology()
    try directory.makeDirectories(for: topology)
    if let site { try directory.mark(asOfSite: site) }
    for node in nodes {
      try Self.stored.write(
        toFile: "\(directory.nodeDirectory(of: node))/data-reports.json", atomically: true, encoding: .utf8)
    }
    return RunStatus(of: RunHistory(of: topology, in: directory).updated()).warnings
  }

  @Test func oneServersFileMakesNoFinding() throws { #expect(try warnings(storedBy: [.server(3)]) == []) }

  @Test func eachSiteSeesAllFindingsAndGetsAdviceOnItsOwn() throws {
    #expect(
      try warnings(storedBy: [.worker(2)], at: "c") == [
        "warning: the data of b (worker-1) differ: the input column 1 is 8 times as large as usual",
        "warning: the labels of c (worker-2) do not fit the model: the loss on its classes 3 and 8 is 2 times "
          + "as high as usual\n  at that site, check what the labels mean, their order, "
          + "and how the inputs are prepared",
        "  \(Finding.dataReference)",
      ])
  }

  @Test func theChartHasABarForEachReport() throws {
    #expect(try warnings(storedBy: [.server(0), .server(1)]).count == 3)
    let drawing = try #require(DataBars.figure(of: RunHistory(of: topology(), in: directory))).drawing.content.text
    #expect(drawing.ranges(of: "class=\"area").count == 7 && drawing.contains("no report"))
    #expect(drawing.ranges(of: "class=\"area \(Tint.orange.name.text)").count == 2)
  }

  @Test func sitesAreToldWhatTheyDisclose() throws {
    #expect(try TopologyReport(topology(), file: "").protection.contains("input_sizes: "))
    let isPrivate = try topology(
      "model={python: a.py}", "data.dataset=null", "training.privacy={clip: 1, epsilon: 1, delta: 1.0e-5}")
    for silent in try [isPrivate, topology("format=4"), topology("disclose=[]")] {
      #expect(!silent.comparesData && !TopologyReport(silent, file: "").protection.contains("input_sizes: "))
      #expect(WorkloadRun(of: .worker(0), in: silent).misfitGradient == nil)
    }
  }
}
