import ByzCrypto
import ByzNumerics
import ByzProtocol
import ByzRunStore
import ByzText
import ByzTopology
import Foundation
import TestSupport
import Testing

@testable import ByzSites
@testable import ByzLaunch

/// What a host keeps in its directory, and what it trusts there.
@Suite struct MembershipTests {
  private let consortium: Consortium
  private var root: TemporaryDirectory { consortium.root }

  init() throws {
    consortium = try Consortium()
  }

  // MARK: - Choices

  @Test func hostsWithDifferentChoicesHaveTheSameTerms() throws {
    try consortium.exchangeKeys(with: ["alpha", "beta"])
    let proposal = try consortium.proposeProgram("first")
    try consortium.accept(proposal, at: "alpha", choosing: [.data: "/records", .bind: "tcp://*:7100"])
    try consortium.accept(proposal, choosing: [.data: "/images", .address: "server-0=tcp://127.0.0.1:9000"])
    #expect(try consortium.acceptedTopology().nodes[.server(0)]?.address == "tcp://127.0.0.1:9000")
    #expect(try consortium.terms(at: "alpha").value == consortium.terms().value)
  }

  /// A server gets the arguments of its site's worker, unless it has options of its own.
  @Test func aTimeLimitDoesNotChangeTheTermsOfAFlowerApp() throws {
    let app = ["model={flower: app, tensors: {w: [2]}}", "workers.nodes.1.node_config={ward: 3}"]
    let proposed = try consortium.topology(setting: app)
    let limited = proposed.with { $0.nodes[.server(1)]?.program.stepLimitMilliseconds = 90_000 }
    #expect(limited.termLines == proposed.termLines)
  }

  @Test func choicesApplyToLaterProposals() throws {
    try consortium.exchangeKeys()
    let choices: [HostChoices.Field: String] = [
      .data: "worker-1=/records", .bind: "tcp://*:7100", .proxy: "socks5://gate:1080",
      .address: "server-0=tcp://127.0.0.1:9000", .stepLimit: "worker-1=90000",
    ]
    try consortium.accept(consortium.proposeProgram("first"), choosing: choices)
    let second = try consortium.proposeProgram("second")
    try consortium.accept(second)
    let shown = try consortium.acceptedTopology().ownChoices(of: [.server(1), .worker(1)], since: second.topology)
    let expected = """
      the choices of this host:
        server-1: data none, bind tcp://*:7100, proxy socks5://gate:1080
        worker-1: data /records, proxy socks5://gate:1080, step_limit_ms 90000
        server-0 is reached at tcp://127.0.0.1:9000
      """
    #expect(shown == expected)
    try consortium.accept(second, choosing: [.proxy: "none"])
    #expect(try consortium.acceptedTopology().nodes[.worker(1)]?.proxy == nil)
  }

  @Test func theInitialModelTravelsOrIsKnownByItsHash() throws {
    try consortium.exchangeKeys(with: ["alpha", "beta"])
    let start = root["proposer/start"]
    try ExportedFile.write(Vector([0, 1]), of: consortium.topology(), to: start)
    let hash = try sha256(ofFileAt: start).hexadecimal
    let whole = try consortium.propose("first", setting: ["initial_model=start"])
    try consortium.accept(whole)
    #expect(try sha256(ofFileAt: root["beta/initial-\(hash).safetensors"]).hexadecimal == hash)

    // As if the model were too large for a proposal.
    try consortium.accept(forgedProposal(["initial-model-hash": hash, "topology": whole.topology.yaml]), at: "alpha")
    #expect(!FileManager.default.fileExists(atPath: root["alpha/initial-\(hash).safetensors"]))
    #expect(try consortium.terms(at: "alpha").value == consortium.terms().value)
  }

  // MARK: - Keys

  @Test func eachHostOfASiteHasOnlyItsOwnKeys() throws {
    let proposal = try consortium.propose("first", setting: ["workers.nodes.1={id: worker-1, site: beta, host: ward}"])
    let file = try consortium.accept(proposal, at: "beta/ward")
    #expect(file == root["beta/ward/beta-ward.pub"])
    #expect(KeyDirectory(path: root["beta/ward/keys"]).entries.sorted() == ["worker-1.secret", "worker-1.signed"])
  }

