import ByzModels
import ByzNumerics
import ByzProtocol
import ByzTopology
import Foundation
import TestSupport
import Testing

@testable import ByzHistory
@testable import ByzRunStore

/// One site's directory of a run of four steps. The model of step t is the number t.
@Suite struct OwnModelTests {
  private let temporary = TemporaryDirectory()
  private var directory: RunDirectory { RunDirectory(path: temporary["run"]) }
  private let worker = NodeID.worker(0)
  private let site = [NodeID.server(0), .worker(0)]

  private func topology(_ settings: String...) throws -> Topology {
    try Topology(
      yaml: """
        model: {analytic: quadratic, dimension: 1}
        training: {steps: 4, evaluate_every: 1}
        servers: {count: 5, byzantine: 1}
        workers: {count: 4, byzantine: 1}
        """, file: "test.yaml", overriding: settings)
  }

  /// One process of a worker, which measures `losses` from step `first` on.
  private func validate(_ losses: [Double], from first: Int = 1, at worker: NodeID = .worker(0)) throws {
    let topology = try topology()
    let record = try NodeRecord(of: worker, in: topology, directory: directory)
    let best = BestModels(of: worker, in: topology, directory: directory)
    for (step, loss) in zip(first..., losses) {
      record.note(validation: Evaluation(loss: loss), step: step)
      best.note(Evaluation(loss: loss), of: Vector([Float(step)]), step: step)
      try best.write()
      if step == 4 { try directory.write(finalModel: Vector([4]), of: worker, in: topology) }
    }
    _ = try record.finish(.interrupted, reason: nil, traffic: TrafficCounters())
  }

  private func save(_ value: Float, step: Int, at server: Int) throws {
    try directory.makeDirectory(of: .server(server))
    try directory.write(Checkpoint(step: step, model: Vector([value])), of: .server(server), in: topology())
  }

  @Test func theFilesOfPartnersDoNotCount() throws {
    for server in 1..<5 { try save(666, step: 4, at: server) }
    #expect(throws: RunDirectoryFailure.self) { try self.directory.lastModel(of: self.site, in: self.topology()) }
    try save(2, step: 2, at: 0)
    let early = try directory.lastModel(of: site, in: topology())
    #expect(early.parameters == Vector([2]))
    #expect(early.warnings.last == "this is not the final model, but that of step 2 of 4")
    try validate([4, 3, 2, 1])
    #expect(try directory.lastModel(of: site, in: topology()).parameters == Vector([4]))
  }

  @Test func theFinalModelOfAnEarlierRunDoesNotCount() throws {
    try validate([4, 3, 2, 1])
    let longer = try topology("training.steps=8")
    #expect(throws: RunDirectoryFailure.self) { try self.directory.finalModel(of: self.worker, in: longer) }
    let earlier = try directory.lastModel(of: [worker], in: longer)
    #expect(earlier.warnings.last == "this is not the final model, but that of step 4 of 8")
    _ = directory.archiveCheckpoints(of: worker)
    #expect(!directory.names(of: worker).contains { $0.hasSuffix(".safetensors") })
  }

  @Test(arguments: [(5.0, 2), (0.5, 4)]) func theBestModelOutlastsARestart(lastLoss: Double, best: Int) throws {
    try validate([3, 1])
    try validate([2, lastLoss], from: 3)
    #expect(try directory.steps(of: .ownBest, worker, in: topology()) == [2])
    #expect(try directory.bestModel(of: site, in: topology()).parameters == Vector([Float(best)]))
  }

  @Test func exactlyOneWorkerChooses() throws {
    let topology = try topology()
    let workers = topology.quorums.workerIDs
    #expect(throws: RunDirectoryFailure.self) { try self.directory.bestModel(of: workers, in: topology) }
    try validate([1, 2])
    #expect(try directory.bestModel(of: workers, in: topology).step == 1)
    try validate([2, 1], at: .worker(1))
    #expect(throws: RunDirectoryFailure.self) { try self.directory.bestModel(of: workers, in: topology) }
  }

  @Test(arguments: ModelSource.allCases) func oneServerCannotSupplyTheBestModel(source: ModelSource) {
    let used = Report.estimated(step: 1, loss: 0, contributors: [], source: source, distances: [])
    var validated: ValidatedModel? = ValidatedModel(Evaluation(loss: 0), of: Vector([1]), step: 1)
    var rejected = validated
    let kept = validated.take(ifTrustedBy: used)
    #expect((kept == nil) == (source == .filtered))
    // The worker has gone on to another model of that step.
    _ = rejected.take(ifTrustedBy: .rejected(step: 1, server: .server(0), .absent))
    let replaced = rejected.take(ifTrustedBy: used)
    #expect(replaced == nil)
  }
}
