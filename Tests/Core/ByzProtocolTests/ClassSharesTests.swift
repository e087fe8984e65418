import ByzAggregation
import ByzNumerics
import Testing

@testable import ByzProtocol

@Suite struct ClassSharesTests {
  private static func configuration(_ balance: Balance = .adjusted) -> ProtocolConfiguration {
    var training = TrainingParameters()
    training.balance = balance
    return ProtocolConfiguration(
      quorums: Quorums(servers: (4, 1), workers: (4, 1)), training: training, settings: ProtocolSettings(),
      rule: MinimumDiameterAveraging(), dimension: 3)
  }

  private var reports = ShareReports(configuration())
  private var tracker = ReferenceTracker(configuration())

  private func shares(_ amounts: Double..., scarce: [Bool]? = nil) -> ClassShares {
    ClassShares(proportionalTo: amounts, isScarce: scarce)!
  }

  private func sent(_ actions: [Action]) -> [NodeID: ClassShares] {
    var sent: [NodeID: ClassShares] = [:]
    for case .send(.classShares(let shares), let receivers) in actions { receivers.forEach { sent[$0] = shares } }
    return sent
  }

  private mutating func answers(at step: Int, after given: [Int: ClassShares] = [:], excluding: Set<NodeID> = [])
    -> [NodeID: ClassShares]
  {
    for (worker, shares) in given { reports.take(shares, from: .worker(worker)) }
    return sent(reports.answers(at: step, excluding: excluding))
  }

  private mutating func reference(after given: [Int: ClassShares]) -> ClassShares? {
    for (server, shares) in given { tracker.take(shares, from: .server(server)) }
    guard case .adjustLabels(let reference)? = tracker.update().first else { return nil }
    return reference
  }

  @Test func aClassThatFewSitesHaveKeepsItsMeanShare() {
    let reference = ShareReports.reference(of: [[1, 0, 0], [0, 1, 0], [0, 0, 1], [0, 0, 1]], tolerating: 1)
    #expect(zip(reference, [0.25, 0.25, 0.5]).allSatisfy { abs($0 - $1) < 1e-9 }, "\(reference)")
  }

  /// The plain mean would give the last class 29 %.
  @Test func liarsCountAsNoFurtherAwayThanAnHonestWorker() {
    let honest = [-0.02, -0.01, 0, 0.01, 0.02].map { [0.5 + $0, 0.49 - $0, 0.01] }
    let reference = ShareReports.reference(of: honest + [[0, 0, 1], [0, 0, 1]], tolerating: 2)
    #expect(0.01...0.025 ~= reference[2], "\(reference)")
  }

  @Test mutating func theFirstReferenceWaitsForAllReportsOrForAnInterval() {
    var complete = self
    let three = [0: shares(1, 3), 1: shares(1, 3), 2: shares(1, 3)]
    #expect(answers(at: 1, after: three).isEmpty)
    #expect(answers(at: 10).count == 4)
    #expect(complete.answers(at: 1, after: three.merging([3: shares(1, 3)]) { $1 })[.worker(3)] == shares(1, 3))
  }

  @Test mutating func aChangedReportCountsOnlyAtTheEndOfAnInterval() {
    _ = answers(at: 1, after: [0: shares(1, 3), 1: shares(1, 3), 2: shares(1, 3), 3: shares(1, 3)])
    #expect(answers(at: 2).isEmpty)
    #expect(
      answers(at: 3, after: [0: shares(3, 1), 1: shares(3, 1)]) == [.worker(0): shares(1, 3), .worker(1): shares(1, 3)])
    #expect(answers(at: 10)[.worker(3)] == shares(1, 1))
  }

  @Test mutating func aWorkerThatKeepsChangingItsReportGetsFewReferences() {
    _ = answers(at: 1, after: [0: shares(1, 3), 1: shares(3, 1), 2: shares(1, 1), 3: shares(1, 1)])
    let steps = (2..<500).filter { answers(at: $0, after: [3: shares(1000, 1000 + Double($0))])[.worker(0)] != nil }
    #expect(steps == [10, 20, 50, 120, 270])
  }

  @Test mutating func aReportOfOtherClassesOrOfAConvictedWorkerCountsAsAbsent() {
    var convicting = self
    let honest = [0: shares(1, 3), 1: shares(2, 2), 2: shares(3, 1)]
    #expect(answers(at: 10, after: honest.merging([3: shares(1, 0, 0)]) { $1 })[.worker(0)] == shares(1, 1))
    let all = honest.merging([3: shares(1, 0)]) { $1 }
    #expect(convicting.answers(at: 10, after: all, excluding: [.worker(3)])[.worker(0)] == shares(1, 1))
  }

  @Test mutating func onlyItsHolderLearnsThatAClassIsScarce() {
    var incomplete = self
    let three = [0: shares(1, 1, 1), 1: shares(1, 1, 0), 2: shares(1, 0, 0)]
    let found = answers(at: 1, after: three.merging([3: shares(1, 0, 0)]) { $1 })
    #expect(found[.worker(0)]?.isScarce == [false, false, true])
    #expect(found[.worker(1)]?.isScarce == [false, false, false])
    // The fourth worker may have the class.
    #expect(incomplete.answers(at: 10, after: three)[.worker(0)]?.isScarce == [false, false, false])
  }

  @Test mutating func aWorkerReportsChangesAndRepeatsItsReportAfterAnInterval() {
    let counts = [(0, 1), (1, 1), (2, 2), (11, 2), (12, 2)].map { step, amount in
      sent(tracker.report(shares(Double(amount), 1), at: step)).count
    }
    #expect(counts == [4, 0, 4, 0, 4])
  }

  @Test mutating func noSingleServerDecidesTheReference() {
    _ = tracker.report(shares(1, 1), at: 0)
    #expect(reference(after: [0: shares(1, 3), 3: shares(1, 0, scarce: [true, true])]) == nil)
    #expect(reference(after: [1: shares(1, 1, 1)]) == nil)
    #expect(reference(after: [2: shares(1, 3)]) == shares(1, 3))
    #expect(reference(after: [2: shares(1, 3)]) == nil)
  }

  @Test func sharesTravelOnlyBetweenTheRolesOfARunThatAdjustsLabels() {
    let message = Message.classShares(shares(1, 1))
    #expect(Self.configuration().rejection(of: message, from: .worker(0), to: .server(0)) == nil)
    #expect(Self.configuration().rejection(of: message, from: .server(0), to: .worker(0)) == nil)
    #expect(Self.configuration().rejection(of: message, from: .server(1), to: .server(0)) == .unexpected)
    #expect(Self.configuration(.none).rejection(of: message, from: .worker(0), to: .server(0)) == .unexpected)
  }

  @Test(arguments: [[0.25, 0.75], [1], [], [0.5, 0.6], [-1, 2], [.nan, 1], [.infinity, 0], [0, 0]] as [[Float]])
  func onlySharesAreDecoded(values: [Float]) {
    let bytes = values.flatMap { value -> [UInt8] in withUnsafeBytes(of: value, Array.init) + [0] }
    #expect(bytes.withUnsafeBytes(ClassShares.init) == (values == [0.25, 0.75] ? shares(1, 3) : nil))
    #expect((bytes + [0]).withUnsafeBytes(ClassShares.init) == nil)
  }
}
