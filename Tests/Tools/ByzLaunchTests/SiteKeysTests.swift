import ByzCrypto
import ByzNumerics
import ByzProtocol
import ByzRunStore
import ByzTopology
import Foundation
import TestSupport
import Testing

@testable import ByzLaunch

/// The sites alpha and beta exchange keys with the hostile site gamma. An error or an unequal value must stop them.
@Suite struct SiteKeysTests {
  private let root = TemporaryDirectory()
  private let sites = ["alpha", "beta", "gamma"]
  private static let analytic = "{analytic: quadratic, dimension: 2}"
  private static let proposal = """
    name: joint
    model: \(analytic)
    training: {steps: 5}
    protocol: agreed
    servers:
      nodes:
        - {id: server-0, site: alpha, address: "tcp://alpha:7000"}
        - {id: server-1, site: beta, address: "tcp://beta:7000"}
    workers:
      nodes:
        - {id: worker-0, site: alpha}
        - {id: worker-1, site: beta}  # a comment
        - {id: worker-2, site: gamma}
    """

  init() throws {
    for site in sites { try root.write(Self.proposal, to: "\(site)/topology.yaml") }
  }

  private func path(_ site: String) -> String { root["\(site)/topology.yaml"] }

  private func text(_ site: String) throws -> String { try String(contentsOfFile: path(site), encoding: .utf8) }

  private func edit(_ site: String, _ old: String, _ new: String) throws {
    try #require(text(site).contains(old))
    try root.write(text(site).replacing(old, with: new), to: "\(site)/topology.yaml")
  }

  private func keys(_ site: String) throws -> SiteKeys {
    try SiteKeys(site: site, topology: path(site), directory: .beside(topology: path(site)))
  }

  private func createKeys() throws -> [String] { try sites.map { try keys($0).create() } }

  private func exchangeKeys() throws {
    let files = try createKeys()
    for site in sites { _ = try keys(site).importKeys(from: files) }
  }

  private func value(_ site: String) throws -> String {
    try Terms(of: TopologyFile(path: path(site)).read(), at: path(site)).value
  }

  /// A file with new keys in the name of `site`.
  private func forge(_ site: String, _ nodes: NodeID...) throws -> String {
    let keys = Dictionary(uniqueKeysWithValues: nodes.map { ($0, SecretKey().publicKey) })
    return try root.write(PublicKeyFile(site: site, keys: keys).text, to: "forged.pub")
  }

  private func refusal<Value>(_ body: () throws -> Value) -> String {
    do {
      return "accepted: \(try body())"
    } catch {
      return "\(error)"
    }
  }

  @Test func honestSitesGetOneValue() throws {
    try edit("beta", "site: beta, address", "site: beta, bind: 'tcp://*:7100', address")
    try exchangeKeys()
    #expect(try Set(sites.map(value)).count == 1)
    #expect(try text("alpha").replacing(#/, public_key: "[^"]*"/#, with: "") == Self.proposal)
  }

  /// gamma passes all keys on, and gives each honest site keys of its own in place of the other's.
  @Test func onlyTheTermsShowThatAProposerHasSwappedKeys() throws {
    let files = try createKeys()
    func bundle(_ paths: String...) throws -> [String] {
      [try root.write(paths.map { try String(contentsOfFile: $0, encoding: .utf8) }.joined(), to: "all.pub")]
    }
    let withoutBeta = try bundle(files[0], forge("beta", .server(1), .worker(1)), files[2])
    #expect(refusal { try keys("beta").importKeys(from: withoutBeta) }.contains("has sent keys in your name"))
    #expect(try keys("alpha").importKeys(from: withoutBeta) == 3)
    #expect(try keys("beta").importKeys(from: bundle(forge("alpha", .server(0), .worker(0)), files[1], files[2])) == 3)
    #expect(try value("alpha") != value("beta"))
  }

  @Test func eachHostOfASiteHasOnlyItsOwnKeys() throws {
    try edit("beta", "site: beta}", "site: beta, host: ward}")
    let directory = KeyDirectory.beside(topology: path("beta"))
    let file = try SiteKeys(site: "beta/ward", topology: path("beta"), directory: directory).create()
    #expect(file == root["beta/beta-ward.pub"])
    #expect(directory.entries == ["worker-1.secret"])
    let found = try SiteKeys(site: nil, topology: path("beta"), directory: directory)
    #expect(found.site == "beta/ward")
    #expect(try found.missingSites() == ["alpha", "beta/beta", "gamma"])
  }

