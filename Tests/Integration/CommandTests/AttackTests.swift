import Foundation
import TestSupport
import Testing

@testable import CommandSupport

/// Searches for the worst case of a small problem, as users start them.
@Suite(.slow, .serialized) struct AttackTests {
  private let temporary = TemporaryDirectory()
  private var directory: String { temporary["attack"] }

  private struct Cases: Decodable {
    struct Run: Decodable {
      let value: Double?
      let command: String
    }

    struct Result: Decodable {
      let attack: String?
      let delays: Bool
      let runs: [Run]
    }

    struct Rule: Decodable {
      let worst: Result
      let worstWithDelays: Result
      let attacks: [Result]
    }

    let rules: [Rule]
    let recommended: String?
  }

  private struct Summary: Decodable {
    struct Worker: Decodable { let arrived: Double }

    let loss: Double
    let workers: [Worker]
  }

  private func attack(_ options: [String]) throws -> Program.Result {
    let topology = "\(Repository.root)/topologies/quadratic.yaml"
    let fields = ["--set", "training.steps=20", "--set", "training.momentum.coefficient=0.9"]
    return try Running(["attack", topology, "--directory", directory] + fields + options).wait()
  }

  private func decode<Value: Decodable>(_ type: Value.Type, _ result: Program.Result) throws -> Value {
    try #require(result.status == 0, "\(result.errors)")
    let decoder = JSONDecoder()
    decoder.keyDecodingStrategy = .convertFromSnakeCase
    return try decoder.decode(type, from: Data(result.output.utf8))
  }

  /// Each call leaves a file that is named after its receiver.
  @Test(.needsNumPy) func pythonAttacksKnowTheirReceiversAlsoOnServers() throws {
    let attacks = try temporary.write(
      """
      def mark(vectors, receiver, n):
          open(f"\(temporary.path)/{n}-{receiver}", "w").close()
          return -vectors[0]
      """, to: "attacks.py")
    let result = try Running([
      "simulate", "\(Repository.root)/topologies/quadratic.yaml", "--set", "training.steps=10", "--set", "faults={}",
      "--fault", "server-4=python:\(attacks):mark:equivocate=1", "--fault",
      "worker-6=python:\(attacks):mark:equivocate=1", "--code", attacks, "--run-directory", directory,
    ]).wait()
    #expect(result.status == 0, "\(result.errors)")
    let calls = Set(try FileManager.default.contentsOfDirectory(atPath: temporary.path))
    #expect(calls.isSuperset(of: ["5-worker-0", "5-server-0", "7-server-0", "7-server-3"]), "\(calls)")
  }

  @Test(.needsNumPy) func aSearchTriesTheUsersOwnAttack() throws {
    let file = try temporary.write("def far(honest, by=1):\n    return honest[0] + by\n", to: "own.py")
    let own = "python:\(file):far:by=100"
    let options = ["--rules", "average", "--attacks", "python:\(file):far,\(own)", "--seeds", "1", "--json"]
    let result = try attack(options)
    #expect(result.status == 0, "\(result.errors)")
    let worst = try decode(Cases.self, result).rules[0].worst
    #expect(worst.attack == own)
    let replay = worst.runs[0].command.split(separator: " ").dropFirst().map { String($0) }
    let summary = try decode(Summary.self, Running(replay + ["--json", "--run-directory", temporary["replay"]]).wait())
    #expect(summary.loss == worst.runs[0].value)
  }

  @Test func theWorstCaseIsRepeatedAndCanBeReplayed() throws {
    let options = [
      "--rules", "average,mda", "--attacks", "reversed,fall-of-empires,server-reversed", "--seeds", "2", "--json",
    ]
    let first = try attack(options)
    let cases = try decode(Cases.self, first)
    #expect(first.errors.contains("more runs"))
    #expect(cases.recommended == "mda")
    #expect(["reversed", "fall-of-empires"].contains(cases.rules[0].worst.attack))
    // Three attacks, and those of workers also with delays. The mildest one is not repeated.
    #expect(cases.rules[0].attacks.map(\.runs.count).sorted() == [1, 2, 2, 2, 2])
    // Under mda, the attacks differ less than the seeds do, so the one that was not repeated is then the worst.
    #expect(cases.rules[1].attacks.map(\.runs.count) == [2, 2, 2, 2, 2])

    let run = cases.rules[1].worstWithDelays.runs[0]
    let words = run.command.split(separator: " ").dropFirst().map { String($0) }
    let replay = try Running(words + ["--json", "--run-directory", "\(temporary.path)/replay"]).wait()
    let summary = try decode(Summary.self, replay)
    #expect(summary.loss == run.value)
    // Servers wait for all workers in the first step.
    #expect(summary.workers.prefix(2).allSatisfy { $0.arrived <= 0.05 })

    let second = try attack(options)
    #expect(second.output == first.output)
    #expect(!second.errors.contains("at once"), "\(second.errors)")
    #expect(try String(contentsOfFile: "\(directory)/report.html", encoding: .utf8).contains("server-reversed"))
  }

