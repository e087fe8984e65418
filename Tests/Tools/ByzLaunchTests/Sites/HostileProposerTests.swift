import ByzCrypto
import ByzProtocol
import ByzSchema
import ByzTopology
import ByzTransport
import Foundation
import TestSupport
import Testing

@testable import ByzSites
@testable import ByzLaunch

/// The site beta has accepted the proposal `first` after a call. Each test is an attempt of its hostile proposer, which
/// beta must refuse or show to its user.
@Suite struct HostileProposerTests {
  private let consortium: Consortium
  private let first: Proposal

  init() throws {
    consortium = try Consortium()
    try consortium.exchangeKeys()
    first = try consortium.propose("first")
    try consortium.accept(first)
  }

  private func review(from previous: Proposal, to proposal: Proposal) throws -> ProposalReview {
    try ProposalReview(of: proposal, since: previous, confirmed: [])
  }

  @Test func anHonestChangeNeedsNoCallAndRaisesNoAlarm() throws {
    let shown = try consortium.review(consortium.propose("second", setting: ["training.batch=8"]))
    let changes = shown.lines.filter { $0.hasPrefix("- ") || $0.hasPrefix("+ ") }
    #expect(changes == ["- run_id: first", "+ run_id: second", "- training.batch: 32", "+ training.batch: 8"])
    #expect(shown.memberChanges.isEmpty)
    #expect(shown.alarms.isEmpty)
  }

  // MARK: - Keys and addresses

  @Test func swapsThePartnersKey() throws {
    let key = SecretKey().publicKey
    let swapped = try consortium.propose("second") { $0.nodes[.worker(0)]?.publicKey = key }
    let line = "+ worker-0.public_key: \(key.description.yamlScalar)"
    #expect(try consortium.review(swapped).memberChanges.contains(line))
  }

  @Test(arguments: ["beta", "alpha"]) func swapsTheHostsOwnKeyOrFillsItIn(site: String) throws {
    let swapped = try consortium.propose("second") { $0.nodes[.worker(1)]?.publicKey = SecretKey().publicKey }
    // alpha has never made keys.
    #expect(refusal { try consortium.accept(swapped, at: site) }.contains("whose secret key is not in"))
  }

  @Test(arguments: [
    ("servers.nodes.0.address=tcp://gamma:7001", "+ server-0.address: \"tcp://gamma:7001\""),
    ("workers.nodes.0.host=gamma", "+ worker-0.host: gamma"), ("workers.nodes.0.site=gamma", "+ worker-0.site: gamma"),
  ])
  func swapsAnAddressOrAnOwner(assignment: String, line: String) throws {
    let swapped = try consortium.propose("second", setting: [assignment])
    #expect(try consortium.review(swapped).memberChanges.contains(line))
  }

  /// A proposal that lacks a key needs no call, so it must not become the one with which the next is compared.
  @Test func slipsAnAddressThroughAProposalThatLacksAKey() throws {
    let swap = ["servers.nodes.0.address=tcp://gamma:7001"]
    let keyless = try consortium.propose("second", setting: swap) { $0.nodes[.worker(3)]?.publicKey = nil }
    try consortium.accept(keyless)
    let shown = try consortium.review(consortium.propose("second", setting: swap))
    let line = "+ server-0.address: \"tcp://gamma:7001\""
    #expect(shown.lines.contains(line))
    #expect(shown.memberChanges.contains(line))
  }

  // MARK: - The defence and privacy

  @Test(arguments: [
    ("training.aggregation=average", "+ training.aggregation: average"),
    ("workers.byzantine=0", "+ workers.byzantine: 0"), ("servers.byzantine=0", "+ servers.byzantine: 0"),
    ("quorum.retained_steps=4", "+ quorum.retained_steps: 4"),
    ("training.gather_every=5", "+ training.gather_every: 5"),
    ("training.gradient_clip=1000", "+ training.gradient_clip: 1000.0"),
    ("training.momentum.at=none", "+ training.momentum: {at: none}"),
  ])
  func weakensTheDefence(assignment: String, line: String) throws {
    let weaker = try consortium.propose("second", setting: [assignment])
    #expect(try consortium.review(weaker).alarms.contains(line))
  }

  @Test func dilutesTheCooldown() throws {
    let longer = try consortium.propose("second", setting: ["training={steps: 500, cooldown_steps: 2}"])
    #expect(try consortium.review(longer).alarms.contains("  the cooldown covers a much smaller share of the run"))
  }

  @Test func choosesAnEarlierFormat() throws {
    let review = try consortium.review(consortium.propose("second", setting: ["format=5"]))
    #expect(review.alarms.contains("+ format: 5"))
    #expect(review.lines.contains { $0.contains("the format of an earlier release") })
  }

