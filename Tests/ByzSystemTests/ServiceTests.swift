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
    #expect(unit.contains("\nRestartPreventExitStatus=\(ExitStatus.usage)\n"))
  }
}
