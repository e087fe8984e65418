import ByzKeys
import ByzNumerics
import ByzProtocol
import ByzSystem
import ByzTopology
import Foundation
import Testing

@testable import ByzRecord

@Suite struct FileSignerTests {
  private let run = SignedRun()
  private let server = NodeID.server(0)
  private let topology: Topology
  private let directory: RunDirectory
  private let signer: FileSigner

  init() throws {
    topology = try run.topology()
    directory = run["own"]
    signer = run.signer(of: server, at: "own", in: topology)
    try directory.makeDirectories(for: topology)
  }

  private func list(of node: NodeID) throws -> FileList {
    try FileList(Data(contentsOf: URL(filePath: directory.path(of: .list, node))), of: node, in: topology)
  }

  @Test func aGrowingFileIsReadOnce() throws {
    try run.append(String(repeating: "a", count: 300_000), to: directory.recent(of: server))
    try signer.sign(generation: 0, step: 1)
    try run.append("b", to: directory.recent(of: server))
    try signer.sign(generation: 0, step: 2)
    #expect(signer.hashedBytes == 300_001)
    // As b2sum -l 256 prints it.
    #expect(
      try list(of: server).files.first?.hash == "df9f22cd4a4282031aed8425670d9d4082818448f192cb7a31aade17eac95516")
  }

  @Test func aTrimmedFileIsReadAgain() throws {
    let lines = String(repeating: "line\n", count: 200)
    try run.append(lines, to: directory.recent(of: server))
    try signer.sign(generation: 0, step: 1)
    trimFile(at: directory.recent(of: server), above: 900, firstLine: "trimmed")
    try run.append(lines, to: directory.recent(of: server))
    try signer.sign(generation: 0, step: 2)
    let file = try directory.open(directory.recent(of: server))
    #expect(try list(of: server).files.first?.hash == file.hash(ofFirst: file.size))
  }

  @Test func aCheckpointIsReadAgainOnlyIfItWasReplaced() throws {
    try directory.write(Checkpoint(step: 1, model: Vector([1, 2, 3, 4])), of: server, in: topology)
    try signer.sign(generation: 0, step: 1)
    let restarted = run.signer(of: server, at: "own", in: topology)
    try restarted.sign(generation: 0, step: 1)
    #expect(restarted.hashedBytes == 0)
    try directory.write(Checkpoint(step: 1, model: Vector([4, 3, 2, 1])), of: server, in: topology)
    try restarted.sign(generation: 1, step: 1)
    #expect(restarted.hashedBytes == signer.hashedBytes)
  }

  @Test func listsStayInOrderIfClockAndStepGoBack() throws {
    try signer.sign(generation: 0, step: 2)
    let first = try list(of: server)
    try run.signer(of: server, at: "own", in: topology).sign(generation: 0, step: 1, at: .now - 3600)
    #expect(try first.isOlder(than: list(of: server), in: topology))
  }

  @Test func aListNamesNothingThatFollowsFromValidationData() throws {
    let worker = NodeID.worker(0)
    for name in ["validation.jsonl", NodeFile.ownBest.name(at: 1), "program-state", "log.txt", "metrics.jsonl"] {
      try run.append("text\n", to: "\(directory.nodeDirectory(of: worker))/\(name)")
    }
    try run.signer(of: worker, at: "own", in: topology).sign(generation: 0, step: 1)
    #expect(try list(of: worker).files.map(\.name) == ["metrics.jsonl"])
  }

  @Test func aNodeThatIsStartedByMistakeKeepsTheListOfItsResult() throws {
    try run.write(server, at: "own", in: topology)
    try signer.sign(generation: 0, step: 3)
    try run.signer(of: server, at: "own", in: run.topology(named: "mistake")).sign(generation: 0, step: 0)
    #expect(try list(of: server).run == topology.digestText)
  }

  @Test(arguments: [Statement.Subject.incarnation, .vector(.model, step: 1), .vector(.checkpoint, step: 1)])
  func noSignatureIsValidForAListAndAVector(subject: Statement.Subject) throws {
    let text = Statement(by: server, of: subject, Statement.Hash(SIMD4(1, 2, 3, 4))).text(run: topology.digest)
    #expect(text.first != FileList.heading.first)
    let signature = Data(run.key(of: server).sign(text)).base64EncodedData()
    let file = Data(text) + signature + Data("\n".utf8)
    let failure = #expect(throws: Failure.self) { try FileList(file, of: server, in: topology) }
    #expect(failure?.description == "it is not a list of files of version 1")
  }
}
