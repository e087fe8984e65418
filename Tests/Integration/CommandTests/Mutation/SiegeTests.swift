import Foundation
import TestSupport
import Testing

/// Trains over TCP with keys, while one server and two workers, as many as declared, combine all known attacks: they
/// send as late as possible, request everything repeatedly, and open connections with random actions.
///
/// To run for minutes, and compare with silent nodes:
///
///     BYZSGD_SIEGE_STEPS=6000 scripts/test commands --filter SiegeTests
@Suite(.slow, .serialized) struct SiegeTests {
  private let steps = ProcessInfo.processInfo.environment["BYZSGD_SIEGE_STEPS"].flatMap { Int($0) } ?? 150

  @Test func theMainJobUnderSiege() throws {
    let besieged = try run(fault: "[greedy, dawdle]", isBesieged: true)
    // After few steps, runs differ by more than a point by chance. With silent nodes, 150 steps give about 0.925.
    guard steps >= 1_000 else { return #expect(besieged.accuracy > 0.895) }
    let calm = try run(fault: "silent", isBesieged: false)
    print("siege: \(calm.speed) steps/s with silent nodes, \(besieged.speed) under siege; accuracies as in")
    print("siege: \(calm.accuracy) and \(besieged.accuracy); at most \(calm.memory) and \(besieged.memory) MB")
    #expect(besieged.accuracy > calm.accuracy - 0.01)
  }

  private func run(fault: String, isBesieged: Bool) throws -> (speed: Double, accuracy: Double, memory: Int) {
    let job = """
      model: {architecture: mlp}
      data: {dataset: mnist, path: "\(Repository.root)/Datasets/mnist"}
      training: {steps: \(steps), gradient_clip: 2, weight_decay: 1.0e-4}
      protocol: paper
      # Servers may never hear that the attackers are done, and would then wait for ten minutes.
      quorum: {linger_ms: 20000}
      """
    let victims = try Victims(job, fault: fault)
    let campaign = try isBesieged ? Campaign(Campaign.Settings("siege"), against: victims, from: 0, maxOpen: 40) : nil
    campaign?.dial()
    // Until the first node has completed the run.
    var problems: [String] = []
    while problems.isEmpty, victims.ended.wait(timeout: .now() + .seconds(1)) == .timedOut {
      problems = victims.problems()
    }
    _ = campaign?.stop()
    try #require(problems.isEmpty, "\(problems.joined(separator: "\n"))")
    let summaries = try victims.finish()
    #expect(summaries.allSatisfy { $0.outcome == .completed && $0.step == steps })
    let servers = summaries.filter { $0.accuracy != nil }
    let speeds = servers.map { Double(steps) / (($0.lastStepAt ?? 0) - ($0.firstStepAt ?? 0)) }
    return (speeds.max() ?? 0, servers.compactMap(\.accuracy).min() ?? 0, victims.maxMemory)
  }
}
