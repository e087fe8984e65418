import Foundation
import TestSupport
import Testing

@testable import ByzPrograms
@testable import ByzTopology

@Suite struct ProgramFilesTests {
  private let root = TemporaryDirectory()
  private static let yaml = "{model: {python: code/main.py}, servers: {count: 1}, workers: {count: 1}}"

  init() throws {
    for name in ["code/main.py", "code/text/words.txt", "code/.git/config", "code/__pycache__/main.pyc", "other.py"] {
      try root.write("", to: name)
    }
  }

  private func topology(_ fields: [String] = []) throws -> Topology {
    try Topology(yaml: Self.yaml, file: root["run.yaml"], overriding: fields)
  }

  private func read(_ fields: String...) throws -> ProgramFiles {
    let topology = try topology(fields)
    return try ProgramFiles.read(topology.code(), in: topology, at: root["run.yaml"])[0]
  }

  private func refusal(_ body: () throws -> Any) -> String {
    do { _ = try body() } catch { return "\(error)" }
    return "accepted"
  }

  @Test func aDirectoryTravelsAsAWhole() throws {
    try root.write("workers: 4", to: "code/settings.yaml")
    #expect(try read().files.map(\.name) == ["main.py", "settings.yaml", "text/words.txt"])
  }

  @Test func aFileBesideItsTopologyTravelsAlone() throws {
    #expect(try read("model.python=other.py").files.map(\.name) == ["other.py"])
  }

  /// As when a run resumes from the topology in its run directory.
  @Test(arguments: [yaml, "{topology: ../run.yaml, axes: {seed: [1]}}"])
  func aFileBesideAnotherTopologyOrAGridTravelsAlone(text: String) throws {
    try root.write(text, to: "code/first.yaml")
    #expect(try read().files.map(\.name) == ["main.py"])
  }

  @Test(arguments: [
    ("keys/server-0.secret", "a secret key"), ("old/nodes/worker-0/log.txt", "part of a run"),
    ("jobs/first.yml", "a topology"), ("venv/pyvenv.cfg", "part of a Python environment"),
  ])
  func whatIsNoPartOfAProgramIsRefused(name: String, kind: String) throws {
    try root.write(Self.yaml, to: "code/\(name)")
    #expect(refusal { try read() }.contains("it is \(kind)"))
  }

  @Test(arguments: ["code", "code/text", "link"]) func dataAreRefused(path: String) {
    symlink("code/text", root["link"])
    #expect(refusal { try read("data.path=\(path)") }.contains("would be copied with the code"))
  }

  @Test func dataDoNotLeaveUnderTheNameOfAModule() throws {
    symlink(try root.write("ill", to: "patients.csv"), root["code/util.py"])
    #expect(refusal { try read() }.hasSuffix("util.py: it is a link"))
  }

  @Test(arguments: [".env", "text/.config/scale"]) func hiddenFilesAreCopiedButNotSent(name: String) throws {
    try root.write("2", to: "code/\(name)")
    let program = try read()
    #expect(refusal { try program.checkSending(in: topology()) }.contains("\(name): it is hidden"))
  }

  @Test func aKeyDoesNotLeaveUnderTheNameOfAProgram() throws {
    symlink(try root.write("", to: "keys/server-0.secret"), root["linked.py"])
    #expect(refusal { try read("model.python=linked.py") }.contains("linked.py: it is a link"))
  }

  @Test func aRuleDoesNotTakeTheDataOfABuiltInModelAlong() {
    let rule = "training.aggregation=python:code/main.py:middle"
    let problem = refusal { try read("model={architecture: logistic}", "data={dataset: mnist, path: code}", rule) }
    #expect(problem.contains("would be copied with the code"))
  }

  @Test(arguments: ["model={python: code/main.py}", "model={flower: code}"])
  func onlyCodeIsSentUntilTheDataHaveADirectory(model: String) throws {
    try root.write("", to: "code/pyproject.toml")
    let program = try read(model)
    #expect(refusal { try program.checkSending(in: topology([model])) }.contains("words.txt: it lies in the data"))
    try program.checkSending(in: topology([model, "data.path=data", "launch.files=[text]"]))
  }

  @Test(arguments: [
    ("launch.files=[]", false), ("launch.files=[text/word]", false), ("launch.files=[./text/words.txt]", true),
    ("launch.files=[text]", true), ("training.public_examples=text/words.txt", true),
  ])
  func otherFilesThanCodeAreSentOnlyIfNamed(field: String, isSent: Bool) throws {
    let problem = refusal { try read().checkSending(in: topology(["data.path=data", field])) }
    #expect(problem.contains(isSent ? "accepted" : "launch: {files: ["), "\(problem)")
  }

  @Test(arguments: [("", true), ("other", false)])
  func aFileThatPartnersHaveNeedsNoName(shared: String, isSent: Bool) throws {
    let earlier = ["text/words.txt": ArraySlice(shared.utf8)]
    let problem = refusal { try read().checkForSecrets(in: topology(["data.path=data"]), shared: earlier) }
    #expect((problem == "accepted") == isSent)
  }

  @Test func checkListsTheLinesOfASingleFileThatAreNotASCII() throws {
    try root.write("clip = 1\ncl\u{456}p = 0", to: "other.py")
    let file = try topology(["model.python=other.py"]).code()[0]
    #expect(CodeConsent(beside: root["run.yaml"]).state(of: file).hasSuffix("look alike: 2"))
  }

  @Test func sitesAreToldEveryLineThatIsNotASCII() throws {
    try root.write(String(repeating: "# für\n", count: 6) + "clip = 1\ncl\u{456}p = 0", to: "code/main.py")
    let warnings = try SealedProgram(directory: root["code"], in: topology()).warnings
    #expect(warnings.first?.hasSuffix("look alike: 1, 2, 3, 4, 5, 6, 8") == true)
  }
}