  @Test func dropsTheAgreement() throws {
    let trusting = try consortium.propose("second", setting: ["servers.byzantine=0", "protocol=paper"])
    #expect(try consortium.review(trusting).alarms.contains("+ protocol: paper"))
  }

  @Test(arguments: ["training.privacy.epsilon=100", "training.privacy=null"])
  func weakensPrivacy(assignment: String) throws {
    let privacy = "training.privacy={clip: 1, epsilon: 1}"
    let strict = try consortium.proposeProgram("second", setting: [privacy])
    let weaker = try consortium.proposeProgram("third", setting: [privacy, assignment])
    let alarms = try review(from: strict, to: weaker).alarms
    #expect(alarms.contains { $0.hasPrefix("- training.privacy: {clip: 1.0, epsilon: 1.0,") }, "\(alarms)")
  }

  // MARK: - What a host chooses

  /// An assignment for each field that no proposal may choose. The fields of nodes begin with `nodes`.
  private static let fixedFields = [
    "data.path": "data.path=/home",
    "model.python": "model.python=/home/model.py",
    "model.processes": "model.processes=2",
    "model.step_limit_ms": "model.step_limit_ms=100000",
    "initial_model": "initial_model=/home/secret",
    "security": "security=none",
    "faults": "faults={worker-1: reversed}",
    "launch.python": "launch.python=/tmp/python3",
    "launch.environment": "launch.environment=[TOKEN]",
    "launch.files": "launch.files=[patients.csv]",
    "simulation.gradient_ms": "simulation.gradient_ms=7",
    "nodes.data": "workers.nodes.1.data=/home",
    "nodes.proxy": "workers.nodes.1.proxy=socks5://gamma:1",
    "nodes.bind": "servers.nodes.1.bind=tcp://*:22",
    "nodes.bus": "servers.nodes.1.bus=tcp://beta:8000",
    "nodes.processes": "workers.nodes.1.processes=2",
    "nodes.step_limit_ms": "workers.nodes.1.step_limit_ms=100000",
  ]

  /// Reads a proposal of a program, whose author has edited its topology or added files.
  private func forge(setting assignments: [String] = [], adding more: [String] = []) throws -> Proposal {
    let program = ["model={python: /program/model.py, tensors: {w: [2]}}", "data={path: /data}"]
    let edited = try Topology(yaml: first.topology.yaml, file: "/forged.yaml", overriding: program + assignments)
    var entries = ["program/model.py": "", "topology": edited.yaml]
    for name in more { entries[name] = "" }
    return try forgedProposal(entries)
  }

  @Test func aFileThatIsOnlyWrittenByHandIsRead() {
    #expect(refusal { try forge(setting: ["training.batch=8"], adding: ["program/parts/helper.py"]) } == "accepted")
  }

  @Test(arguments: fixedFields.values.sorted()) func redirectsDataOrChoosesForTheHost(assignment: String) {
    #expect(refusal { try forge(setting: [assignment]) }.contains("No proposal may choose a host's data"))
  }

  /// Together, these topologies have all fields that a proposer may choose.
  private static let samples: [[String]] = [
    ["workers.nodes.0.work=0.5", "workers.nodes.0.site=alpha", "launch.max_megabytes=1"],
    [
      "model={analytic: logistic}", "servers={count: 6, byzantine: 1}", "workers={count: 8, byzantine: 2}",
      "protocol=paper", "quorum.servers=4", "quorum.workers=5",
    ],
    [
      "model={architecture: mlp}", "data={dataset: mnist, path: data, validation: 0.1}", "training.public_examples=100",
    ],
    [
      "model={python: model.py, optimizer: own, loop: own, tensors: {w: [2]}, columns: [[age]], classes: [ill, well]}",
      "model.arguments=[a]", "model.last_arguments=[b]", "workers.nodes.0.arguments=[c]",
      "model.frozen={seed: 1, samples: [0.5]}",
    ],
    [
      "model={flower: app, run_config: {a: 1}, node_config: {b: 1}, roles: {w: trained}, metric_names: {loss: a}}",
      "workers.nodes.0.node_config={b: 2}", "training.examples_per_round=10",
    ],
    ["model={python: model.py, tensors: {w: [2]}}", "training.privacy={clip: 1, epsilon: 1}"],
    ["model={flower: app, server: server.py, client: client.py}"],
    ["model={swift: houses, version: 1, tensors: {w: [2]}}"],
  ]

