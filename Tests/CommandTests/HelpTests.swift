import Foundation
import TestSupport
import Testing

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

  @Test func everyCommandIsInOneOfTwoGroups() throws {
    let training = [
      "launch", "resume", "follow", "node", "collect", "try", "init", "describe", "keys", "check", "ledger",
      "manifests", "schema", "report", "evaluate", "export", "verify",
    ]
    let studying = ["simulate", "sweep", "attack", "faults", "bench"]
    #expect(try commands() == ["TRAINING SUBCOMMANDS:": training, "STUDYING SUBCOMMANDS:": studying])
  }

  /// The section of unreleased changes has no number.
  @Test func theVersionIsThatOfTheChangelog() throws {
    let version = try #require(try Repository.text(of: "CHANGELOG.md").firstMatch(of: #/\n## \[(\d[^\]]*)\] - /#)).1
    #expect(try Program.run("--version").output == "\(version)\n")
  }

  @Test(arguments: [("fetch", "collect --kubernetes"), ("page", "report --page")])
  func aRetiredCommandNamesItsSuccessor(name: String, successor: String) throws {
    let result = try Program.run(name)
    #expect(result.status == 64)
    #expect(result.errors == "byzsgd: there is no command '\(name)'; it is now 'byzsgd \(successor)'\n")
  }
}
