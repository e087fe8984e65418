import Foundation
import TestSupport
import Testing

@testable import ByzReport

@Suite final class SweepTests {
  private let root = TemporaryDirectory()
  private var runs: [SweepResults.Run] = []

  init() throws { try root.makeDirectory("runs") }

  /// Adds a run with these losses at the steps 20 and 40.
  private func add(_ rule: String, _ attack: String = "none", losses: [Double], outcome: String = "completed") throws {
    let run = try TemporaryRunDirectory.withAttackers()
    for server in run.topology.quorums.serverIDs {
      try run.write(text: "", of: server)
      try run.write(
        [.started(at: 100)] + zip([20, 40], losses).map { .evaluated(step: $0, accuracy: 0.5, loss: $1) }, of: server)
    }
    let id = "\(runs.count)"
    try FileManager.default.copyItem(atPath: run.directory.path, toPath: root["runs/\(id)"])
    let value = outcome == "completed" ? losses.last : nil
    runs.append(SweepResults.Run(labels: [rule, attack], seed: id, id: id, outcome: outcome, value: value))
  }

  private func report(panels: [String] = [], columns: Int = 0) throws -> ReportPage {
    let results = SweepResults(
      caption: "drawn: loss", metric: "loss", ranking: .lowerIsBetter,
      axes: ["rule", "attack"].map { SweepResults.Axis(name: $0, shortName: $0) }, columns: columns, runs: runs)
    try JSONEncoder().encode(results).write(to: URL(filePath: root["sweep.json"]))
    return try ReportPage(SweepHistory(in: root.path, panels: panels))
  }

  private func file(_ name: String, panels: [String] = []) throws -> String {
    let files = try report(panels: panels).pictures
    return try #require(files.first { $0.name == name }).content
  }

  @Test func seedsOutsideOfTheMeanStayVisible() throws {
    for loss in [3.0, 6, 9] { try add("mda", losses: [12, loss]) }
    try add("mda", losses: [50], outcome: "diverged")
    try add("bulyan", losses: [], outcome: "invalid")
    let rows = try file("loss.csv").split(separator: "\n")
    try #require(rows.count == 5)
    #expect(rows[0] == "rule,attack,outcome,seed,seeds,step,mean,std,min,max")
    let numbers = rows[2].split(separator: ",").compactMap { Float($0) }
    #expect(numbers == [3, 40, 6, 3, 3, 9])
    #expect(rows[3] == "mda,none,diverged,3,1,20,50.0,,,")
    #expect(rows[4] == "bulyan,none,invalid,4,1,,,,,")
    let figure = try file("loss.svg")
    #expect(figure.contains("mda: 1 of 4 diverged; mean of 3 seeds"))
    #expect(figure.contains("bulyan: invalid"))
    #expect(figure.contains("Bands: lowest to highest seed."))
  }

  @Test func noCombinationIsOmittedFromAFigureForPrint() throws {
    for index in 0..<10 { try add("rule-\(index)", losses: [2, index == 9 ? 1e30 : 1]) }
    let figure = try file("loss.svg")
    for index in 0..<10 { #expect(figure.contains(">rule-\(index)</text>")) }
    #expect(figure.contains("test loss (log)"))
    #expect(figure.contains("rule-9: cut off at the top, reaches 1e30"))
    #expect(!figure.contains("var("))
    #expect(!figure.contains("@media"))
  }

  @Test func theUserChoosesThePanels() throws {
    try add("mda", "none", losses: [2, 1])
    try add("mda", "zero", losses: [2, 1])
    #expect(try file("loss.svg").contains(">attack: zero<"))
    #expect(try file("loss.svg", panels: ["rule"]).contains(">rule: mda<"))
    #expect(throws: (any Error).self) { try self.report(panels: ["seed"]) }
  }

  @Test func aLuckySeedDoesNotMakeARuleTheBest() throws {
    try add("mda", losses: [1])
    try add("median", losses: [10])
    try add("average", losses: [0.5])
    try add("average", losses: [], outcome: "diverged")
    let cells = try report().page.matches(of: /--share:(\d+)%">(.*?)<\/td>/).map { "\($0.1) \($0.2)" }
    #expect(cells == ["0 <strong>1.00, 1 of 2 seeds</strong>", "30 10.0, 1 of 2 seeds", "60 0.500, 1 of 2 diverged"])
  }

  @Test func meansThatLookEqualAreBothTheBest() throws {
    try add("mda", losses: [1])
    try add("median", losses: [1.001])
    #expect(try report().page.ranges(of: "<strong>1.00</strong>").count == 2)
  }

  @Test func meansOverDifferentSeedsAreNotRanked() throws {
    try add("mda", losses: [2])
    for loss in [2.0, 1] { try add("median", losses: [loss]) }
    #expect(try !report().page.contains("%\"><strong>"))
  }

  @Test func aLabelIsNeitherAFormulaNorEndless() throws {
    try add("=1+1\u{1B}", losses: [1])
    #expect(try file("loss.csv").contains("\n'=1+1"))
    #expect(try !file("loss.csv").contains("\u{1B}"))
    try add(String(repeating: "x", count: 5_000), losses: [1])
    #expect(throws: (any Error).self) { try self.report() }
  }

  @Test func theDirectoryMayBeHostile() throws {
    try add("<i>", losses: [.leastNonzeroMagnitude, 1.7e308])
    let outside = try TemporaryRunDirectory.withAttackers()
    try #require(symlink(outside.directory.path, root["runs/abc"]) == 0)
    for id in ["abc", "../../\((outside.directory.path as NSString).lastPathComponent)"] {
      runs.append(SweepResults.Run(labels: ["other", "none"], seed: nil, id: id, outcome: "completed", value: -1e308))
    }
    let report = try withExtendedLifetime(outside) { try self.report() }
    #expect(report.runs.count == 1)
    #expect(!report.page.contains("<i>"))
    #expect(report.page.contains("other: without result"))
    #expect(throws: (any Error).self) { try self.report(columns: 2) }
    runs.append(SweepResults.Run(labels: [], seed: nil, id: nil, outcome: "failed", value: nil))
    #expect(throws: (any Error).self) { try self.report() }
  }
}