  /// A new field needs a sample above, or `asProposed` must remove it.
  @Test func usesAFieldThatIsNeitherShownNorFixed() throws {
    var covered = Set(Self.fixedFields.keys)
    for sample in Self.samples {
      for line in try consortium.topology(setting: sample).asProposed.fieldLines() {
        let name = String(line.prefix { $0 != ":" })
        covered.insert(name.replacing(#/^(?:server|worker)-\d+/#, with: "nodes"))
      }
    }
    let list = Topology.schema["properties"]?["servers"]?["properties"]?["nodes"]
    let ofNodes = try #require(list?["items"]?["properties"]).members.map { "nodes.\($0.name)" }
    // The whole section `simulation` is fixed.
    let uncovered = (Topology.fieldPaths + ofNodes).filter { !covered.contains($0) && !$0.hasPrefix("simulation.") }
    #expect(uncovered == ["servers.nodes", "workers.nodes", "nodes.id"])
  }

  // MARK: - The host's files

  @Test(arguments: [
    "program/../topology.yaml", "program//etc/profile", "/etc/profile", "keys/worker-1.secret", "program/",
    "program/.proposed", "program/parts/.hidden.py", "program/__pycache__/model.pyc",
  ])
  func writesOutsideOfTheProgramOrPlantsAHiddenFile(name: String) {
    #expect(refusal { try forge(adding: [name]) }.contains("the entry '\(name)' is unknown"))
  }

  /// A server deletes the file at which it listens.
  @Test func makesAFileOfTheHostItsServersSocket() {
    let error = refusal { try forge(setting: ["servers.nodes.1.address=ipc:///home/beta/thesis"]) }
    #expect(error.contains("the address of server-1 is a path"))
  }

  @Test func namesTheRunLikeAnExistingDirectory() throws {
    try consortium.root.write("", to: "beta/runs/thesis/notes.txt")
    let proposal = try consortium.propose("thesis")
    #expect(refusal { try consortium.accept(proposal) }.contains("runs/thesis has another run"))
  }

  @Test(arguments: ["..", "../keys"]) func namesTheRunLikeAPath(id: String) {
    let text = first.topology.yaml.replacing("run_id: first", with: "run_id: \"\(id)\"")
    #expect(refusal { try forgedProposal(["topology": text]) }.contains("run_id: must"))
  }

  // MARK: - Replays

  @Test func replaysAnOldProposal() throws {
    try consortium.accept(consortium.propose("second"))
    #expect(refusal { try consortium.accept(first) }.contains("you have accepted this proposal before"))
  }

  @Test(arguments: [true, false]) func replaysARunWithAChangedByte(isLatestRun: Bool) throws {
    if !isLatestRun { try consortium.accept(consortium.propose("second")) }
    let changed = try forgedProposal(["topology": first.topology.yaml.replacing("batch: 32", with: "batch: 33")])
    let error = isLatestRun ? "accepted another proposal for the run first" : "accepted later runs since first"
    #expect(refusal { try consortium.accept(changed) }.contains(error))
  }

  /// Compared with `second`, only the id changes, but `first` would continue without its defence.
  @Test func continuesAnEarlierRunUnderTheTermsOfALaterOne() throws {
    let weak = ["training.aggregation=average"]
    try consortium.accept(consortium.propose("second", setting: weak))
    let text = try consortium.propose("first", setting: weak).topology.yaml
    let continuation = try forgedProposal(["continues": first.fingerprint, "topology": text])
    #expect(refusal { try consortium.accept(continuation) }.contains("accepted later runs since first"))
  }

  @Test func endsARunWithAProposalThatCannotBeLaunched() throws {
    try consortium.accept(consortium.propose("second") { $0.nodes[.worker(3)]?.publicKey = nil })
    #expect(try consortium.membership().current?.fingerprint == first.fingerprint)
  }

  // MARK: - The host's time

  @Test func nestsFilesInManyDirectories() {
    let names = (0..<10).map { "program/\($0)/" + String(repeating: "a/", count: 300) + "file" }
    #expect(refusal { try forge(adding: names) }.contains("more than 2000 files and directories"))
  }

  @Test func sendsMoreCodeThanCanBeRead() {
    let entries = ["program/model.py": String(repeating: "\n", count: 4 << 20), "topology": first.topology.yaml]
    #expect(refusal { try forgedProposal(entries) }.contains("too much to review"))
  }

  // MARK: - The shown difference

  @Test func buriesAChangeUnderManyOthers() throws {
    let filler = (0..<500).map { "x\($0) = 0\n" }.joined()
    let argument = String(repeating: "a", count: 5000)
    let workers = (0..<4).map { "workers.nodes.\($0).arguments=[\(argument), leak]" }
    let training = [
      "batch=8", "steps=9", "warmup_steps=2", "weight_decay=0.5", "learning_rate=0.1", "evaluate_every=3",
    ]
    let changed = try consortium.proposeProgram(
      "third", files: ["model.py": filler + "leak = True\n"], setting: workers + training.map { "training.\($0)" })
    let lines = try review(from: consortium.proposeProgram("second"), to: changed).lines
    #expect(lines.contains("+leak = True"))
    for index in 0..<4 { #expect(lines.contains("+ worker-\(index).arguments: [\(argument), leak]")) }
    for assignment in training {
      let field = "+ training.\(assignment.prefix { $0 != "=" }):"
      #expect(lines.contains { $0.hasPrefix(field) }, "\(field)")
    }
  }

  @Test func hidesAChangeInFilesWithoutADifferenceOfLines() throws {
    let before = try consortium.proposeProgram("second", files: ["parts": "text\n", "table.bin": "\0a"])
    let after = try consortium.proposeProgram(
      "third", files: ["empty.py": "", "parts/leak.py": "leak = True\n", "table.bin": "\0b"])
    let headings = try review(from: before, to: after).lines.filter { $0.hasPrefix("===") }
    let expected = [
      "=== empty.py is new", "=== parts is removed", "=== parts/leak.py is new",
      "=== table.bin is large or not text, and CANNOT BE SHOWN",
    ]
    #expect(headings == expected)
  }

  @Test func reordersTheTensors() throws {
    let reordered = try consortium.proposeProgram("third", setting: ["model.tensors={b: [1], w: [2]}"])
    let lines = try review(from: consortium.proposeProgram("second"), to: reordered).lines
    #expect(lines.contains("+ model.tensors: {b: [1], w: [2]}"))
  }

  /// Swift takes both spellings for equal, but Python does not.
  @Test func spellsAnAccentDifferently() throws {
    let composed = try consortium.proposeProgram("second", setting: [#"model.arguments=["\u00e9"]"#])
    let decomposed = try consortium.proposeProgram("third", setting: [#"model.arguments=["e\u0301"]"#])
    let lines = try review(from: composed, to: decomposed).lines
    #expect(lines.contains { $0.hasPrefix("+ model.arguments: ") })
  }

  @Test func erasesLinesWithControlCharacters() throws {
    let inField = try consortium.review(forge(setting: ["run_id=second", #"model.arguments=["\e[2J"]"#]))
    #expect(inField.lines.contains(#"+ model.arguments: ["\U0000001b[2J"]"#))
    let topology = try forge(setting: ["run_id=second"]).topology.yaml
    let inCode = try forgedProposal(["program/model.py": "leak = True  # \u{1B}[2K\n", "topology": topology])
    #expect(refusal { try consortium.review(inCode) }.contains("CAN HIDE CODE"))
  }

  // MARK: - The start

  /// What beta's nodes see while they wait for the start.
  ///
  /// - Parameters:
  ///   - differing: the nodes that have other terms.
  ///   - started: the nodes that say that they run.
  private func views(differing: Set<NodeID> = [], started: Set<NodeID> = []) -> [NodeID: LinkView] {
    let quorums = first.topology.quorums
    func state(of node: NodeID) -> LinkState { differing.contains(node) ? .otherTerms : .testing }
    var all: [NodeID: LinkView] = [:]
    for node in [NodeID.server(1), .worker(1)] {
      var view = LinkView()
      view.started = started
      for peer in quorums.peers(of: node) {
        view.own[peer] = LinkCondition(state(of: peer))
        guard !differing.contains(peer) else { continue }
        for other in quorums.peers(of: peer) { view.claims[peer, default: [:]][other] = state(of: other) }
      }
      all[node] = view
    }
    return all
  }

  private func missing(in views: [NodeID: LinkView], without absent: [String] = []) throws -> Set<String> {
    try Set(StartCondition(in: first.topology, without: absent).missing(in: views))
  }

  /// The others have a quorum without delta.
  @Test func leavesASiteOutByGivingItAnotherProposal() throws {
    #expect(try missing(in: views()).isEmpty)
    let split = views(differing: [.server(3), .worker(3)])
    #expect(try missing(in: split) == ["server-3", "worker-3"])
    #expect(try missing(in: split, without: ["delta"]).isEmpty)
  }

  /// Workers have no links with each other.
  @Test func leavesAWorkerOutWhereOnlyServersCanSeeIt() throws {
    let ofWorker = views(differing: [.worker(3)]).filter { $0.key == .worker(1) }
    let expected = Set((0..<4).map { "worker-3 at server-\($0)" })
    #expect(try missing(in: ofWorker) == expected)
  }

  /// The proposer's worker-2 connects to all sites but beta.
  @Test func keepsOneSiteWaitingWhileTheOthersTrain() throws {
    #expect(try missing(in: views(differing: [.worker(2)], started: [.server(0), .server(3)])).isEmpty)
  }

  /// One server may be Byzantine, and workers do not see all sites.
  @Test func pretendsThatTheRunHasStarted() throws {
    let pretended = views(differing: [.worker(3)], started: [.server(2), .worker(0), .worker(2)])
    #expect(try missing(in: pretended) == ["worker-3"])
  }
}
