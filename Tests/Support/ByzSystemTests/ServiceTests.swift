import ByzSystem
import Foundation
import TestSupport
import Testing

/// How systemd interprets a node's exit statuses.
@Suite struct ServiceTests {
  /// Otherwise every shutdown of the host would count as a failure.
  @Test func aNodeThatIsStoppedHasNotFailed() throws {
    let unit = try Repository.text(of: "scripts/packaging/byzsgd@.service")
    #expect(unit.contains("\nSuccessExitStatus=\(ExitStatus.interrupted) \(ExitStatus.stopped)\n"))
  }

  @Test func theUnitMakesNoUselessRestart() throws {
    let unit = try Repository.text(of: "scripts/packaging/byzsgd@.service")
    let statuses = RestartEffect.useless.failureStatuses.map(\.description).joined(separator: " ")
    #expect(unit.contains("\nRestartPreventExitStatus=\(statuses)\n"))
  }

  @Test func theReferenceHasTheSameTable() throws {
    let page = try Repository.text(of: "Documentation/output.md")
    for (effect, word) in [(RestartEffect.useless, "no"), (.unknown, "perhaps"), (.helpful, "yes")] {
      for status in effect.failureStatuses { #expect(page.contains("\n| \(status) | \(word) |")) }
    }
  }
}
