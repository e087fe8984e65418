import ByzProtocol
import Testing

@testable import ByzTopology

/// Synchronous topologies, and their fields in asynchronous ones.
@Suite struct SynchronousTests {
  /// As few nodes as a synchronous run permits with one faulty server and two faulty workers: 2 f + 1 of each role.
  private static let minimal = """
    model: {analytic: quadratic}
    training:
      mode: synchronous
    servers: {count: 3, byzantine: 1}
    workers: {count: 5, byzantine: 2}
    """

  /// The documented topology, which has 5 servers and 7 workers, in the other mode.
  private static let documented = Examples.documented.replacing("mode: asynchronous", with: "mode: synchronous")

  private static let pulls = ModelPull.allCases

  /// What chooses each of `pulls`, in their order.
  private static let choices = pulls.map { ["training.pull=\($0.rawValue)"] }

  // MARK: The mode

  @Test func modesAsSpelled() throws {
    #expect(try Examples.read(Examples.smallest).training.mode == .asynchronous)
    #expect(try Examples.read(Examples.documented).training.mode == .asynchronous)
    #expect(try Examples.read(Self.minimal).training.mode == .synchronous(.filtered))
    let spelledOut = ["training.pull=null"]
    #expect(try Examples.read(Self.minimal, set: spelledOut).training.mode == .synchronous(.filtered))
    for (pull, choice) in zip(Self.pulls, Self.choices) {
      #expect(try Examples.read(Self.minimal, set: choice).training.mode == .synchronous(pull), "\(choice)")
      // One assignment switches an asynchronous topology that has the rest ready.
      let switched = try Examples.read(Examples.documented, set: choice + ["training.mode=synchronous"])
      #expect(switched.training.mode == .synchronous(pull), "\(choice)")
    }
  }

  /// All else is read as in any other run.
  @Test func onlyTheModeDiffers() throws {
    let synchronous = try Examples.read(Self.documented)
    let usual = try Examples.read(Examples.documented)
    #expect(synchronous.training != usual.training)
    #expect(synchronous.quorums == usual.quorums)
    #expect(try synchronous.settings == Examples.read(Examples.documented, set: ["quorum.agreement=false"]).settings)
    #expect(try Examples.read(Self.documented, set: ["training.mode=asynchronous"]) == usual)
    let configuration = synchronous.protocolConfiguration
    #expect(configuration.training.mode == .synchronous(.filtered))
    // Digests of models cover it.
    #expect(synchronous.digest.count == 32)
  }