  @Test func keysMayArriveInTurnAndTwice() throws {
    let files = try createKeys()
    let beta = try SiteKeys(site: nil, topology: path("beta"), directory: .beside(topology: path("beta")))
    #expect(try beta.importKeys(from: [files[0]]) == 2)
    #expect(try beta.missingSites() == ["gamma"])
    #expect(try beta.importKeys(from: files) == 1)
    #expect(try beta.missingSites() == [])
  }

  @Test(arguments: [
    ("steps: 5", "steps: 5, aggregation: average"), ("protocol:", "run_id: other\nprotocol:"),
    ("protocol: agreed", "protocol: paper"), ("protocol: agreed", "quorum: {grace_ms: 0}"),
    ("site: beta}", "site: beta, work: 0.1}"),
    ("site: alpha}", "site: gamma}"),
  ])
  func otherTermsHaveAnotherValue(old: String, new: String) throws {
    try exchangeKeys()
    try edit("beta", old, new)
    #expect(try value("beta") != value("alpha"))
  }

  private func proposeProgram() throws {
    for site in sites {
      try edit(site, Self.analytic, "{python: program/model.py, tensors: {w: [2]}}")
      try root.write("raise SystemExit('must not run')", to: "\(site)/program/model.py")
    }
    try exchangeKeys()
  }

  @Test func theValueCoversEveryFileOfTheProgramAndNoOther() throws {
    try proposeProgram()
    for own in ["data/patients.csv", "random.py", "program/__pycache__/model.pyc"] {
      try root.write("", to: "beta/\(own)")
    }
    var values = try Set(["alpha", "beta"].map(value))
    #expect(values.count == 1)
    for file in ["model.py", "matplotlibrc", "data/style.py", ".hidden/notes", "other.py"] {
      try root.write("leak = True", to: "beta/program/\(file)")
      let isNew = values.insert(try value("beta")).inserted
      #expect(isNew, "\(file)")
    }
    for change in ["model.py, arguments: [--leak]", "other.py"] {
      try edit("beta", "model.py", change)
      let isNew = values.insert(try value("beta")).inserted
      #expect(isNew, "\(change)")
    }
  }

  @Test func thePublicExamplesArePartOfTheProgram() throws {
    try proposeProgram()
    try edit("beta", "steps: 5", "steps: 5, public_examples: public.csv")
    #expect(refusal { try value("beta") }.contains("training.public_examples: 'public.csv' is not a file"))
    try root.write("39.5,ill", to: "beta/program/public.csv")
    #expect(refusal { try value("beta") }.hasPrefix("accepted"))
  }

  @Test(arguments: [
    "model.py", "data/style.py", "random.pyc", "parts/__init__.abi3.so", "libc.so.6", ".venv/pyvenv.cfg",
    "keys/worker-0.secret", "topology.yaml", "helper\u{D4E}.py",
  ])
  func whatIsNoReadableProgramGetsNoValue(file: String) throws {
    try proposeProgram()
    let path = try root.write("# coding: utf-7", to: "beta/program/\(file)")
    #expect(refusal { try value("beta") }.contains("cannot be copied: \(path): "))
  }

  @Test(arguments: ["../keys", "../keys/worker-1.secret", "model.py"]) func aProgramHasNoLinks(target: String) throws {
    try proposeProgram()
    symlink(target, root["beta/program/notes"])
    #expect(refusal { try value("beta") }.hasSuffix("notes: it is a link"))
  }

  @Test func aProgramNeedsADirectoryOfItsOwn() throws {
    try proposeProgram()
    try edit("beta", "program/model.py", "model.py")
    #expect(refusal { try value("beta") }.contains("needs a directory of its own"))
  }

