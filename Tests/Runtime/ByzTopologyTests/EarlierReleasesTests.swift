import TestSupport
import Testing

@testable import ByzTopology

/// Stored topologies keep their meaning. The tier `stored` opens whole runs of earlier releases.
@Suite struct EarlierReleasesTests {
  private static let short = """
    model: {analytic: quadratic}
    training: {steps: 20}
    servers: {count: 5, byzantine: 1}
    workers: {count: 4, byzantine: 1}

    """

  private func stored(fault: String) throws -> Topology {
    let text = Self.short + "faults: {worker-0: '\(fault)'}"
    return try Topology(yaml: text, file: "topology.yaml", assuming: EarlierReleases.unmarked)
  }

  @Test(arguments: [
    ("hang:step=3,end=5", "pause:step=3,ms=1000"), ("slow:from=2,ms=9", "slow:step=2,ms=9"),
    ("reversed + drop:from=2,until=4", "reversed + drop:step=2,for_ms=1000"),
  ])
  func earlierFaultsAreReadOnlyFromStoredFiles(earlier: String, current: String) throws {
    #expect(try stored(fault: earlier) == stored(fault: current))
    #expect(!Examples.problems(Self.short + "faults: {worker-0: '\(earlier)'}").isEmpty)
    #expect(throws: (any Error).self) {
      try Topology(yaml: Examples.read(Self.short).yaml, file: "topology.yaml", faults: ["worker-0=\(earlier)"])
    }
  }

  @Test func onlyAStoredFaultMayLieBeyondTheEnd() throws {
    #expect(try stored(fault: "crash:step=90").faults.count == 1)
    #expect(!Examples.problems(Self.short + "faults: {worker-0: 'crash:step=90'}").isEmpty)
  }

  @Test func aLaterFormatIsNamedBeforeItsFields() {
    let problems = Examples.problems("format: \(Topology.formatVersion + 1)\nnovelty: 1\n" + Self.short)
    #expect(problems.count == 1)
    #expect(problems.joined().contains("a later release of byzsgd wrote it"))
  }

  @Test func aFileGetsTheDefaultsOfTheReleaseThatRanIt() throws {
    let directory = TemporaryDirectory()
    let file = TopologyFile(path: try directory.write(Self.short, to: "job.yaml"))
    let digest = try file.read(overriding: ["training.momentum=0.9"]).digest
    #expect(try file.read().training.momentum?.coefficient == 0.3)
    #expect(try file.read { $0.digest == digest }.training.momentum?.coefficient == 0.9)
    #expect(try file.read { _ in false } == file.read())
  }

  /// If this fails, a default that enters the digest has changed. `EarlierReleases` says how to keep its earlier value.
  @Test(arguments: EarlierReleases.unmarkedFormat...Topology.formatVersion)
  func eachRecordedDigestIsFoundFromItsTopology(format: Int) throws {
    let lines = try Repository.text(of: "Tests/Integration/stored/digests/format-\(format).txt").split(separator: "\n")
    try #require(!lines.isEmpty)
    let directory = TemporaryDirectory()
    for line in lines {
      let digest = String(line.prefix(64))
      let file = TopologyFile(path: try directory.write(String(line.dropFirst(65)), to: "job.yaml"))
      let found = try file.read { $0.digestText == digest }
      #expect(found.digestText == digest, "\(line)")
      #expect(try Examples.read(found.yaml).digestText == digest, "\(line)")
      let continued = try file.read(assuming: found.keptFields)
      #expect(continued.digestText == digest, "\(line)")
    }
  }

  @Test(arguments: [(4, [.classShares]), (5, [.inputSizes, .misfits, .classShares])] as [(Int, [Disclosure])])
  func aStoredRunKeepsWhatItDiscloses(format: Int, expected: [Disclosure]) throws {
    let stored = try Examples.read(Examples.documented, set: ["format=\(format)", "training.balance=adjusted"])
    #expect(stored.disclosures == expected)
    #expect(!stored.termLines.joined().contains("disclose"))
    #expect(try Examples.read(stored.yaml).disclosures == expected)
    let continued = try Topology(yaml: Examples.documented, file: "job.yaml", assuming: stored.keptFields)
    #expect(continued.disclosures == expected)
  }

  @Test func aStoredRunKeepsTheRateOfItsServers() throws {
    let model = "model={python: a.py, tensors: {w: [2]}, optimizer: own}"
    let fields = ["format=5", model, "training={learning_rate: 0.25, cooldown_steps: 10, weight_decay: 1}"]
    let stored = try Examples.read(Self.short, set: fields)
    #expect(stored.programProblem == nil)
    #expect(stored.protocolConfiguration.training.rate(at: 19) == 0.25)
    #expect(stored.termLines.contains("training.learning_rate: {initial: 0.25, decay_steps: null}"))
    // The user has renamed the field in the meantime.
    let continued = try Topology(
      yaml: Self.short, file: "job.yaml", overriding: [model, "training.server_learning_rate=0.25"],
      assuming: stored.keptFields)
    #expect(continued.digest == stored.digest)
  }

  @Test func aContinuedRunKeepsOmittedFields() throws {
    let first = try Examples.read(Self.short, set: ["training.learning_rate=0.37", "quorum.retry_ms=77", "seed=5"])
    let next = try Topology(
      yaml: Self.short, file: "job.yaml", overriding: ["training.steps=400", "quorum.retry_ms=88"],
      assuming: first.keptFields)
    #expect(next.training.learningRate.initial == 0.37)
    #expect(next.seed == 5)
    #expect(next.settings.retryMilliseconds == 88)
    #expect(next.settings.checkpointEvery == 8)
  }
}
