import Foundation
import TestSupport
import Testing

@testable import CommandSupport

/// beta has sent its keys, and gets the proposal that has all of them. No program runs.
@Suite(.slow) struct AcceptTests {
  private let sites = Sites()

  init() throws {
    try sites.root.write("pass\n", to: "proposer/program/model.py")
    try sites.root.write(
      """
      model: {python: program/model.py, tensors: {w: [2]}}
      data: {path: data}
      servers: {nodes: [{id: server-0, host: alpha, address: "tcp://alpha:7000"}]}
      workers: {nodes: [{id: worker-0, host: beta}]}
      """, to: "proposer/topology.yaml")
    for site in ["alpha", "beta"] { try sites.root.makeDirectory("\(site)/data") }
    try sites.exchangeKeys(for: "first", with: ["alpha", "beta"], choosing: ["--data", "data"])
  }

  /// The contents of beta's directory and of its account's records, by path. A directory has none.
  private func snapshot() throws -> [String: Data] {
    var contents: [String: Data] = [:]
    for directory in [sites.root["beta"], sites.root["state/beta"]] {
      for name in try FileManager.default.subpathsOfDirectory(atPath: directory) {
        contents["\(directory)/\(name)"] = FileManager.default.contents(atPath: "\(directory)/\(name)") ?? Data()
      }
    }
    return contents
  }

  /// Starts a command that must end with `error`, and change nothing.
  @discardableResult private func expectRefusal(
    _ error: String, at location: SourceLocation = #_sourceLocation, of start: () throws -> Running
  ) throws -> Program.Result {
    let before = try snapshot()
    let result = try start().wait()
    let after = try snapshot()
    #expect(result.status == 64, sourceLocation: location)
    #expect(result.errors.contains(error), "\(result.errors)", sourceLocation: location)
    #expect(after == before, sourceLocation: location)
    return result
  }

  @Test func aDamagedFileChangesNothing() throws {
    let whole = try Array(Data(contentsOf: URL(filePath: sites.file("first"))))
    var flipped = whole
    flipped[whole.count / 2] ^= 1
    let damages: [(bytes: [UInt8], error: String)] = [
      (Array(whole.prefix(whole.count / 2)), "it is damaged or incomplete"), (flipped, "it is damaged or incomplete"),
      (Array(whole.dropFirst()), "its first line is not"), ([], "its first line is not"),
    ]
    for damage in damages {
      try Data(damage.bytes).write(to: URL(filePath: sites.file("damaged")))
      try expectRefusal(damage.error) { try sites.accept("damaged", at: "beta", ["--compared"]) }
    }
  }

  @Test func aProposalThatIsNotAcceptedChangesNothing() throws {
    try sites.root.write("\u{1B}[2J\n", to: "proposer/program/notes.txt")
    try sites.propose("second", ["--set", "launch.files=[notes.txt]"])
    let choices = ["--proxy", "socks5://gate:1080", "--allow-network"]
    let command = ["accept", sites.file("second")] + choices
    let shown = try expectRefusal("there is no terminal") { try sites.start(at: "beta", command) }
    #expect(shown.output.contains("=== notes.txt is new"))
    #expect(!shown.output.utf8.contains(0x1B))
    #expect(shown.output.contains("with every other host: alpha."))
    let wrong = ["--yes", String(repeating: "0", count: 64), "--compared"]
    try expectRefusal("--yes is not the fingerprint") { try sites.start(at: "beta", command + wrong) }
    try expectRefusal("add --compared") { try sites.accept("second", at: "beta", choices) }
  }

  @Test func anUnfinishedRunIsGivenUpOnlyByName() throws {
    try sites.accept("first", at: "beta", ["--compared", "--no-trial"]).succeed()
    try sites.root.makeDirectory("beta/runs/first/nodes/worker-0")
    try sites.propose("second")
    try expectRefusal("--abandon first") { try sites.accept("second", at: "beta", ["--no-trial"]) }
    try sites.accept("second", at: "beta", ["--no-trial", "--abandon", "first"]).succeed()
  }

  @Test func aSiteRunsTheCodeBesideATopologyOnlyOnceItIsChosen() throws {
    try sites.root.write("raise ValueError('has ' + 'run')\n", to: "mail/model.py")
    func describe(_ fields: String, at site: String = "beta", _ options: String...) throws -> String {
      let text = "{model: {python: model.py\(fields)}, servers: {count: 1}, workers: {count: 1}}"
      let path = try sites.root.write(text, to: "mail/received.yaml")
      return try sites.start(at: site, ["describe", path] + options).wait().errors
    }
    #expect(try describe("", at: "proposer").contains("has run"))
    #expect(try describe("").contains("only code that you have chosen"))
    #expect(try describe("", "--code", sites.root["mail/model.py"]).contains("has run"))
    #expect(try describe(" ").contains("has run"))
    #expect(try describe(", arguments: [--output, profile]").contains("only code that you have chosen"))
  }

  @Test func optionsThatCannotWorkChangeNothing() throws {
    try sites.accept("first", at: "beta", ["--compared", "--no-trial"]).succeed()
    let mistakes = [
      (["--processes", "2"], "only a program that calls byzsgd.join"), (["--data", "dtaa"], "there is no directory"),
      (["--ledger", "unknown"], "there is no ledger"), (["--allow-path", "keys"], "the program must not read"),
      (["--bind", "tcp://127.0.0.1:7001"], "--bind is only for a server of this host"),
    ]
    for (options, error) in mistakes { try expectRefusal(error) { try sites.accept("first", at: "beta", options) } }
  }

  @Test func aProposalInPlaceOfTheAcceptedOneCannotSilenceTheWarnings() throws {
    try sites.propose("second", ["--set", "training.aggregation=average"])
    try Data(contentsOf: URL(filePath: sites.file("second"))).write(
      to: URL(filePath: sites.root["beta/accepted.proposal"]))
    let shown = try sites.run(at: "beta", "accept", "accepted.proposal").output
    #expect(shown.contains("WARNING: accepted.proposal is not what you accepted last"))
  }
}
