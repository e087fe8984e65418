import ByzProtocol
import ByzSchema
import Foundation
import TestSupport
import Testing

@testable import ByzPrograms
@testable import ByzPythonBridge
@testable import ByzTopology

/// Python files that an untrusted topology may run.
@Suite struct CodeConsentTests {
  private let root = TemporaryDirectory()
  private let path: String

  init() throws {
    path = root["own/topology.yaml"]
    for file in ["own/topology.yaml", "own/model.py", "own/deeper/model.py", "elsewhere/model.py", "elsewhere/secret"] {
      try root.write("", to: file)
    }
  }

  private func topology(_ program: String, set: [String] = []) throws -> Topology {
    try Topology(
      yaml: "model: {python: \(program)}\nservers: {count: 5}\nworkers: {count: 3}\n", file: path, overriding: set)
  }

  /// The programs that run in place of `program`; nil if it must not run.
  private func running(_ program: String, _ consent: CodeConsent) throws -> [String]? {
    let topology = try topology(program)
    return try? consent.permit(topology, from: path).code().map(\.path)
  }

  @Test func codeBesideTheTopologyRuns() throws {
    let beside = CodeConsent(beside: path)
    let own = root["own/model.py"]
    for name in ["model.py", "./deeper/../model.py", own] { #expect(try running(name, beside) == [own]) }
    // A missing file is reported by the node that needs it.
    #expect(try running("later.py", beside) == [root["own/later.py"]])
    #expect(try running("deeper/model.py", beside) == [root["own/deeper/model.py"]])
    for name in ["deeper/still/model.py", "../elsewhere/model.py", root["elsewhere/model.py"]] {
      #expect(try running(name, beside) == nil, "\(name)")
    }
    #expect(try running("model.py", CodeConsent(beside: path, isInRun: true)) == nil)
    for pipe in ["/dev/stdin", "/dev/fd/9"] { #expect(try running("model.py", CodeConsent(beside: pipe)) == nil) }
    // A directory `nodes` identifies a run directory.
    try root.makeDirectory("own/nodes")
    #expect(try running("model.py", CodeConsent(beside: path)) == nil)
  }

  /// Swift takes each of these marks and its slash for one character.
  @Test func marksBesideASlashDoNotHideIt() throws {
    #expect(try running("\"much/deeper/\u{200D}model.py\"", CodeConsent(beside: path)) == nil)
    #expect(try running("\"much/deeper\u{600}/model.py\"", CodeConsent(beside: path)) == nil)
  }

  /// `resume` keeps a run's earlier topologies under such names.
  @Test func everyTopologyOfARunIsKnownAsOne() throws {
    try root.makeDirectory("own/nodes")
    try root.write("", to: "own/topology-0123.yaml")
    #expect(try running("model.py", CodeConsent(beside: root["own/topology-0123.yaml"])) == nil)
  }

  /// Python also executes directories.
  @Test func directoriesAreNoPrograms() throws {
    try root.makeDirectory("own/directory.py")
    #expect(try running("directory.py", CodeConsent(beside: path)) == nil)
  }

  @Test func aLinkLeadsNowhereElse() throws {
    let files = FileManager.default
    for (link, target) in [("a.py", "../elsewhere/model.py"), ("b.py", "../elsewhere/secret"), ("c.py", "model.py")] {
      try files.createSymbolicLink(atPath: root["own/\(link)"], withDestinationPath: target)
    }
    let beside = CodeConsent(beside: path)
    #expect(try running("a.py", beside) == nil && running("b.py", beside) == nil)
    #expect(try running("c.py", beside) == [root["own/c.py"]])
    // The directory itself may be a link.
    try files.createSymbolicLink(atPath: root["link"], withDestinationPath: "own")
    for directory in ["link", "own"] {
      for program in [root["link/model.py"], root["own/model.py"]] {
        #expect(try running(program, CodeConsent(beside: root["\(directory)/topology.yaml"])) == [program])
      }
    }
  }

  @Test func codeNamedByOptionsRuns() throws {
    let other = root["elsewhere/model.py"]
    #expect(try running(root["nowhere/model.py"], CodeConsent(beside: nil, files: [other])) == [other])
    #expect(try running("another.py", CodeConsent(beside: nil, files: [other])) == nil)
    for (assignments, faults, named) in [
      (["model.python=\(other)"], [], [other]),
      (["training.aggregation={rule: {python: '../elsewhere/model.py:f'}, before: [nnm]}"], [], [other]),
      (["faults={worker-0: 'python:\(other):f + slow:ms=5'}"], [], [other]),
      ([], ["worker-1=python:\(other):f:tau=2"], [other]),
      (["training.steps=5", "training.aggregation.before=[nnm]", "nonsense", "servers.nodes.0.host=x"], ["x"], nil),
    ] as [([String], [String], [String]?)] {
      let consent = CodeConsent(beside: nil).adding(optionsOf: path, assignments: assignments, faults: faults)
      #expect(try running(other, consent) == named, "\(assignments) \(faults)")
    }
  }

  /// A file replaces the one of the same name, never two, and never another file that exists.
  @Test func oneFileStandsForOneName() throws {
    let topology = try topology("../elsewhere/model.py", set: ["training.aggregation=python:model.py:f"])
    func code(_ consent: CodeConsent) -> [String]? {
      try? consent.permit(topology, from: path).code().map(\.path)
    }
    let own = root["own/model.py"]
    let other = root["elsewhere/model.py"]
    #expect(code(CodeConsent(beside: path, files: [other])) == [other, own])
    #expect(code(CodeConsent(beside: path, files: ["/third/model.py"])) == nil)
    // `model.py` in an option means the user's own file, not the one in the run directory.
    let run = CodeConsent(beside: path, isInRun: true, files: ["/here/rules.py", "/here/model.py"])
    let assignments = ["training.aggregation=python:rules.py:f"]
    let resumed = try self.topology("/there/model.py", set: assignments)
    #expect(
      try run.adding(optionsOf: path, assignments: assignments).permit(resumed, for: [.server(0)], from: path)
        .code().map(\.path) == ["/here/model.py", "/here/rules.py"])
    let alone = CodeConsent(beside: path, isInRun: true).adding(optionsOf: path, assignments: ["model.python=model.py"])
    #expect(try running("model.py", alone) == nil)
  }

  @Test func errorsSayWhatToDo() throws {
    let topology = try topology(
      "model.py", set: ["training.aggregation=python:../elsewhere/rules.py:f", "faults.worker-1=python:/x/a.py:g"])
    func problems(_ consent: CodeConsent, _ nodes: [NodeID]) -> [String] {
      let error = #expect(throws: TopologyError.self) { try consent.permit(topology, for: nodes, from: "t.yaml") }
      return error?.problems ?? []
    }
    let beside = CodeConsent(beside: path)
    #expect(
      problems(beside, topology.quorums.nodeIDs) == [
        "t.yaml: training.aggregation: \(root.path)/elsewhere/rules.py is not beside \(path): read it, then add "
          + "--code \(root.path)/elsewhere/rules.py",
        "t.yaml: faults.worker-1: /x/a.py is not beside \(path): read it, then add --code /x/a.py",
      ])
    // Each host checks only the code that its nodes execute.
    #expect(problems(beside, [.worker(1)]).count == 1)
    #expect(throws: Never.self) { try beside.permit(topology, for: [.worker(0)], from: "t.yaml") }
    #expect(
      problems(CodeConsent(beside: path, isInRun: true), [.worker(0)]) == [
        "t.yaml: model.python: code in a run directory may come from an attacker: read \(root.path)/own/model.py, "
          + "then add --code \(root.path)/own/model.py"
      ])
  }

  @Test(arguments: ["little-is-enough:search=1", "slow + fall-of-empires:search=1,from=5"])
  func aWorkerThatSearchesNeedsConsentToTheRule(fault: String) throws {
    let rule = "training.aggregation=python:../elsewhere/rules.py:f"
    let topology = try topology("model.py", set: [rule, "faults.worker-1='\(fault)'", "faults.worker-2=reversed"])
    let beside = CodeConsent(beside: path)
    let error = #expect(throws: TopologyError.self) { try beside.permit(topology, for: [.worker(1)], from: path) }
    #expect(error?.description.contains("add --code \(root.path)/elsewhere/rules.py") == true)
    #expect(throws: Never.self) { try beside.permit(topology, for: [.worker(0), .worker(2)], from: path) }
  }

  /// worker-0 is not expected to call the rule, so the topology is accepted for it.
  @Test func aFileThatNoNodeHereShouldNeedStaysRefused() throws {
    let topology = try topology("model.py", set: ["training.aggregation=python:../elsewhere/rules.py:f"])
    #expect(throws: PythonError.self) { try PermittedCode.check(.file(root["own/model.py"])) }
    _ = try CodeConsent(beside: path).permit(topology, for: [.worker(0)], from: path)
    try PermittedCode.check(.file(root["own/model.py"]))
    #expect(throws: PythonError.self) { try PermittedCode.check(.file(root["elsewhere/rules.py"])) }
  }

  /// `pickle.loads` would execute a peer's vector.
  @Test(arguments: [
    "training.aggregation=python:pickle:loads", "faults.worker-0=python:os:system", "model.python=x.yaml",
  ])
  func noOtherCodeCanBeNamed(assignment: String) throws {
    let error = #expect(throws: TopologyError.self) { try topology("model.py", set: [assignment]) }
    #expect(error?.problems.count == 1 && error?.description.contains(".py") == true, "\(String(describing: error))")
  }

  @Test func codeMovesWithItsTopology() throws {
    let topology = try topology(
      "model.py",
      set: ["training.aggregation={rule: 'python:rules.py:f', before: [nnm]}", "faults.worker-1=python:a.py:g"])
    let moved = topology.movingCode { "/other/\($0.name)" }
    #expect(moved.code().map(\.path) == ["/other/model.py", "/other/rules.py", "/other/a.py"])
    #expect(
      moved.digestInput == topology.digestInput
        && moved.aggregation.preAggregations == topology.aggregation.preAggregations)
  }
}
