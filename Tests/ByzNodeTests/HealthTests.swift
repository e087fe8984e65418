import ByzWeb
import Testing

@testable import ByzNode

@Suite struct HealthTests {
  @Test func aStallLastsUntilTheNextStep() {
    let health = Health()
    func page() -> String {
      "\(health.response.status.prefix(3)) \(String(decoding: health.response.body, as: UTF8.self))"
    }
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
