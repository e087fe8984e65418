import Foundation
import TestSupport
import Testing

@testable import CommandSupport

@Suite struct HelpTests {
  /// The commands under each heading of `byzsgd --help`.
  private func commands() throws -> [String: [String]] {
    let help = try Program.run("--help")
    #expect(help.status == 0, "\(help.errors)")
    var commands: [String: [String]] = [:]
    for section in help.output.components(separatedBy: "\n\n") {
      let lines = section.split(separator: "\n").map { String($0) }
      guard let heading = lines.first, heading.hasSuffix("SUBCOMMANDS:") else { continue }
      // Continuation lines are indented further.
      for line in lines.dropFirst() where !line.hasPrefix("   ") {
        commands[heading, default: []].append(String(line.split(separator: " ")[0]))
      }
    }
    return commands
  }

  @Test func commandsAreGroupedByTask() throws {
    let groups = [
      "PREPARATION SUBCOMMANDS:": ["try", "init", "describe", "check"],
      "TRAINING SUBCOMMANDS:": ["launch", "status", "inject", "resume", "follow"],
      "CONSORTIUM SUBCOMMANDS:": ["propose", "accept"],
      "RESULT SUBCOMMANDS:": ["report", "evaluate", "export", "verify"],
      "DEPLOYMENT SUBCOMMANDS:": ["keys", "ledger", "node", "manifests", "collect"],
      "STUDY SUBCOMMANDS:": ["simulate", "faults", "attack", "sweep"],
    ]
    #expect(try commands() == groups)
  }

  @Test(arguments: [
    ("--fault", "TOPOLOGY AND FAULTS"), ("--run-directory", "OUTPUT"), ("--over", "SEVERAL HOSTS"),
  ])
  func optionsOfLaunchAreGrouped(option: String, heading: String) throws {
    let sections = try Program.run("launch", "--help").output.components(separatedBy: "\n\n")
    let section = try #require(sections.first { $0.contains("\n  \(option) ") })
    #expect(section.hasPrefix("\(heading):"))
  }

  @Test(arguments: [
    ("lanch", "launch"), ("help lanch", "launch"), ("train", "launch"), ("faults revesed", "reversed"),
    ("check FILE --set steps=10", "training.steps"), ("check FILE --set training.lr=1", "learning_rate"),
    ("check FILE --set training.rule=mda", "aggregation"), ("check FILE --set training.aggregation=Fed_Avg", "fedavg"),
  ])
  func aWrongNameGetsTheNearestOne(command: String, nearest: String) throws {
    let file = "\(Repository.root)/topologies/quadratic.yaml"
    let result = try Running(command.split(separator: " ").map { $0 == "FILE" ? file : String($0) }).wait()
    #expect(result.status == 64)
    #expect(result.errors.contains("did you mean '\(nearest)'?"))
  }

  @Test func theVersionListsWhatMustBeEqualBetweenHosts() throws {
    let output = try Program.run("--version").output
    #expect(output.hasPrefix(try Repository.text(of: "Sources/Python/byzsgd/VERSION")))
    for format in ["wire format", "topology format", "host protocol", "checkpoint format"] {
      #expect(output.contains(try Regex("\(format) [0-9]+")))
    }
  }

  @Test func theHashLibraryCanBeChosen() throws {
    func version(with name: String) throws -> Program.Result {
      try Running(["BYZSGD_HASH_LIBRARY=\(name)", Program.path, "--version"], program: "/usr/bin/env").wait()
    }
    #expect(try version(with: "openssl").output.contains("hash library openssl"))
    let mistyped = try version(with: "ssl")
    #expect(mistyped.status == 64)
    #expect(mistyped.errors.contains("BYZSGD_HASH_LIBRARY is 'ssl'"))
  }

  @Test(arguments: ["BYZSGD_REPRODUCIBLE", "BYZSGD_INSTRUCTIONS"]) func anUnknownValueIsRefused(name: String) throws {
    let result = try Running(["\(name)=yes", Program.path, "--version"], program: "/usr/bin/env").wait()
    #expect(result.errors.contains("\(name) is 'yes'"))
  }
}
