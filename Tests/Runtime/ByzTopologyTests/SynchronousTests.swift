import ByzProtocol
import ByzSchema
import Testing

@testable import ByzTopology

/// Synchronous topologies.
@Suite struct SynchronousTests {
  /// As few nodes as a synchronous run permits with one faulty server and two faulty workers: 2 f + 1 of each role.
  private static let minimal = """
    model: {analytic: quadratic}
    seed: 1
    protocol: synchronous
    servers: {count: 3, byzantine: 1}
    workers: {count: 5, byzantine: 2}
    """

  /// The documented topology, which has 5 servers and 7 workers, in the other mode.
  private static let documented = Examples.documented + "protocol: synchronous\n"

  // MARK: The mode

  @Test func modesAsSpelled() throws {
    #expect(try Examples.read(Examples.smallest).protocolKind == .agreed)
    #expect(try Examples.read(Examples.documented).protocolKind == .agreed)
    #expect(try Examples.read(Self.minimal).protocolKind == .synchronous)
  }

  /// All else is read as in any other run.
  @Test func onlyTheModeDiffers() throws {
    let synchronous = try Examples.read(Self.documented)
    let usual = try Examples.read(Examples.documented, set: ["quorum.grace_share=0.25"])
    #expect(synchronous == usual.with { $0.settings.kind = .synchronous })
    let configuration = synchronous.protocolConfiguration
    #expect(configuration.isSynchronous)
    // Digests of models cover it.
    #expect(synchronous.digest.count == 32)
  }

  private static let mistakes = [
    Mistake(
      18, "quorum: {delta_ms: -1}", "quorum.delta_ms: must be an integer from 0 to 86400000, not '-1'"),
    Mistake(
      18, "quorum: {delta_ms: 86400001}", "quorum.delta_ms: must be an integer from 0 to 86400000, not '86400001'"),
    Mistake(
      18, "quorum: {delta_ms: 1.5}", "quorum.delta_ms: must be an integer from 0 to 86400000, not '1.5'"),
    Mistake(18, "quorum: {detla_ms: 100}", "quorum.detla_ms: unknown key; did you mean 'delta_ms'?"),
  ]

  @Test(arguments: mistakes) func errorsAreReported(mistake: Mistake) {
    #expect(Examples.problems(line: mistake.line, mistake.text) == ["mnist.yaml:\(mistake.line): \(mistake.message)"])
  }

  @Test(arguments: ["optimizer: own", "statistics: {m: [4]}"])
  func aProgramThatCannotUseTheFiltersIsRefused(field: String) throws {
    let model = "model={python: own.py, loss: l, tensors: {w: [2]}, \(field)}"
    let problem = try #require(Examples.problems(Self.minimal, set: [model]).first)
    #expect(problem.contains("protocol: the filters of a synchronous run check "))
    // Usually, only the running program says what it has.
    let described = try Examples.read(Self.minimal, set: [model, "protocol=paper", "servers={count: 1, byzantine: 0}"])
      .model
    let topology = try Examples.read(Self.minimal)
    let error = #expect(throws: TopologyError.self) { try topology.described(by: described) }
    #expect(error?.description.contains("the filters of a synchronous run") == true)
  }

  // MARK: Numbers of nodes

  @Test func twiceTheBoundAndOneIsEnoughWithDeltaAlone() throws {
    let topology = try Examples.read(Self.minimal)
    #expect(topology.quorums.servers == Group(count: 3, byzantine: 1, quorum: 2))
    #expect(topology.quorums.workers == Group(count: 5, byzantine: 2, quorum: 3))
    #expect(
      Examples.problems(Self.minimal, set: ["protocol=paper"]) == [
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
      try Examples.read(one, set: ["protocol=paper"]).quorums.workers
        == Group(count: 5, byzantine: 2, quorum: 5))
  }

  // MARK: Writing

  @Test func writingAndReadingChangesNothing() throws {
    for (text, set) in [(Self.minimal, []), (Self.documented, []), (Self.minimal, ["quorum.delta_ms=80"])] {
      let topology = try Examples.read(text, set: set)
      let read = try Topology(yaml: topology.yaml, file: "elsewhere/x.yaml")
      #expect(read == topology, "\(set)")
      #expect(read.digest == topology.digest, "\(set)")
      #expect(read.yaml == topology.yaml, "\(set)")
      #expect(read.protocolKind == .synchronous, "\(set)")
    }
  }

  // MARK: The digest

  @Test func theDigestCoversWhatTheNodesMustAgreeOn() throws {
    #expect(try Examples.read(Examples.documented).digest != Examples.read(Self.documented).digest)
  }

  @Test func timeoutsAreNotInTheDigest() throws {
    for text in [Self.documented, Self.minimal] {
      let digest = try Examples.read(text).digest
      #expect(try Examples.read(text, set: ["quorum.delta_ms=80"]).digest == digest)
    }
  }

  /// A change of this text separates nodes of different versions.
  @Test func theDigestInputNamesTheMode() throws {
    let usual = try Examples.read(Examples.documented, set: ["protocol=paper"]).digestInput
    let digestInput = try Examples.read(Self.documented).digestInput
    #expect(digestInput == usual.replacing("\nprotocol paper\n", with: "\nprotocol synchronous\n"))
    #expect(digestInput != usual)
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
    #expect(warnings.allSatisfy { $0.contains("Delta = 500 ms (quorum.delta_ms)") })
    let given = ofDelta(try Examples.read(Self.minimal, set: ["quorum.delta_ms=80"]))
    #expect(given.count == 2 && given.allSatisfy { $0.contains("Delta = 80 ms (quorum.delta_ms)") })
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
    // Under a trusted server 5 workers are enough for f_w = 2 in an asynchronous run, too, which waits for all of them.
    let one = Self.minimal.replacing("{count: 3, byzantine: 1}", with: "{count: 1}")
    #expect(try ofDelta(Examples.read(one)).count == 1)
    #expect(try ofDelta(Examples.read(one, set: ["protocol=paper"])) == [])
  }
}