  @Test func mildAttacksAreTriedWithDelaysToo() throws {
    let names = ["fall-of-empires", "false-votes", "min-max", "reversed"]
    let cases = try decode(Cases.self, attack(["--attacks", names.joined(separator: ","), "--seeds", "1", "--json"]))
    let delayed = cases.rules[0].attacks.filter(\.delays)
    #expect(delayed.compactMap(\.attack).sorted() == names)
    // Otherwise, the forging half of this attack would wait for the delayed workers, and so would the servers.
    let combined = try #require(delayed.first { $0.attack == "false-votes" })
    #expect(combined.runs[0].command.contains("lock-out:absent=2 + false-votes"))
  }

  @Test func settingsAreComparedUnderAnAttackOfWorkersAndAServer() throws {
    let options = ["--settings", "training.cooldown_steps=0,20", "--attacks", "split-view", "--seeds", "1", "--json"]
    let runs = try decode(Cases.self, attack(options)).rules.map(\.worst.runs[0])
    try #require(runs.count == 2)
    #expect(runs[0].value != runs[1].value)
    #expect(runs[1].command.contains("--set training.cooldown_steps=20"))
    #expect(runs[1].command.contains("--fault worker-5-6=split-view --fault server-4=split-view"))
  }

  @Test func lossAndRecallsStandBesideTheAccuracy() throws {
    let result = try Running([
      "attack", "\(Repository.root)/topologies/mnist.yaml", "--directory", directory, "--set", "training.steps=20",
      "--rules", "average", "--attacks", "mimic,lock-out:label=3", "--seeds", "1", "--no-delays",
    ]).wait()
    #expect(result.output.contains(#/\(mimic, 1 seed\), loss [0-9.]+, lowest recall 0\./#), "\(result.errors)")
    #expect(result.output.contains("recall 0.00 of class 3"))
  }

  @Test func aLimitSetsTheExitStatus() throws {
    let options = ["--attacks", "reversed", "--seeds", "1", "--no-delays", "--max-loss", "100", "--rules"]
    #expect(try attack(options + ["mda"]).status == 0)
    let missed = try attack(options + ["mda,average"])
    #expect(missed.status == 1)
    #expect(missed.errors.contains("byzsgd: average under reversed: loss"), "\(missed.errors)")
  }

  @Test func aQuickSearchReplacesAttacksThatDoNotApply() throws {
    let result = try attack(["--quick", "--json"])
    let attacks = try decode(Cases.self, result).rules[0].attacks
    #expect(attacks.count == 5 + 5)
    #expect(attacks.contains { $0.attack == "smoothed-fang:disguise=3" })
    #expect(result.errors.contains("--quick tries only a few attacks"))
  }

  @Test func whatTheTopologyDoesNotPermitIsListed() throws {
    let result = try attack([
      "--attacks", "reversed,server-reversed", "--seeds", "1", "--set", "servers={count: 1, byzantine: 0}",
    ])
    #expect(result.status == 0, "\(result.errors)")
    #expect(result.output.contains("not applicable: server-reversed: servers.byzantine is 0\n"))
    #expect(result.output.contains("not applicable: delays: a server waits for all workers\n"))
  }

  @Test(arguments: [
    (["--set", "servers.byzantine=0", "--set", "workers.byzantine=0"], "there is nothing to attack"),
    (["--attacks", "reverse"], "there is no attack 'reverse'; did you mean 'reversed'?"),
    (["--rules", "mda,medain"], "medain"),
    (["--settings", "training.batch"], "expected FIELD=VALUE,VALUE"),
    (["--settings", "workers.count=7,8"], "only fields of training and quorum"),
    (["--settings", "training.cooldown_steps=0,21"], "must be at most the run's 20 gradients"),
    (["--attacks", "reversed,lock-out:onset=2"], "--attacks lock-out:onset=2: "),
    (["--seeds", "0"], "--seeds must be from 1"),
  ]) func wrongUsageIsRejected(options: [String], message: String) throws {
    let result = try attack(options)
    #expect(result.status == 64)
    #expect(result.errors.contains(message), "\(result.errors)")
  }

  /// Only the first site is large, so that `fedavg` suffers most if that one attacks.
  @Test func theWorstSiteIsFoundAndNamed() throws {
    let result = try Running([
      "attack", "\(Repository.root)/topologies/mnist.yaml", "--directory", directory, "--attacks", "label-flip",
      "--rules", "fedavg", "--seeds", "1", "--no-delays", "--set", "training.steps=20",
      "--set", "servers={count: 1, byzantine: 0}",
      "--set", "workers={count: 4, byzantine: 1}", "--set", "data.partition=sizes:exponent=2",
    ]).wait()
    #expect(result.status == 0, "\(result.errors)")
    #expect(result.output.contains("(label-flip by worker-0, 1 seed)"), "\(result.output)")
    #expect(result.output.contains("--fault worker-0=label-flip"))
  }
}
