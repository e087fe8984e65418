import ByzModels
import ByzNumerics
import ByzProtocol
import ByzReport
import ByzSystem
import ByzTopology
import Foundation
import TestSupport
import Testing

@testable import ByzHistory
@testable import ByzRunStore

/// Runs of six steps that are all evaluated. An honest model of step t is the number t.
@Suite struct BestModelTests {
  private let root = TemporaryDirectory()
  private var directory: RunDirectory { RunDirectory(path: root["run"]) }

  private func topology(_ settings: String...) throws -> Topology {
    try Topology(
      yaml: """
        model: {analytic: quadratic, dimension: 1}
        training: {steps: 6, evaluate_every: 1}
        checkpoint: {keep_best: 2}
        servers: {count: 5, byzantine: 1}
        workers: {count: 4, byzantine: 1}
        """, file: "test.yaml", overriding: settings)
  }

  /// One process of a server, which measures `losses` at the steps after `start`, and skips those that are nil.
  private func run(
    _ index: Int, _ losses: [Double?], in topology: Topology, from start: Int? = nil, lying lie: Float? = nil
  ) throws {
    let server = NodeID.server(index)
    let record = try NodeRecord(of: server, in: topology, directory: directory)
    let best = BestModels(of: server, in: topology, directory: directory)
    func model(_ step: Int) -> Vector { Vector([lie ?? Float(step)]) }
    if let start {
      record.note(.resumed(step: start, parameters: model(start)))
    }
    for (step, loss) in zip(((start ?? 0) + 1)..., losses) {
      record.note(.updated(step: step, parameters: model(step), contributors: [], selected: [], sample: nil))
      guard let loss else { continue }
      let result = Evaluation(loss: loss, metrics: ["f1": loss])
      record.note(result, step: step)
      best.note(result, of: model(step), step: step)
      try best.write()
    }
    try best.write()
    _ = try record.finish(
      record.step == 6 ? .completed : .interrupted, reason: nil, traffic: TrafficCounters(),
      checkpoints: [Checkpoint(step: record.step, model: model(record.step))])
  }

  private func kept(in topology: Topology) -> [Int] { directory.steps(of: .best, .server(0), in: topology) }

  @Test(arguments: [("loss", [2, 4]), ("max:f1", [1, 5]), ("min:f1", [2, 4]), ("accuracy", [])])
  func aServerKeepsItsBestBesidesTheLast(metric: String, steps: [Int]) throws {
    let topology = try topology("training.best_by=\(metric)")
    try run(0, [5, 2, .nan, 3, 4, 1], in: topology)
    #expect(kept(in: topology) == steps)
  }

  @Test func itCanBeSwitchedOff() throws {
    let topology = try topology("checkpoint.keep_best=0")
    for index in 0..<5 { try run(index, [5, 1, 2, 3, 4, 5], in: topology) }
    let found = try directory.bestModel(in: topology)
    #expect(kept(in: topology).isEmpty && found.model.step == 6)
    #expect(found.warnings.first?.hasPrefix("step 2 was better, with loss 1, but fewer than 3 servers") == true)
  }

  @Test func aServerThatGoesBackKeepsItsBestModels() throws {
    let topology = try topology()
    for index in 0..<5 {
      try run(index, [5, 2, 3, 1], in: topology)
      try run(index, [], in: topology, from: 0)
    }
    #expect(kept(in: topology) == [2, 4])
    #expect(try directory.bestModel(in: topology).model.parameters.elements == [4])
    // The repeated step 4 is worse, and has a checkpoint.
    for index in 0..<5 { try run(index, [4, 8], in: topology, from: 2, lying: -1) }
    let found = try directory.bestModel(in: topology)
    #expect(found.ranked == RankedStep(step: 4, metric: "loss", value: 1))
    #expect(found.model.parameters.elements == [4])
  }

  @Test func aNewStartKeepsNoEarlierModel() throws {
    let topology = try topology()
    try run(0, [5, 2, 3, 1], in: topology)
    #expect(directory.archiveCheckpoints(of: .server(0)) != nil)
    try run(0, [nil, nil, 7], in: topology)
    #expect(kept(in: topology) == [3])
    #expect(directory.costs(of: .server(0), in: topology).filter { $0.key <= 3 } == [3: 7])
  }

