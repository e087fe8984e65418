import Testing

@testable import ByzNode

@Suite struct LogThrottleTests {
  @Test func areToldEverMoreSeldom() {
    var logThrottle = LogThrottle()
    let told = (1...1_000).filter { _ in logThrottle.note("a") != nil }
    #expect(told == Array(1...10) + (2...10).map { 10 * $0 } + (2...10).map { 100 * $0 })
    #expect(logThrottle.note("b") == "b" && logThrottle.note("b") == "b (2 times so far)")
  }
}
