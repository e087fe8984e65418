import ByzRunStore
import Foundation
import Testing

@testable import ByzReport
@testable import ByzSystem

@Suite struct LivePageTests {
  /// A browser must notice that another run now has the address.
  @Test func responsesIdentifyThePage() throws {
    func text(_ path: String, of page: LivePage) -> String {
      let response = page.response(to: WebServer.Request(path: path, query: "0", isWanted: { true }))
      return String(decoding: response.body, as: UTF8.self)
    }
    var names: Set<Substring> = []
    for _ in 0..<2 {
      let run = try TemporaryRunDirectory.withAttackers()
      // The page of a completed run closes without waiting.
      _ = try run.directory.summarize(run.topology)
      let page = try LivePage(run.history())
      defer { page.finish() }
      let match = try #require(text("/", of: page).firstMatch(of: #/data-page="([0-9a-z]+)"/#))
      #expect(text("/parts", of: page).contains("\"page\":\"\(match.1)\""))
      names.insert(match.1)
    }
    #expect(names.count == 2)
  }
}