  @Test func aHostThatHasNamedTheWrongSiteMustGiveUpItsKeys() throws {
    let proposal = try consortium.propose("first")
    try consortium.accept(proposal)
    var host = try consortium.membership()
    host.choices.site = "gamma"
    #expect(refusal { try host.check(proposal) }.contains("server-1.secret is here, but server-1 belongs to beta"))
  }

  @Test func anArchiveCannotSupplySecretKeys() throws {
    let proposal = try consortium.propose("first")
    let received = KeyDirectory(path: root["received"])
    _ = try received.makeSecretKey(of: "worker-1")
    try root.makeDirectory("beta")
    try FileManager.default.copyItem(atPath: received.path, toPath: root["beta/keys"])
    #expect(refusal { try consortium.accept(proposal) }.contains("Never use keys that you have received"))

    try FileManager.default.removeItem(atPath: root["beta/keys"])
    try consortium.accept(proposal)
    // A second archive replaces the site's own file.
    rename(root["received/worker-1.secret"], root["beta/keys/worker-1.secret"])
    #expect(refusal { try consortium.accept(proposal) }.contains("Never use keys that you have received"))
  }

  @Test func anArchiveCannotChooseWhereKeysAreWritten() throws {
    try root.makeDirectory("inbox")
    try root.makeDirectory("beta")
    symlink(root["inbox"], root["beta/keys"])
    #expect(refusal { try consortium.membership() }.contains("Never use keys that you have received"))
  }

  @Test func aSiteCanAdoptItsEarlierKeys() throws {
    let proposal = try consortium.propose("first")
    try root.makeDirectory("beta")
    let directory = KeyDirectory(path: root["beta/keys"])
    let key = try directory.makeSecretKey(of: "worker-1").publicKey
    #expect(!directory.isOfSite)
    #expect(refusal { try consortium.accept(proposal) }.hasSuffix("add --adopt"))
    try consortium.accept(proposal, isAdopting: true)
    #expect(try PublicKeyFile(at: root["beta/beta.pub"]).keys[.worker(1)] == key)
    #expect(directory.isOfSite)
  }

  @Test(arguments: ["keys", "keys/worker-1.secret"]) func aRunDirectoryCannotChooseKeys(link: String) throws {
    try consortium.exchangeKeys(with: ["alpha", "beta"])
    let run = RunDirectory(path: root["run"])
    try root.makeDirectory(link == "keys" ? "run" : "run/keys")
    symlink(root["beta/\(link)"], root["run/\(link)"])
    #expect(refusal { try KeyDirectory.find(for: run.topology, resuming: run) }.hasSuffix("directory with --keys"))
    try KeyDirectory(path: root["alpha/keys"]).remember(for: run, terms: nil)
    #expect(try KeyDirectory.find(for: run.topology, resuming: run).path == root["alpha/keys"])
  }

  // MARK: - Terms

  @Test func onlyItsOwnRunContinuesWithTermsThatASiteHasNotAcceptedLast() throws {
    try consortium.exchangeKeys()
    try consortium.accept(consortium.propose("first", setting: ["training.steps=6"]))
    let earlier = try consortium.terms()
    try consortium.accept(consortium.propose("second"))
    let keys = KeyDirectory(path: root["beta/keys"])
    try root.makeDirectory("run")
    try earlier.save(in: root["run"])
    #expect(refusal { try earlier.admit(by: keys, continuing: root["run"]) }.contains("+ training.steps: 6"))
    try earlier.save(in: keys.path)
    #expect(refusal { try earlier.admit(by: keys) }.contains("is not the file that byzsgd wrote"))
    try keys.remember(for: RunDirectory(path: root["run"]), terms: earlier)
    try earlier.admit(by: keys, continuing: root["run"])
  }

  @Test func everyChangedLineOfTheTermsIsNamed() throws {
    try consortium.exchangeKeys()
    try consortium.accept(consortium.proposeProgram("first"), choosing: [.data: "/records"])
    let names = (0..<40).map { "added\($0).py" }
    for name in names { try root.write("", to: "beta/program-1/\(name)") }
    let error = refusal { try consortium.terms().admit(by: KeyDirectory(path: root["beta/keys"])) }
    let unnamed = names.filter { !error.contains("+ file \"\($0)\"") }
    #expect(unnamed.isEmpty, "\(error)")
  }
}
