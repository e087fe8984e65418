import ByzAggregation
import ByzNumerics
import Testing

@testable import ByzProtocol

@Suite struct DataReportTests {
  private let configuration = {
    var configuration = ProtocolConfiguration(
      quorums: Quorums(servers: (4, 1), workers: (4, 1)), training: TrainingParameters(), settings: ProtocolSettings(),
      rule: MinimumDiameterAveraging(), dimension: 3)
    configuration.comparesData = true
    return configuration
  }()

  private func reports(_ sizes: [UInt8]..., misfits: [UInt8?] = []) -> DataReports {
    Dictionary(
      uniqueKeysWithValues: sizes.enumerated().map { index, sizes in
        (.worker(index), DataReport(sizes: sizes, misfit: index < misfits.count ? misfits[index] : nil))
      })
  }

  private func machine(of node: NodeID) -> any Machine {
    var machine = configuration.honestMachine(of: node) { Vector(repeating: 0, count: 3) }
    _ = machine.handle(.start, at: .zero)
    return machine
  }

  /// What a worker believes after each server has sent its view.
  private func believed(_ views: [DataReports]) -> DataReports {
    var worker = machine(of: .worker(0))
    var result = DataReports()
    for (index, view) in views.enumerated() {
      let actions = worker.handle(.received(.dataReports(view), from: .server(index)), at: .zero)
      for case .report(.compared(let reports)) in actions { result = reports }
    }
    return result
  }

  private func oversized(_ reports: DataReports, tolerating f: Int = 1) -> [[Int]] {
    DataComparison(reports, tolerating: f).rows.map(\.oversized)
  }

  @Test func bytesHaveOneMeaning() {
    let reports: DataReports = [
      .worker(0): DataReport(sizes: [0, 200]), .worker(300): DataReport(misfit: 9, classes: [1000, 2]),
    ]
    #expect(reports.bytes.withUnsafeBytes(DataReports.init) == reports)
    var generator = SeededGenerator(seed: 1, path: [])
    for _ in 0..<2_000 {
      var bytes = Array(reports.bytes.dropLast(generator.index(below: 3)))
      bytes[generator.index(below: bytes.count)] = UInt8(generator.index(below: 4))
      guard let decoded = bytes.withUnsafeBytes(DataReports.init) else { continue }
      #expect(decoded.bytes == bytes && decoded.values.allSatisfy(\.isPossible))
    }
  }

  @Test func noServerCanForgeOrWithholdAReport() {
    let honest = reports([0], [0], [0], [40])
    for lie in [reports([90], [0], [0], [0]), reports([0])] {
      for position in 0..<4 { #expect(believed((0..<4).map { $0 == position ? lie : honest }) == honest) }
    }
    #expect(believed([honest]).isEmpty)
  }

  @Test func aWorkerWithTwoReportsIsAbsent() {
    let first = reports([0], [0], [0], [40])
    let second = reports([0], [0], [0], [0])
    #expect(believed([first, first, second, second]) == reports([0], [0], [0]))
  }

  @Test func aServerWithAnOlderReportHidesNothing() {
    let early = reports([0], [0], [0], [40])
    let late = reports([0], [0], [0], [40], misfits: [0, 0, 9, 0])
    #expect(believed([early, early, late, late]) == late)
    #expect(believed([early, early, early, late]) == early)
  }

  @Test func changingAReportCausesNoRecords() {
    var worker = machine(of: .worker(0))
    let views = [reports([0], [0], [0], [40]), reports([0], [0], [0], [0])]
    let senders = [(0, 0), (1, 1)] + (0..<20).map { (3, $0 % 2) }
    let records = senders.flatMap { worker.handle(.received(.dataReports(views[$1]), from: .server($0)), at: .zero) }
    #expect(records.count == 2)
  }

  @Test(arguments: [[NodeID.worker(1)], [.worker(0), .worker(9)], [.server(1)]])
  func aWorkerReportsOnlyOfItself(authors: [NodeID]) {
    var server = machine(of: .server(0))
    let message = Message.dataReports(Dictionary(uniqueKeysWithValues: authors.map { ($0, DataReport()) }))
    #expect(server.handle(.received(message, from: .worker(0)), at: .zero).map(\.isRejection) == [true])
  }

  @Test func aWorkerRepeatsItsReportEverMoreRarely() {
    var worker = machine(of: .worker(0))
    let sent = (1...100).filter { !worker.handle(.measured(DataReport(sizes: [$0 < 90 ? 0 : 1])), at: .zero).isEmpty }
    #expect(sent == [1, 2, 4, 8, 16, 32, 64, 90, 91, 93, 97])
  }

  @Test func aColumnIsNamedAboveTheUsualSize() {
    #expect(oversized(reports([0, 0, 0], [0, 10, 0], [0, 0, 0], [11, 0, 30])) == [[], [], [], [2, 0]])
    // Two sites share it, or most columns are that large.
    #expect(oversized(reports([0], [0], [30], [30])) == [[], [], [], []])
    #expect(oversized(reports([0, 40, 40], [0, 40, 40], [0, 40, 40], [45, 40, 40])) == [[], [], [], []])
    #expect(oversized(reports([0], [0], [30]), tolerating: 0) == [[], [], [0]])
  }

  @Test func tooFewComparableReportsNameNobody() {
    #expect(oversized(reports([0], [30])) == [[], []])
    #expect(oversized(reports([0], [0], [0], [30]), tolerating: 2) == [[], [], [], []])
    #expect(oversized(reports([0], [0], [30], [90, 90])) == [[], [], [0], []])
  }

  @Test func aLiarCannotLowerTheUsualMisfitBelowTwoHonestOnes() {
    func named(_ misfits: UInt8?...) -> [Bool] {
      DataComparison(reports([], [], [], [], misfits: misfits), tolerating: 1).rows.map(\.isMisfit)
    }
    #expect(named(0, 2, 7, 0) == [false, false, true, false])
    #expect(named(0, 4, 7, 0) == [false, false, false, false])
    #expect(named(0, 2, 7, nil) == [false, false, true, false])
  }
}
