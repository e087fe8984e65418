import ByzProtocol
import Foundation
import TestSupport
import Testing

@testable import ByzNode

@Suite struct RestartRecordTests {
  private let temporary = TemporaryDirectory()
  private var directory: String { temporary["server-0.signed"] }

  @Test func reservationsPersist() throws {
    let record = try RestartRecord(in: directory, run: "ab12")
    #expect(record.reserved == nil)
    for step in [3, 1_000_000, 40] {
      try record.persistSigningLimit(below: SigningPosition(step: step))
      #expect(record.reserved?.step == step)
      #expect(try RestartRecord(in: directory, run: "ab12").reserved?.step == step)
    }
  }

  @Test func promisesPersist() throws {
    func open() throws -> RestartRecord { try RestartRecord(in: directory, run: "ab12", uptime: "monday") }
    let record = try open()
    #expect(record.previous == nil)
    #expect(try open().previous == CrossGenerationState.Durable())
    try record.persistSigningLimit(below: SigningPosition(step: 500))
    try record.note(signing: SigningPosition(step: 499))
    var state = CrossGenerationState.Durable(generations: GenerationRecord(entered: 1, ready: 2))
    for departures in [[NodeID.worker(3): 120, .server(1): 7], [:]] {
      state.departures = departures
      try record.note(departures: departures)
      try record.persistGenerations(state.generations)
      if state.hasCompleted { try record.persistCompletion() }
      #expect(try open().previous == state)
      state.hasCompleted = true
    }
    try record.persistSigningLimit(below: SigningPosition(generation: 1, step: 408))
    try record.note(signing: SigningPosition(generation: 1, step: 400))
    #expect(try open().reserved == SigningPosition(generation: 1, step: 401))
  }

  /// Runs are distinguished by the digests of their topologies. A later run does not overwrite the record of an earlier
  /// one.
  @Test func eachRunHasItsOwnRecord() throws {
    let first = try RestartRecord(in: directory, run: "ab12")
    try first.persistSigningLimit(below: SigningPosition(step: 7))
    let second = try RestartRecord(in: directory, run: "cd34")
    #expect(second.reserved == nil && second.incarnation != first.incarnation)
    try second.persistSigningLimit(below: SigningPosition(step: 3))
    #expect(try RestartRecord(in: directory, run: "ab12").reserved?.step == 7)
  }

  /// With another incarnation, the other nodes would conclude that the node has lost its records.
  @Test func theIncarnationPersists() throws {
    let incarnation = try RestartRecord(in: directory, run: "ab12").incarnation
    #expect(try RestartRecord(in: directory, run: "ab12").incarnation == incarnation)
    try FileManager.default.removeItem(atPath: directory)
    #expect(try RestartRecord(in: directory, run: "ab12").incarnation != incarnation)
  }

  /// After a reboot, the node must assume that it has signed all reserved steps.
  @Test func theLastSignedStepIsValidUntilAReboot() throws {
    func open(_ uptime: String?) throws -> RestartRecord {
      try RestartRecord(in: directory, run: "ab12", uptime: uptime)
    }
    let record = try open("monday")
    try record.persistSigningLimit(below: SigningPosition(step: 64))
    #expect(try open("monday").reserved?.step == 64)
    for (step, signed) in [(7, 8), (7, 8), (3, 8), (20, 21)] {
      try record.note(signing: SigningPosition(step: step))
      #expect(try open("monday").reserved?.step == signed)
      #expect(try open("tuesday").reserved?.step == 64 && open(nil).reserved?.step == 64)
    }
    // The next reservation starts from the last signed step, so it can be lower than the previous one.
    try open("monday").persistSigningLimit(below: SigningPosition(step: 22))
    #expect(try open("monday").reserved?.step == 21 && open("tuesday").reserved?.step == 22)
  }

  @Test(arguments: [true, false]) func onlyTheFirstOpeningDecidesWhetherARecordWasLost(isLost: Bool) throws {
    let first = try RestartRecord(in: directory, run: "ab12", mayBeLost: isLost)
    let second = try RestartRecord(in: directory, run: "ab12", mayBeLost: !isLost)
    #expect(first.isReplacement == isLost)
    #expect(second.isReplacement == isLost)
    #expect(second.incarnation == first.incarnation)
  }

  @Test func aDamagedRecordCountsAsLost() throws {
    try temporary.write("damaged", to: "server-0.signed/ab12")
    #expect(try RestartRecord(in: directory, run: "ab12").isReplacement)
  }

  /// A host can stop during a write.
  @Test func incompleteLinesAreIgnored() throws {
    let record = try RestartRecord(in: directory, run: "ab12")
    try record.persistSigningLimit(below: SigningPosition(step: 900))
    let path = "\(directory)/ab12"
    let old = try Data(contentsOf: URL(filePath: path))
    try record.persistSigningLimit(below: SigningPosition(step: 1111))
    let new = try Data(contentsOf: URL(filePath: path))
    #expect(old.count == new.count)
    for length in 0...new.count {
      try (new.prefix(length) + old.dropFirst(length)).write(to: URL(filePath: path))
      let found = try RestartRecord(in: directory, run: "ab12")
      #expect([900, 1111, nil].contains(found.reserved?.step))
      // A node that has lost its reservation needs a new incarnation.
      #expect((found.reserved == nil) == (found.incarnation != record.incarnation), "\(length)")
    }
  }

  @Test func firstStatementsPersist() throws {
    let quorums = Quorums(servers: (5, 1), workers: (4, 1))
    let statements = (0..<5).map { index in
      SignedStatement(
        Statement(by: .server(index), of: .vector(.model, step: index), Statement.Hash(SIMD4(1, 2, 3, UInt64(index)))),
        signature: [UInt8](repeating: UInt8(index), count: 64))
    }
    func open() throws -> RestartRecord { try RestartRecord(in: directory, run: "ab12") }
    let incarnation = try open().incarnation
    for statement in statements.prefix(3) { try open().persistStatement(statement) }
    // The host stops during a write.
    let file = try FileHandle(forUpdating: URL(filePath: "\(directory)/ab12"))
    try file.seekToEnd()
    try file.write(contentsOf: Data([1, 2, 3]))
    try open().persistSigningLimit(below: SigningPosition(step: 40))
    for statement in statements.suffix(2) { try open().persistStatement(statement) }
    let record = try open()
    #expect(record.persistedStatements(in: quorums, steps: 10) == statements)
    #expect(record.incarnation == incarnation && record.reserved?.step == 40)
  }

  @Test func writeErrorsAreReported() {
    let error = #expect(throws: (any Error).self) { try RestartRecord(in: "/nowhere/server-0.signed", run: "ab12") }
    #expect("\(error.map { "\($0)" } ?? "")".contains("cannot write /nowhere/server-0.signed"))
  }
}
