import ByzSystem
import Testing

@testable import ByzNode

@Suite struct HealthTests {
  private let health = Health(checkpointBytes: 0)

  private func text(_ response: WebServer.Response) -> String {
    "\(response.status.prefix(3)) \(String(decoding: response.body, as: UTF8.self))"
  }

  @Test func aBlockedNodeHangsUntilItRunsAgain() {
    health.note(step: 3)
    health.note(step: 4)
    for _ in 0...10 { health.check(cpuSeconds: 1) }
    #expect(text(health.readiness) == "503 blocked for 10 s\n")
    #expect(text(health.liveness) == "200 alive\n")
    for _ in 11...60 { health.check(cpuSeconds: 1) }
    #expect(text(health.liveness) == "503 blocked for 60 s\n")
    health.check(cpuSeconds: 2)
    #expect(text(health.liveness) == "200 alive\n")
  }

  @Test func aNodeThatWaitsForItsPeersIsAlive() {
    health.noteStall(at: 4)
    for _ in 0...3_600 {
      health.note(step: 4)
      health.check(cpuSeconds: 1)
    }
    #expect(text(health.liveness) == "200 alive\n")
  }

  @Test func aLongAggregationIsNoHang() {
    for second in 0...3_600 { health.check(cpuSeconds: Double(second)) }
    #expect(text(health.liveness) == "200 alive\n")
  }

  @Test func largeCheckpointsMayTakeLong() {
    let large = Health(checkpointBytes: 1e9)
    for _ in 0...600 { large.check(cpuSeconds: 1) }
    #expect(text(large.liveness) == "200 alive\n")
  }

  @Test func aStallLastsUntilTheNextStep() {
    func page() -> String { text(health.readiness) }
    health.note(step: 3)
    #expect(page() == "503 starting\n")
    health.note(step: 4)
    #expect(page() == "200 running at step 4\n")
    health.noteStall(at: 4)
    health.note(step: 4)
    #expect(page() == "503 stalled at step 4\n")
    health.note(step: 5)
    #expect(page() == "200 running at step 5\n")
  }
}
