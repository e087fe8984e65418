import ArgumentParser
import ByzCommands
import ByzOperations
import ByzSwarm
import ByzSystem
import Foundation

extension Swarm.Kind: ExpressibleByArgument {}

struct SwarmCommand: Command {
  static let configuration = CommandConfiguration(
    commandName: "swarm", abstract: "Test the protocol on random scenarios in the simulator.",
    discussion: """
      If a scenario violates an invariant of the protocol, it is reduced, and printed with the command that replays it.

      Exit status: 0 if all invariants held, 1 if not, 64 for wrong usage, 130 after an interrupt.
      """)

  @Argument(help: "The number of scenarios.")
  var scenarios: Int

  @Option(help: "The protocol of the scenarios. Of mixed ones, seven in ten are agreed. Hostile ones are agreed, too.")
  var kind = Swarm.Kind.mixed

  @Option(help: "The seed of the first scenario. Default: the current time.")
  var seed: Int?

  @Option(help: "The steps of each scenario. Default: a drawn number, up to 100.")
  var steps: Int?

  @Option(help: "The servers of each agreed or hostile scenario, from 4 to 14. Default: a drawn number.")
  var servers: Int?

  @Flag(help: "Run all scenarios, and print those that fail without reducing them.")
  var keepGoing = false

  @OptionGroup var output: BenchOutput

  func perform() throws -> Int32 {
    let seed = seed ?? Int(Date().timeIntervalSince1970)
    try require(scenarios > 0, "the number of scenarios must be at least 1")
    try require((0...1_000_000_000_000).contains(seed), "--seed must be from 0 to 1000000000000")
    if let steps {
      try require(steps > 0, "--steps must be at least 1")
      try requireSimulable(steps, of: "--steps")
    }
    if let servers {
      try require(kind == .agreed || kind == .hostile, "--servers needs --kind agreed or --kind hostile")
      try require((4...14).contains(servers), "--servers must be from 4 to 14")
    }
    return try SwarmTest.run(
      kind, count: scenarios, seed: UInt64(seed), steps: steps, servers: servers, keepsGoing: keepGoing,
      display: Display(isQuiet: output.quiet),
      printingJSON: output.json)
  }
}