  @Test func aProposalCannotSupplySecretKeys() throws {
    _ = try SiteKeys(site: "beta", topology: path("gamma"), directory: .beside(topology: path("gamma"))).create()
    try FileManager.default.copyItem(atPath: root["gamma/keys"], toPath: root["beta/keys"])
    #expect(refusal { try keys("beta").create() }.contains("If it came with the proposal"))
    #expect(try text("beta") == Self.proposal)

    try FileManager.default.removeItem(atPath: root["beta/keys"])
    _ = try keys("beta").create()
    // A second archive replaces the site's own files.
    for name in ["topology.yaml", "keys/server-1.secret", "keys/worker-1.secret"] {
      rename(root["gamma/\(name)"], root["beta/\(name)"])
    }
    #expect(refusal { try keys("beta").importKeys(from: []) }.contains("If it came with the proposal"))
  }

  @Test func aProposalCannotChooseWhereKeysAreWritten() throws {
    try root.makeDirectory("inbox")
    symlink(root["inbox"], root["beta/keys"])
    #expect(refusal { try keys("beta").create() }.contains("If it came with the proposal"))
  }

  @Test func aSiteCanAdoptItsEarlierKeys() throws {
    let directory = KeyDirectory.beside(topology: path("gamma"))
    let key = try directory.makeSecretKey(of: "worker-2").publicKey
    #expect(!directory.isOfSite)
    #expect(refusal { try keys("gamma").create() }.hasSuffix("--site gamma --adopt"))
    _ = try keys("gamma").create(isAdopting: true)
    #expect(try PublicKeyFile.parts(ofFileAt: keys("gamma").create())[0].keys == [.worker(2): key])
    #expect(directory.isOfSite)
  }

  @Test func onlyItsOwnRunContinuesWithTermsThatASiteHasNotSeenLast() throws {
    try exchangeKeys()
    let directory = KeyDirectory.beside(topology: path("beta"))
    try keys("beta").save(Terms(of: TopologyFile(path: path("beta")).read(), at: path("beta")))
    try edit("beta", "steps: 5", "steps: 6")
    let other = try Terms(of: TopologyFile(path: path("beta")).read(), at: path("beta"))
    try root.makeDirectory("run")
    try other.save(in: root["run"])
    #expect(refusal { try other.admit(to: "beta", by: directory, continuing: root["run"]) }.contains("steps: 6"))
    try other.save(in: directory.path)
    #expect(refusal { try other.admit(to: "beta", by: directory) }.contains("is not the file that byzsgd keys wrote"))
    try directory.remember(for: RunDirectory(path: root["run"]), terms: other)
    try other.admit(to: "beta", by: directory, continuing: root["run"])
  }

  @Test(arguments: ["keys", "keys/worker-1.secret"]) func aRunDirectoryCannotChooseKeys(link: String) throws {
    try exchangeKeys()
    let run = RunDirectory(path: root["run"])
    try root.makeDirectory(link == "keys" ? "run" : "run/keys")
    symlink(root["beta/\(link)"], root["run/\(link)"])
    #expect(refusal { try KeyDirectory.find(for: run.topology, resuming: run) }.hasSuffix("directory with --keys"))
    try KeyDirectory(path: root["alpha/keys"]).remember(for: run, terms: nil)
    #expect(try KeyDirectory.find(for: run.topology, resuming: run).path == root["alpha/keys"])
  }

  @Test func aSiteSeesWhatTheTermsLeaveToIt() throws {
    try exchangeKeys()
    try edit("beta", Self.analytic, "{python: model.py, tensors: {w: [2]}}\ndata: {path: /common}")
    try edit("beta", "site: beta, address", "site: beta, bind: 'tcp://*:1', address")
    try edit("beta", "site: beta}", "site: beta, data: /other, proxy: 'socks5://gamma:1'}")
    let lines = try TopologyFile(path: path("beta")).read().ownChoices(of: [.server(1), .worker(1)])
    #expect(lines.contains("\n  server-1: data /common, bind tcp://*:1, proxy none\n"))
    #expect(lines.hasSuffix("\n  worker-1: data /other, proxy socks5://gamma:1"))
  }

  @Test func aWrongAddressInOneCopyHasAnotherValue() throws {
    try exchangeKeys()
    try edit("beta", "alpha:7000", "gamma:7000")
    let values = try sites.map { try Terms.addressValue(of: TopologyFile(path: path($0)).read()) }
    #expect(values[0] == values[2])
    #expect(values[0] != values[1])
  }

