import ByzSystem
import Foundation
import Testing

@Suite struct StandardOutputTests {
  @Test func printingDoesNotMixWithResults() async throws {
    let ended = try await #require(
      processExitsWith: .success, observing: [\.standardOutputContent, \.standardErrorContent]
    ) {
      StandardOutput.divertPrinting()
      print("a remark")
      try StandardOutput.write(Data("a result".utf8))
    }
    #expect(String(decoding: ended.standardOutputContent, as: UTF8.self) == "a result")
    #expect(String(decoding: ended.standardErrorContent, as: UTF8.self).contains("a remark"))
  }
}