  @Test(arguments: choices) func asynchronousRunsKeepSynchronousFields(choice: [String]) throws {
    let usual = try Examples.read(Examples.documented)
    let ready = try Examples.read(Examples.documented, set: choice)
    #expect(ready.digest == usual.digest)
    #expect(ready.digestInput == usual.digestInput)
    let idle = "training.pull has no effect: "
    #expect(ready.warnings.count == 1 && ready.warnings[0].hasPrefix(idle), "\(ready.warnings)")
    // It stays in the file for a later switch.
    #expect(try Examples.read(ready.yaml) == ready)
    let synchronous = ["training.mode=synchronous", "quorum.agreement=null"]
    #expect(
      try Examples.read(ready.yaml, set: synchronous) == Examples.read(Examples.documented, set: choice + synchronous))
  }

  private static let mistakes = [
    Mistake(6, "  pull: median", "training.pull: must be filtered or certified, not 'median'"),
    Mistake(6, "  pull: [filtered]", "training.pull: must be a string, not a list"),
    Mistake(
      6, "  lipschitz_batch: same",
      "training.lipschitz_batch: unknown key; the Lipschitz filter now always uses a step's own mini-batch, so "
        + "leave it out"),
    Mistake(6, "  pul: filtered", "training.pul: unknown key; did you mean 'pull'?"),
    Mistake(
      18, "quorum: {delta_ms: -1}", "quorum.delta_ms: must be an integer from 0 to 86400000, not '-1'"),
    Mistake(
      18, "quorum: {delta_ms: 86400001}", "quorum.delta_ms: must be an integer from 0 to 86400000, not '86400001'"),
    Mistake(
      18, "quorum: {delta_ms: 1.5}", "quorum.delta_ms: must be an integer from 0 to 86400000, not '1.5'"),
    Mistake(
      18, "quorum: {delta_floor_ms: -1}",
      "quorum.delta_floor_ms: must be an integer from 0 to 86400000, not '-1'"),
    Mistake(
      18, "quorum: {delta_floor_ms: none}",
      "quorum.delta_floor_ms: must be an integer from 0 to 86400000, not 'none'"),
    Mistake(
      18, "quorum: {delta_ms: 100, delta_floor_ms: 101}",
      "quorum.delta_floor_ms: must be at most delta_ms (100), not 101; if both are equal, Delta is not measured"
    ),
    // Delta is 500 unless given.
    Mistake(
      18, "quorum: {delta_floor_ms: 501}",
      "quorum.delta_floor_ms: must be at most delta_ms (500), not 501; if both are equal, Delta is not measured"
    ),
    Mistake(18, "quorum: {detla_ms: 100}", "quorum.detla_ms: unknown key; did you mean 'delta_ms'?"),
  ]

  /// The documented topology is asynchronous, and leaves its mode out where another line takes the place of that.
  @Test(arguments: mistakes) func errorsAreReportedInAnyMode(mistake: Mistake) {
    let expected = { (line: Int) in ["mnist.yaml:\(line): \(mistake.message)"] }
    #expect(Examples.problems(line: mistake.line, mistake.text) == expected(mistake.line))
    // Line 5 is that of `training:`, and another line after it moves all that follow.
    var lines = Examples.documented.split(separator: "\n", omittingEmptySubsequences: false).map(String.init)
    lines[mistake.line - 1] = mistake.text
    lines.insert("  mode: synchronous", at: 5)
    lines.removeAll { $0 == "  mode: asynchronous" }
    let moved = (lines.firstIndex(of: mistake.text) ?? -1) + 1
    #expect(Examples.problems(lines.joined(separator: "\n")) == expected(moved))
  }

  @Test func overridesCiteThemselves() {
    #expect(
      Examples.problems(Self.minimal, set: ["training.pull=all"]) == [
        "--set training.pull=all: training.pull: must be filtered or certified, not 'all'"
      ])
    #expect(
      Examples.problems(Self.minimal, set: ["quorum.delta_floor_ms=501"]) == [
        "--set quorum.delta_floor_ms=501: quorum.delta_floor_ms: must be at most delta_ms (500), not 501; "
          + "if both are equal, Delta is not measured"
      ])
  }

  // MARK: Delta

  @Test(
    arguments: [
      ("", 500, 50),
      ("delta_ms: 1000", 1000, 50),
      ("delta_floor_ms: 7", 500, 7),
      ("delta_floor_ms: 0", 500, 0),
      ("delta_ms: 51", 51, 50),
      ("delta_ms: 2, delta_floor_ms: 1", 2, 1),
      ("delta_ms: null, delta_floor_ms: null", 500, 50),
      ("delta_ms: 86400000, delta_floor_ms: 86399999", 86_400_000, 86_399_999),
    ] as [(String, Int, Int)])
  func measuredDeltas(fields: String, milliseconds: Int, floor: Int) throws {
    for text in [Self.minimal, Examples.smallest] {
      let delay = try Examples.read("\(text)\nquorum: {\(fields)}").settings.delay
      #expect(delay == DelayBound(milliseconds: milliseconds, floorMilliseconds: floor))
      #expect(delay.isMeasured)
    }
  }

  /// The floor is 50 unless given, and no longer than Delta.
  @Test(
    arguments: [
      ("delta_ms: 50", 50), ("delta_ms: 49", 49), ("delta_ms: 1", 1), ("delta_ms: 0", 0),
      ("delta_ms: 300, delta_floor_ms: 300", 300), ("delta_floor_ms: 500", 500),
      ("delta_ms: 0, delta_floor_ms: 0", 0),
    ] as [(String, Int)])
  func deltasThatAreNotMeasured(fields: String, milliseconds: Int) throws {
    for text in [Self.minimal, Examples.smallest] {
      let delay = try Examples.read("\(text)\nquorum: {\(fields)}").settings.delay
      #expect(delay == DelayBound(milliseconds: milliseconds, floorMilliseconds: milliseconds))
      #expect(!delay.isMeasured)
    }
  }

  // MARK: Numbers of nodes

  @Test func twiceTheBoundAndOneIsEnoughWithDeltaAlone() throws {
    let topology = try Examples.read(Self.minimal)
    #expect(topology.quorums.servers == Group(count: 3, byzantine: 1, quorum: 2))
    #expect(topology.quorums.workers == Group(count: 5, byzantine: 2, quorum: 3))
    #expect(
      Examples.problems(Self.minimal, set: ["training.mode=asynchronous"]) == [
        "mnist.yaml:4: servers.count: n_ps >= 3 f_ps + 2 does not hold: 3 servers of which 1 may be Byzantine need at "
          + "least 5 servers",
        "mnist.yaml:5: workers.count: n_w >= 3 f_w + 1 does not hold: 5 workers of which 2 may be Byzantine need at "
          + "least 7 workers",
      ])
  }

  @Test func fewerNodesAreRejected() {
    let few = Self.minimal.replacing("count: 3", with: "count: 2").replacing("count: 5", with: "count: 4")
    let servers =
      "mnist.yaml:4: servers.count: n_ps >= 2 f_ps + 1 does not hold: 2 servers of which 1 may be Byzantine need at "
      + "least 3 servers in a synchronous run"
    let workers =
      "mnist.yaml:5: workers.count: n_w >= 2 f_w + 1 does not hold: 4 workers of which 2 may be Byzantine need at "
      + "least 5 workers in a synchronous run"
    #expect(Examples.problems(few) == [servers, workers])
    #expect(Examples.problems(Self.minimal.replacing("count: 3", with: "count: 2")) == [servers])
    #expect(Examples.problems(Self.minimal.replacing("count: 5", with: "count: 4")) == [workers])
    #expect(
      Examples.problems(Self.minimal, set: ["workers.byzantine=3"]) == [
        "--set workers.byzantine=3: workers.byzantine: n_w >= 2 f_w + 1 does not hold: 5 workers of which 3 may be "
          + "Byzantine need at least 7 workers in a synchronous run"
      ])
  }

  private static func refused(_ equation: String) -> String {
    "\(equation) does not hold: a synchronous run has no other quorum; remove this field"
  }

  @Test func quorumsCannotBeChosen() throws {
    func problems(_ quorum: String) -> [String] {
      Examples.problems(Self.documented.replacing("quorum: {", with: "quorum: {\(quorum), "))
    }
    let servers = "mnist.yaml:18: quorum.servers: " + Self.refused("q_ps = n_ps - f_ps = 4")
    let workers = "mnist.yaml:18: quorum.workers: " + Self.refused("q_w = n_w - f_w = 5")
    for quorum in [3, 5] { #expect(problems("servers: \(quorum)") == [servers], "\(quorum)") }
    for quorum in [4, 6, 7] { #expect(problems("workers: \(quorum)") == [workers], "\(quorum)") }
    #expect(problems("servers: 5, workers: 7") == [servers, workers])
    #expect(
      Examples.problems(Self.minimal, set: ["quorum.workers=5"]) == [
        "--set quorum.workers=5: quorum.workers: " + Self.refused("q_w = n_w - f_w = 3")
      ])
    // Fixed quorums may be given explicitly.
    let spelledOut = try Examples.read(Self.documented, set: ["quorum.servers=4", "quorum.workers=5"])
    #expect(try spelledOut == Examples.read(Self.documented))
  }

  /// A bounded delay replaces waiting for all workers.
  @Test func aTrustedServerGoesOnWithoutTheFaulty() throws {
    let one = Self.minimal.replacing("{count: 3, byzantine: 1}", with: "{count: 1}")
    #expect(try Examples.read(one).quorums.workers == Group(count: 5, byzantine: 2, quorum: 3))
    #expect(
      try Examples.read(one, set: ["training.mode=asynchronous"]).quorums.workers
        == Group(count: 5, byzantine: 2, quorum: 5))
  }

  // MARK: Writing

  @Test(arguments: zip(pulls, choices)) func writingAndReadingChangesNothing(pull: ModelPull, choice: [String]) throws {
    let delays = ["quorum.delta_ms=400", "quorum.delta_floor_ms=25"]
    for (text, set) in [
      (Self.minimal, choice), (Self.documented, choice), (Self.minimal, choice + delays),
      (Self.minimal, choice + ["quorum.delta_ms=80", "quorum.delta_floor_ms=80"]),
    ] {
      let topology = try Examples.read(text, set: set)
      let read = try Topology(yaml: topology.yaml, file: "elsewhere/x.yaml")
      #expect(read == topology, "\(set)")
      #expect(read.digest == topology.digest, "\(set)")
      #expect(read.yaml == topology.yaml, "\(set)")
      #expect(read.training.mode == .synchronous(pull), "\(set)")
    }
    let name = pull.isCertified ? "certified" : "filtered"
    let written = try Examples.read(Self.minimal, set: choice + delays).yaml
    #expect(written.contains("\n  mode: synchronous\n  pull: \(name)\n  steps: 500\n"))
    #expect(written.contains("\n  delta_ms: 400\n  delta_floor_ms: 25\n"))
  }

  // MARK: The digest

  @Test func theDigestCoversWhatTheNodesMustAgreeOn() throws {
    let digests =
      try [Examples.read(Examples.documented).digest]
      + Self.choices.map { try Examples.read(Self.documented, set: $0).digest }
    #expect(Set(digests).count == 3)
    // Also for runs that cannot be asynchronous.
    let ofTheLeast = try Self.choices.map { try Examples.read(Self.minimal, set: $0).digest }
    #expect(Set(ofTheLeast).count == 2)
  }

  @Test func timeoutsAreNotInTheDigest() throws {
    for text in [Self.documented, Self.minimal] {
      let digest = try Examples.read(text).digest
      for set in [
        ["quorum.delta_ms=80"], ["quorum.delta_floor_ms=500"], ["quorum.delta_ms=9", "quorum.delta_floor_ms=3"],
      ] {
        #expect(try Examples.read(text, set: set).digest == digest, "\(set)")
      }
    }
  }

  /// A change of this text separates nodes of different versions.
  @Test func theDigestInputNamesTheMode() throws {
    let names = ["filtered", "certified"]
    let usual = try Examples.read(Examples.documented, set: ["quorum.agreement=false"]).digestInput
    for (name, choice) in zip(names, Self.choices) {
      let digestInput = try Examples.read(Self.documented, set: choice).digestInput
      #expect(digestInput == usual.replacing("\nmode asynchronous\n", with: "\nmode synchronous\npull \(name)\n"))
      #expect(digestInput != usual)
    }
  }

  // MARK: Warnings

  private func ofDelta(_ topology: Topology) -> [String] {
    topology.warnings.filter { $0.contains("safety depends on Delta") }
  }

  @Test func warnsIfSafetyDependsOnDelta() throws {
    let warnings = ofDelta(try Examples.read(Self.minimal))
    #expect(warnings.count == 2)
    // f_w = 2 and f_ps = 1.
    #expect(warnings.contains { $0.hasPrefix("n_w = 5 is below 3 f_w + 1 = 7: ") })
    #expect(warnings.contains { $0.hasPrefix("n_ps = 3 is below 3 f_ps + 1 = 4: ") })
    #expect(warnings.allSatisfy { $0.contains("Delta, measured from 50 to 500 ms (quorum.delta_floor_ms and ") })
    let given = ofDelta(try Examples.read(Self.minimal, set: ["quorum.delta_ms=80", "quorum.delta_floor_ms=80"]))
    #expect(given.count == 2 && given.allSatisfy { $0.contains("Delta = 80 ms (quorum.delta_ms)") })
    #expect(given.allSatisfy { !$0.contains("measured") })
  }

  @Test func rolesAreCheckedSeparately() throws {
    func subjects(servers: Int, workers: Int) throws -> [String] {
      let set = ["servers.count=\(servers)", "workers.count=\(workers)"]
      return ofDelta(try Examples.read(Self.minimal, set: set)).map { String($0.prefix { $0 != " " }) }
    }
    #expect(try subjects(servers: 3, workers: 7) == ["n_ps"])
    #expect(try subjects(servers: 4, workers: 6) == ["n_w"])
    #expect(try subjects(servers: 4, workers: 7) == [])
    #expect(try subjects(servers: 5, workers: 7) == [])
  }

  @Test func noWarningWithTheNumbersOfAnAsynchronousRun() throws {
    #expect(try Examples.read(Self.documented).warnings == [])
    #expect(try Examples.read(Self.documented, set: ["training.pull=certified"]).warnings == [])
    // Under a trusted server 5 workers are enough for f_w = 2 in an asynchronous run, too, which waits for all of them.
    let one = Self.minimal.replacing("{count: 3, byzantine: 1}", with: "{count: 1}")
    #expect(try ofDelta(Examples.read(one)).count == 1)
    #expect(try ofDelta(Examples.read(one, set: ["training.mode=asynchronous"])) == [])
  }
}
