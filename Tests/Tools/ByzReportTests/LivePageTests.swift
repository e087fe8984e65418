import ByzRunStore
import Foundation
import Testing

@testable import ByzReport
@testable import ByzSystem

@Suite struct LivePageTests {
  /// All users of the host can reach the port.
  @Test func onlyTheSecretAddressAnswers() throws {
    let run = try TemporaryRunDirectory.withAttackers()
    // The page of a completed run closes without waiting.
    _ = try run.directory.summarize(run.topology)
    let page = try LivePage(run.history())
    let other = try LivePage(run.history())
    defer { for each in [page, other] { each.finish() } }
    func text(_ path: String) -> String {
      let response = page.response(to: WebServer.Request(path: path, query: "0", isWanted: { true }))
      return String(decoding: response.body, as: UTF8.self)
    }
    #expect(page.address.hasSuffix(page.root) && page.root.count == 34)
    for name in ["", "parts"] {
      #expect(text(page.root + name).contains("worker-"))
      for root in ["/", other.root, String(page.root.dropLast(2)) + "/"] {
        #expect(text(root + name) == String(decoding: WebServer.Response.notFound.body, as: UTF8.self))
      }
    }
  }
}