  /// Checkpoints and best models are written by different threads.
  @Test func eachWriterRemovesOnlyItsOwnUnfinishedFiles() throws {
    let topology = try topology()
    try directory.makeDirectory(of: .server(0))
    let unfinished = directory.path(of: .best, .server(0), step: 1) + ".new"
    try Data().write(to: URL(filePath: unfinished))
    try directory.write(Checkpoint(step: 1, model: Vector([1])), of: .server(0), in: topology)
    #expect(access(unfinished, F_OK) == 0)
    try BestModels(of: .server(0), in: topology, directory: directory).write()
    #expect(directory.names(of: .server(0)) == ["checkpoint-1.safetensors"])
  }

  /// The honest servers measure on different levels, so that the liar could decide the median of the losses.
  @Test func aLiarChoosesNeitherStepNorModel() throws {
    let topology = try topology()
    for index in 0..<4 { try run(index, [0.9, 0, 0.9, 0.9, 0.9, 0.9].map { $0 + Double(index) }, in: topology) }
    try run(4, [9, 1e9, 9, 9, -1e9, -1e9], in: topology, lying: 1e9)
    try FileManager.default.copyItem(
      atPath: directory.checkpoint(of: .server(4), step: 6), toPath: directory.path(of: .best, .server(4), step: 2))
    let found = try directory.bestModel(in: topology)
    #expect(found.model.step == 2 && found.model.parameters.elements == [2] && found.model.servers.count == 5)
    #expect(found.warnings.isEmpty)
  }

  /// A liar with two files of a step would otherwise be the majority.
  @Test func aServerCountsOnce() throws {
    let topology = try topology()
    try run(0, [1, 2, 3, 4, 5, 6], in: topology)
    for index in 1..<4 { try run(index, [1, 2, 3, 4, 5, 6], in: self.topology("checkpoint.keep_best=0")) }
    try run(4, [1, 2, 3, 4, 5, 6], in: topology, lying: 1e9)
    try directory.write(Checkpoint(step: 1, model: Vector([1e9])), of: .server(4), in: topology)
    #expect(try directory.bestModel(in: topology).model.parameters.elements == [6])
  }

  @Test func damagedFilesLeadToTheNextStep() throws {
    let topology = try topology()
    for index in 0..<5 { try run(index, [5, 1, 2, 3, 4, 5], in: topology) }
    for index in 0..<3 { truncate(directory.path(of: .best, .server(index), step: 2), 20) }
    let found = try directory.bestModel(in: topology)
    #expect(found.ranked == RankedStep(step: 3, metric: "loss", value: 2) && found.model.parameters.elements == [3])
    #expect(found.warnings.count == 4 && found.warnings[0].hasPrefix("step 2 was better"))
  }

  @Test func busyServersHaveOnlyTheLastStepInCommon() throws {
    let topology = try topology()
    for index in 0..<5 { try run(index, (0..<5).map { $0 == index ? 1 : nil } + [2], in: topology) }
    let found = try directory.bestModel(in: topology)
    #expect(found.model.step == 6 && found.warnings.first?.hasPrefix("only 1 of 6 steps were compared") == true)
  }

  @Test func aMissingMetricIsAnError() throws {
    let topology = try topology("training.best_by=max:f2")
    for index in 0..<5 { try run(index, [5, 1, 2, 3, 4, 5], in: topology) }
    #expect(throws: RunDirectoryFailure.self) { try self.directory.bestModel(in: topology) }
    let summary = try directory.summarize(topology)
    #expect(summary.best == nil)
    #expect(summary.warnings.contains { $0.contains("not measured 'f2'") && $0.hasSuffix("they measure loss, f1") })
  }

  @Test func aCollectedRunHasThem() throws {
    let topology = try topology("training.best_by=max:f1")
    for index in 0..<5 { try run(index, [1, 2, 7, 3, 4, 5], in: topology) }
    let collected = RunDirectory(path: root["all"])
    let display = Display(isQuiet: true, output: .nullDevice)
    let source = RunCollection.Source(path: directory.path)
    let summary = try RunCollection(topology, from: [source], into: collected, display: display).run()
    #expect(summary.text(directory: collected).contains("step 3, with f1 7: byzsgd export --best writes it"))
    #expect(try collected.bestModel(in: topology).model.parameters.elements == [3])
  }

  @Test(arguments: ["f1", "max:", "best:f1"]) func aMetricNeedsADirection(text: String) {
    #expect(throws: (any Error).self) { try self.topology("training.best_by='\(text)'") }
  }
}