  @Test func theValueCoversTheInitialModel() throws {
    try exchangeKeys()
    for (site, weight) in zip(sites, [Float(1), 2, 1]) {
      let topology = try TopologyFile(path: path(site)).read()
      try ExportedFile.write(Vector([0, weight]), of: topology, to: root["\(site)/start"])
      try edit(site, "name: joint", "name: joint\ninitial_model: start")
    }
    #expect(try value("alpha") == value("gamma"))
    #expect(try value("alpha") != value("beta"))
    try root.write("a secret", to: "beta/start")
    #expect(refusal { try value("beta") }.hasPrefix("initial_model: "))
    // A worker's host need not have the file.
    let agreed = try Terms(of: TopologyFile(path: path("alpha")).read(), at: path("alpha"))
    unlink(root["beta/start"])
    let completed = try Terms(of: TopologyFile(path: path("beta")).read(), at: path("beta"), completedBy: agreed)
    #expect(completed.value == agreed.value)
  }

  @Test(arguments: [
    ("faults: {worker-1: reversed}", "worker-1 would attack"), ("security: none", "links are not protected"),
    ("faults: {worker-1: restart}", "worker-1 would attack or fail on purpose"),
  ])
  func dangerousTermsGetNoValue(field: String, problem: String) throws {
    try exchangeKeys()
    try edit("beta", "name: joint", field)
    #expect(refusal { try value("beta") }.contains(problem))
  }

  @Test func theProposerCannotFillInTheKeysOfASite() throws {
    let files = try ["beta", "gamma"].map { try keys($0).create() }
    try edit("alpha", "id: worker-0", "id: worker-0, public_key: \"\(SecretKey().publicKey)\"")
    #expect(
      refusal { try keys("alpha").create() }.contains("your node worker-0 has a public key whose secret key is not"))
    try edit("beta", "id: worker-2", "id: worker-2, public_key: \"\(SecretKey().publicKey)\"")
    #expect(refusal { try keys("beta").importKeys(from: files) }.contains("have different keys for worker-2"))
  }

  @Test func keysInAnothersNameAreRefusedOrChangeTheValue() throws {
    let files = try createKeys()
    let forged = try forge("alpha", .server(0), .worker(0))
    let before = try text("beta")
    #expect(refusal { try keys("alpha").importKeys(from: [forged]) }.contains("sent keys in your name"))
    #expect(refusal { try keys("beta").importKeys(from: [forged] + files) }.contains("ask alpha which one is genuine"))
    #expect(try text("beta") == before)
    _ = try keys("alpha").importKeys(from: files)
    _ = try keys("beta").importKeys(from: [forged, files[2]])
    #expect(try value("beta") != value("alpha"))
  }

  @Test func differentKeysForDifferentPartnersChangeTheValue() throws {
    let files = try createKeys()
    _ = try keys("alpha").importKeys(from: files)
    _ = try keys("beta").importKeys(from: [files[0], forge("gamma", .worker(2))])
    #expect(try value("beta") != value("alpha"))
  }

  @Test func aFileHasOnlyTheKeysOfItsSite() throws {
    _ = try createKeys()
    func importing(_ file: String) -> String { refusal { try keys("beta").importKeys(from: [file]) } }
    #expect(try importing(forge("gamma", .worker(0), .worker(2))).contains("the site gamma has worker-2;"))
    #expect(try importing(forge("delta")).contains("the site delta has no node"))
    #expect(importing(path("gamma")).contains(":1: expected 'byzsgd public keys of SITE'"))
    let own = try KeyDirectory.beside(topology: path("beta")).secretKey(of: "worker-1").publicKey
    let copy = PublicKeyFile(site: "gamma", keys: [.worker(2): own]).text
    #expect(try importing(root.write(copy, to: "copy.pub")).contains("the key of worker-2 is that of worker-1"))
    #expect(try importing(root.write(copy + "aggregation: average\n", to: "more.pub")).contains("more.pub:3: expected"))
  }

  @Test func aNodeKeepsItsStateIfItsSiteIsOnlyWrittenDifferently() throws {
    try exchangeKeys()
    let before = try TopologyFile(path: path("beta")).read()
    try edit("beta", "site: gamma", "host: gamma")
    let after = try TopologyFile(path: path("beta")).read()
    #expect(MemberChange(from: before, to: after, usesHosts: false, isOfOneSite: true) == nil)
  }
}
