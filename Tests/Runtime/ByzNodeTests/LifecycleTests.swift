import ByzRunStore
import Testing

@testable import ByzNode

@Suite struct LifecycleTests {
  @Test func onlyTheFirstFailureReplacesACompletion() {
    var lifecycle = Lifecycle.running
    lifecycle.finish(.completed)
    lifecycle.finish(.interrupted)
    #expect(lifecycle.hasCompleted)
    lifecycle.fail("first")
    lifecycle.fail("second")
    #expect(lifecycle.conclusion?.reason == "first")
  }

  @Test func aDepartureOutlastsASignalButNotAGeneration() {
    var lifecycle = Lifecycle.running
    lifecycle.depart(.stopped, "too many have left")
    var renewed = lifecycle
    renewed.enterGeneration()
    #expect(!renewed.isStopped)
    lifecycle.finish(.interrupted)
    #expect(lifecycle.conclusion?.outcome == .stopped)
    lifecycle.depart(.left, "its script has ended, too")
    #expect(lifecycle.conclusion?.outcome == .left)
  }

  /// The machine's last action is the same as after a completed run.
  @Test func aNodeWithoutACertificateExitsWithStatus8() {
    var lifecycle = Lifecycle.running
    lifecycle.depart(.uncertified, "too few servers have signed")
    lifecycle.finish(.completed)
    #expect(lifecycle.conclusion?.outcome == .uncertified)
    #expect(lifecycle.exitStatus == 8)
  }
}
