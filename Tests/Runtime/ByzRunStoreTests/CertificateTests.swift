import ByzCrypto
import ByzModels
import ByzNumerics
import ByzProtocol
import ByzText
import ByzTopology
import Foundation
import TestSupport
import Testing

@testable import ByzHistory
@testable import ByzRunStore

/// What a hostile partner, which has the key of server-4, can make of an exported file.
@Suite struct CertificateTests {
  private let run = SignedRun()
  private let temporary = TemporaryDirectory()
  private let topology: Topology
  private let honest = Vector([1, 2])
  private let hostile = Vector([1, 3])
  private var path: String { temporary["model.safetensors"] }

  private static func model(tensors: String = "a: [1], b: [1]", classes: String = "ill, well") -> String {
    "{python: m.py, tensors: {\(tensors)}, classes: [\(classes)]}"
  }

  init() throws {
    topology = try run.topology(model: Self.model())
    try run["own"].makeDirectories(for: topology)
  }

  private func signature(by server: Int, of model: Vector, generation: Int = 0, in other: Topology? = nil)
    -> SignedStatement
  {
    let topology = other ?? topology
    let statement = Statement(
      by: .server(server), of: .finalModel, in: generation, topology.exportedHash(of: model))
    let text = statement.text(run: topology.digest)
    return SignedStatement(statement, signature: run.key(of: .server(server)).sign(text))
  }

  private func certificate(_ signatures: [SignedStatement], generation: Int = 0, of other: Topology? = nil)
    -> Certificate
  {
    Certificate(
      run: (other ?? topology).digest, settings: (other ?? topology).digestInput, generation: generation,
      signatures: Dictionary(uniqueKeysWithValues: signatures.map { ($0.statement.author, $0.signature) }))
  }

  @Test func theFinalModelIsCompleteWithItsCertificate() throws {
    let directory = run["own"]
    let completed = Dictionary(uniqueKeysWithValues: topology.quorums.nodeIDs.map { ($0, NodeOutcome(.completed)) })
    for signed in genuine.prefix(3) + [signature(by: 4, of: hostile), signature(by: 3, of: honest, generation: 1)] {
      try directory.add([signed], toSignaturesOf: .server(0), in: topology)
    }
    #expect(directory.finalModel(given: [:], in: topology) == .missing)
    #expect(directory.finalModel(given: completed, in: topology) == .uncertified)
    try directory.add([genuine[3]], toSignaturesOf: .worker(1), in: topology)
    #expect(directory.finalModel(given: completed.filter { $0.key.index < 3 }, in: topology) == .complete)
    // An attacker has the certificate, too.
    #expect(directory.finalModel(given: [.server(4): NodeOutcome(.completed)], in: topology) == .missing)
  }

  private var genuine: [SignedStatement] { (0..<4).map { signature(by: $0, of: honest) } }

  private func check(_ model: Vector, _ certificate: Certificate?, writtenBy writer: Topology? = nil) throws
    -> CertificateCheck
  {
    try ExportedFile.write(model, of: writer ?? topology, certificate: certificate, to: path)
    return CertificateCheck(ofFileAt: path, in: topology)
  }

  @Test func theHonestServersAreEnough() throws {
    let check = try check(honest, certificate(genuine + [signature(by: 4, of: hostile)]))
    #expect(check.outcome == .certified)
    #expect(check.signedBy == ["server-0", "server-1", "server-2", "server-3"])
    #expect(check.text.contains("invalid signatures: server-4"))
    #expect(try !ExportedFile(path: path).text().contains("has a certificate"))
    #expect(try ExportedFile(path: path).text(isCertified: false).contains("too few signatures"))
    #expect(try ExportedFile(path: path).modelHash() == topology.hash(ofModel: honest))
  }

  @Test func theDigestVouchesForTheKeysAndTheirNumber() throws {
    func check(_ model: Vector, _ certificate: Certificate) throws -> CertificateCheck {
      try ExportedFile.write(model, of: topology, certificate: certificate, to: path)
      return CertificateCheck(ofFileAt: path, digest: topology.digest)
    }
    #expect(try check(honest, certificate(genuine)).outcome == .certified)
    #expect(try check(honest, certificate(Array(genuine.prefix(3)))).reason.hasSuffix("and 4 are needed"))
    #expect(try check(hostile, certificate(genuine)).outcome == .notCertified)
    let alone = Certificate(
      run: topology.digest, settings: "servers 1 0\nkey server-4 \(run.key(of: .server(4)).publicKey)\n", generation: 0,
      signatures: [.server(4): signature(by: 4, of: hostile).signature])
    #expect(try check(hostile, alone).outcome == .notCertified)
  }

