import ByzText
import ByzTopology
import Foundation
import TestSupport
import Testing

@testable import ByzRunStore

/// A model that four sites once trained and exported, with the topology of their run.
///
/// Users keep such files for years. So if a change breaks these tests, repair the change, and never replace the files.
@Suite struct LastingCertificateTests {
  private static let directory = "\(Repository.root)/Tests/Runtime/ByzRunStoreTests/Certified"
  /// As the sites' summaries had it.
  private static let digest = "c55a36decd5ec342f2b1fd6a77794a3d5945c51bdaee9f700e2bb827962eba96"

  private func topology(_ assignments: [String] = []) throws -> Topology {
    try TopologyFile(path: "\(Self.directory)/topology.yaml").read(
      overriding: assignments, assuming: EarlierReleases.unmarked)
  }

  private func check(in topology: Topology) -> CertificateCheck {
    CertificateCheck(ofFileAt: "\(Self.directory)/model.safetensors", in: topology)
  }

  @Test func thisVersionAcceptsIt() throws {
    let check = check(in: try topology())
    #expect(check.outcome == .certified, "\(check.reason)")
    #expect(check.text.contains("topology digest: \(Self.digest)\n"))
    #expect(check.text.contains("sites: alpha, beta, delta, gamma\n"))
  }

  @Test(arguments: [
    ("run_id: ", "run_id: other-"), ("servers:\n  byzantine: 1", "servers:\n  byzantine: 0"), ("alpha", "omega"),
    ("steps: 10", "steps: 20"), ("retry_ms: 250", "retry_ms: 251"),
  ])
  func anotherRunIsRefused(text: String, replacement: String) throws {
    let original = try Repository.text(of: "Tests/Runtime/ByzRunStoreTests/Certified/topology.yaml")
    try #require(original.contains(text))
    let edited = try Topology(yaml: original.replacing(text, with: replacement), file: "topology.yaml")
    #expect(check(in: edited).outcome == .notCertified)
  }

  /// A forger keeps the settings, whose digest the members confirm, and signs with keys of their own topology.
  @Test func otherKeysAreRefused() throws {
    let original = try Repository.text(of: "Tests/Runtime/ByzRunStoreTests/Certified/topology.yaml")
    let key = try #require(try topology().publicKeys[.server(0)])
    let forged = SignedRun().key(of: .server(0)).publicKey
    let edited = try Topology(yaml: original.replacing("\(key)", with: "\(forged)"), file: "topology.yaml")
    #expect(check(in: edited).reason.hasPrefix("the certificate is of a run whose topology has the digest"))
  }

  @Test func theDigestAloneIsEnough() throws {
    let digest = try #require([UInt8](hexadecimal: Self.digest))
    let check = CertificateCheck(ofFileAt: "\(Self.directory)/model.safetensors", digest: digest)
    #expect(check.outcome == .certified, "\(check.reason)")
    #expect(check.signedBy == self.check(in: try topology()).signedBy)
    #expect(!check.text.contains("alpha"))
    let other = CertificateCheck(ofFileAt: "\(Self.directory)/model.safetensors", digest: digest.reversed())
    #expect(other.outcome == .notCertified)
  }
}
