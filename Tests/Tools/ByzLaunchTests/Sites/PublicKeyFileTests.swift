import ByzCrypto
import ByzProtocol
import ByzTopology
import Foundation
import TestSupport
import Testing

@testable import ByzSites
@testable import ByzLaunch

/// The proposer adds the files of public keys that it has received to its topology.
@Suite struct PublicKeyFileTests {
  private let consortium: Consortium

  init() throws {
    consortium = try Consortium()
  }

  private func text() throws -> String { try String(contentsOfFile: consortium.path, encoding: .utf8) }

  private func importing(_ files: String...) -> String {
    refusal { try PublicKeyFile.add(files, toTopologyAt: consortium.path) }
  }

  @Test func onlyTheKeysAreAdded() throws {
    try consortium.exchangeKeys(with: [])
    #expect(try consortium.propose("first").keylessNodes.isEmpty)
    #expect(try text().replacing(#/, public_key: "[^"]*"/#, with: "") == Consortium.text)
  }

  @Test func keysMayArriveInTurnAndTwice() throws {
    let alpha = try consortium.keyFile(of: "alpha", .server(0), .worker(0))
    let beta = try consortium.keyFile(of: "beta", .server(1), .worker(1))
    #expect(importing(alpha) == "accepted")
    #expect(importing(alpha, beta, beta) == "accepted")
    let keyless: [NodeID] = [.server(2), .server(3), .worker(2), .worker(3)]
    #expect(try consortium.propose("first").keylessNodes == keyless)
  }

  @Test func aMailProgramMayAddSpaceAndAByteOrderMark() throws {
    let path = try consortium.keyFile(of: "alpha", .server(0), .worker(0))
    let mailed = try String(contentsOfFile: path, encoding: .utf8).replacing("\n", with: " \r\n\u{A0}\r\n")
    #expect(try PublicKeyFile(text: "\u{FEFF}\r\n\(mailed)", name: "mailed").keys == PublicKeyFile(at: path).keys)
  }

  @Test func noKeyReplacesAnother() throws {
    let genuine = try consortium.keyFile(of: "alpha", .server(0), .worker(0))
    let forged = try consortium.keyFile(of: "alpha", .server(0), .worker(0))
    #expect(importing(genuine, forged).contains("have different keys for server-0"))
    #expect(try text() == Consortium.text)
    #expect(importing(genuine) == "accepted")
    #expect(importing(forged).contains("have different keys for server-0"))
  }

  @Test func aFileHasOnlyTheKeysOfItsSite() throws {
    let claiming = try consortium.keyFile(of: "gamma", .server(2), .worker(0), .worker(2))
    #expect(importing(claiming).contains("the site gamma has server-2, worker-2;"))
    #expect(try importing(consortium.keyFile(of: "omega")).contains("the site omega has no node"))
    #expect(importing(consortium.path).contains(":1: expected 'byzsgd public keys of SITE'"))
    let key = SecretKey().publicKey
    let twice = PublicKeyFile(site: "gamma", keys: [.server(2): key, .worker(2): key]).text
    let copy = try consortium.root.write(twice, to: "copy.pub")
    #expect(importing(copy).contains("the key of worker-2 is that of server-2"))
    let more = try consortium.root.write(twice + "aggregation: average\n", to: "more.pub")
    #expect(importing(more).contains("more.pub:4: expected"))
  }
}