  @Test func removedSignaturesAreMissed() throws {
    let check = try check(honest, certificate(Array(genuine.prefix(3))))
    #expect(check.outcome == .notCertified)
    #expect(check.reason == "3 of 5 servers have signed, and 4 are needed")
    #expect(try self.check(honest, nil).reason.hasPrefix("the file has no certificate"))
  }

  @Test func otherNumbersHaveOnlyThePartnersSignature() throws {
    let own = signature(by: 4, of: hostile)
    let forged = genuine.map { SignedStatement($0.statement, signature: own.signature) }
    for others in [genuine, forged] {
      let check = try check(hostile, certificate(others + [own]))
      #expect(check.outcome == .notCertified)
      #expect(check.signedBy == ["server-4"])
    }
  }

  @Test(arguments: [
    model(tensors: "b: [1], a: [1]"), model(tensors: "a: [1], c: [1]"), model(tensors: "a: [1], b: [1, 1]"),
    model(classes: "well, ill"),
  ])
  func otherNamesAreNotSigned(model: String) throws {
    let check = try check(honest, certificate(genuine), writtenBy: run.topology(model: model))
    #expect(check.outcome == .notCertified)
    #expect(check.signedBy.isEmpty)
  }

  @Test func signaturesOfAnotherRunDoNotCount() throws {
    let other = try run.topology(named: "first-run", model: Self.model())
    let signatures = (0..<5).map { signature(by: $0, of: hostile, in: other) }
    #expect(try check(hostile, certificate(signatures)).signedBy.isEmpty)
    let whole = try check(hostile, certificate(signatures, of: other))
    #expect(whole.outcome == .notCertified)
    #expect(whole.reason.hasPrefix("the certificate is of a run whose topology has the digest \(other.digestText)"))
    #expect(CertificateCheck(ofFileAt: path, in: other).outcome == .certified)
  }

  /// A server may end two generations with different models.
  @Test(arguments: [0, 1]) func signaturesOfTwoGenerationsDoNotAddUp(generation: Int) throws {
    let signatures = (0..<5).map { signature(by: $0, of: hostile, generation: $0 < 2 ? 0 : 1) }
    #expect(try check(hostile, certificate(signatures, generation: generation)).outcome == .notCertified)
  }

  @Test func aServerCountsOnce() throws {
    let text = certificate(genuine).text
    #expect(Certificate(text) == certificate(genuine))
    for name in ["server-0", "server-00", "server-+0"] {
      #expect(Certificate(text.replacing("server-1", with: name)) == nil)
    }
  }

  @Test(arguments: ["\\n", "\\r\\n"]) func aNameCannotAddAKeyToTheSettings(lineBreak: String) throws {
    let name = "\"a\(lineBreak)key server-9 forged\""
    let settings = try run.topology(model: Self.model(tensors: "\(name): [2]")).digestInput
    #expect(settings.contains("key server-9"))
    #expect(ExactText(settings).lines.count { $0.after("key server-") != nil } == 5)
  }

  @Test func aLineBreakInANameDiffersFromItsEscape() throws {
    let withBreak = try run.topology(model: Self.model(tensors: #""a\nb": [2]"#))
    let withBackslash = try run.topology(model: Self.model(tensors: #"'a\nb': [2]"#))
    #expect(withBreak.digest != withBackslash.digest)
  }

  @Test func addedTensorsAreNotCovered() throws {
    let tensors = [ParameterShape("tied", [2], fanIn: 1)]
    try Safetensors.write([.init(vector: hostile, tensors: tensors)], to: temporary["added"])
    try ExportedFile.write(
      honest, of: topology, adding: temporary["added"], certificate: certificate(genuine), to: path)
    let check = CertificateCheck(ofFileAt: path, in: topology)
    #expect(check.outcome == .partlyCertified)
    #expect(check.exitStatus == 7)
    #expect(check.text.contains("'tied'"))
  }

  @Test func aPartnerCannotDisplaceOthersSignatures() throws {
    let directory = run["own"]
    let flood = (0..<40).map { signature(by: 4, of: $0.isMultiple(of: 2) ? honest : hostile, generation: $0 + 1) }
    for signed in genuine + flood { try directory.add([signed], toSignaturesOf: .worker(0), in: topology) }
    // The directory of the partner's own server has forgeries of a later generation.
    let forged = (0..<5).map {
      SignedStatement(signature(by: $0, of: honest, generation: 3).statement, signature: flood[0].signature)
    }
    let lines = forged.map { "\($0.bytes.hexadecimal)\n" }.joined() + "no signature\n"
    try run.append(lines, to: directory.path(of: .signatures, .server(4)))
    #expect(directory.certificate(ofModel: topology.exportedHash(of: honest), in: topology) == certificate(genuine))
    #expect(directory.certificate(ofModel: topology.exportedHash(of: Vector([0, 0])), in: topology) == nil)
  }
}
