import ByzCrypto
import ByzNumerics
import ByzProtocol
import ByzRunStore
import ByzTopology
import Foundation
import TestSupport
import Testing

@testable import ByzSites
@testable import ByzLaunch

/// Each site has its own copy of a topology and its files. If they differ, so must the values of their terms.
@Suite struct TermsTests {
  private let root = TemporaryDirectory()
  private let sites = ["alpha", "beta", "gamma"]
  private static let analytic = "{analytic: quadratic, dimension: 2}"
  private static let topology = """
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
        - {id: worker-1, site: beta}
        - {id: worker-2, site: gamma}
    """

  init() throws {
    let draft = try TopologyDraft(yaml: Self.topology, file: "/topology.yaml")
    let keys = draft.topology.nodes.mapValues { _ in SecretKey().publicKey }
    let keyed = try draft.inserting(keys)
    for site in sites { try root.write(keyed, to: "\(site)/topology.yaml") }
  }

  private func path(_ site: String) -> String { root["\(site)/topology.yaml"] }

  private func text(_ site: String) throws -> String { try String(contentsOfFile: path(site), encoding: .utf8) }

  private func edit(_ site: String, _ old: String, _ new: String) throws {
    try #require(text(site).contains(old))
    try root.write(text(site).replacing(old, with: new), to: "\(site)/topology.yaml")
  }

  private func value(_ site: String) throws -> String {
    try Terms(of: TopologyFile(path: path(site)).read(), at: path(site)).value
  }

  @Test(arguments: [
    ("steps: 5", "steps: 5, aggregation: average"), ("protocol:", "run_id: other\nprotocol:"),
    ("protocol: agreed", "protocol: paper"), ("protocol: agreed", "quorum: {grace_ms: 0}"),
    ("site: beta}", "site: beta, work: 0.1}"),
    ("site: alpha}", "site: gamma}"),
  ])
  func otherTermsHaveAnotherValue(old: String, new: String) throws {
    try edit("beta", old, new)
    #expect(try value("beta") != value("alpha"))
  }

  private func proposeProgram() throws {
    for site in sites {
      try edit(site, Self.analytic, "{python: program/model.py, tensors: {w: [2]}}")
      try root.write("raise SystemExit('must not run')", to: "\(site)/program/model.py")
    }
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
    try root.write("", to: "beta/keys/worker-1.secret")
    symlink(target, root["beta/program/notes"])
    #expect(refusal { try value("beta") }.hasSuffix("notes: it is a link"))
  }

  @Test func aProgramNeedsADirectoryOfItsOwn() throws {
    try proposeProgram()
    try edit("beta", "program/model.py", "model.py")
    #expect(refusal { try value("beta") }.contains("needs a directory of its own"))
  }

  @Test func aSiteSeesWhatTheTermsLeaveToIt() throws {
    try edit("beta", Self.analytic, "{python: model.py, tensors: {w: [2]}}\ndata: {path: /common}")
    try edit("beta", "site: beta, address", "site: beta, bind: 'tcp://*:1', address")
    try edit("beta", "site: beta}", "site: beta, data: /other, proxy: 'socks5://gamma:1'}")
    let lines = try TopologyFile(path: path("beta")).read().ownChoices(of: [.server(1), .worker(1)])
    #expect(lines.contains("\n  server-1: data /common, bind tcp://*:1, proxy none\n"))
    #expect(lines.hasSuffix("\n  worker-1: data /other, proxy socks5://gamma:1"))
  }

  @Test func theValueCoversTheInitialModel() throws {
    for (site, weight) in zip(sites, [Float(1), 2, 1]) {
      let topology = try TopologyFile(path: path(site)).read()
      try ExportedFile.write(Vector([0, weight]), of: topology, to: root["\(site)/start"])
      try edit(site, "name: joint", "name: joint\ninitial_model: start")
    }
    #expect(try value("alpha") == value("gamma"))
    #expect(try value("alpha") != value("beta"))
    try root.write("a secret", to: "beta/start")
    #expect(refusal { try value("beta") }.hasPrefix("initial_model: "))
  }

  @Test(arguments: [
    ("faults: {worker-1: reversed}", "worker-1 would attack"), ("security: none", "links are not protected"),
    ("faults: {worker-1: restart}", "worker-1 would attack or fail on purpose"),
  ])
  func dangerousTermsGetNoValue(field: String, problem: String) throws {
    try edit("beta", "name: joint", field)
    #expect(refusal { try value("beta") }.contains(problem))
  }

  @Test func aNodeKeepsItsStateIfItsSiteIsOnlyWrittenDifferently() throws {
    let before = try TopologyFile(path: path("beta")).read()
    try edit("beta", "site: gamma", "host: gamma")
    let after = try TopologyFile(path: path("beta")).read()
    #expect(MemberChange(from: before, to: after, usesHosts: false, isOfOneSite: true) == nil)
  }
}
