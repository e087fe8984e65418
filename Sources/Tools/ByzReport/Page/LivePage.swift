import ByzHistory
import ByzRunStore
import ByzSystem
import ByzText
import Foundation
import Synchronization

/// A web page that follows a run, for browsers on this host. Reads and draws only while a browser is connected.
///
/// All users of the host can reach its port, so each path begins with a secret.
package final class LivePage: Sendable {
  private struct State {
    var run: RunHistory
    var fragments: [ReportPage.Fragment] = []
    var version = 0
    var updated: ContinuousClock.Instant?
    /// The last version of `fragments` that a browser got; nil without browsers.
    var shown: Int?
  }

  let root = "/\((0..<16).map { _ in UInt8.random(in: .min ... .max) }.hexadecimal)/"
  private let state: Mutex<State>
  private let server = Mutex<WebServer?>(nil)
  package var address: String { "http://localhost:\(server.withLock { $0?.port ?? 0 })\(root)" }

  /// Tried first, so that a tunnel to the page can be set up in advance.
  private static let usualPort: UInt16 = 8710
  private static let refresh = Duration.seconds(1)
  /// How long a request waits for a change.
  private static let timeout = Duration.seconds(20)

  /// - Parameters:
  ///   - run: the run, which is read again at each update.
  ///   - port: nil for port 8710, or another one if it is in use.
  /// - Throws: if the port cannot be opened.
  package init(_ run: RunHistory, port: UInt16? = nil) throws {
    state = Mutex(State(run: run))
    func open(_ port: UInt16) throws -> WebServer {
      try WebServer(at: WebAddress(port: port)) { self.response(to: $0) }
    }
    let opened = try port.map(open) ?? (try? open(Self.usualPort)) ?? open(0)
    server.withLock { $0 = opened }
  }

  func response(to request: WebServer.Request) -> WebServer.Response {
    // The time of the comparison must not tell how much of the secret is right.
    let difference = zip(request.path.utf8, root.utf8).reduce(0) { $0 | ($1.0 ^ $1.1) }
    guard difference == 0, request.path.utf8.count >= root.utf8.count else { return .notFound }
    switch request.path.dropFirst(root.count - 1) {
    case "/":
      let page = state.withLock { state in
        Self.update(&state)
        let report = ReportPage([state.run])
        return document(
          titled: state.run.topology.name,
          """
          <p id="state" role="status" class="screen">Connecting ...</p>\
          <div id="parts">\(state.fragments.map(\.element))</div>\(report.configuration)
          """,
          script: #"<script src="page.js"></script>"#)
      }
      return WebServer.Response(page, type: "text/html; charset=utf-8")
    case "/page.js":
      return WebServer.Response(Self.script, type: "text/javascript; charset=utf-8")
    case "/parts":
      return fragments(after: Int(request.query) ?? 0, while: request.isWanted)
    default:
      return .notFound
    }
  }

  /// The parts of the page, once they are newer than version `known` or the request times out.
  private func fragments(after known: Int, while isWanted: () -> Bool) -> WebServer.Response {
    let end = ContinuousClock.now + Self.timeout
    while isWanted() {
      let news = state.withLock { state -> News? in
        Self.update(&state)
        guard state.version != known || ContinuousClock.now > end else { return nil }
        state.shown = state.version
        return News(
          version: state.version, isOver: state.run.summary != nil,
          parts: state.fragments.map { [$0.id, $0.content.text] })
      }
      if let news, let data = try? JSONEncoder().encode(news) {
        return WebServer.Response(String(decoding: data, as: UTF8.self), type: "application/json")
      }
      Thread.sleep(forTimeInterval: 0.1)
    }
    return .unavailable
  }

  private struct News: Encodable {
    let version: Int
    let isOver: Bool
    /// Pairs of id and HTML.
    let parts: [[String]]
  }

  private static func update(_ state: inout State) {
    if let updated = state.updated, updated.duration(to: .now) < refresh { return }
    state.run.update()
    let fragments = ReportPage([state.run], quotesPrograms: true).fragments
    state.updated = .now
    if fragments != state.fragments {
      state.fragments = fragments
      state.version += 1
    }
  }

  /// Waits until browsers have shown the end of the run, three seconds at most, and closes the page.
  package func finish() {
    let end = ContinuousClock.now + .seconds(3)
    while ContinuousClock.now < end, !isSeen { Thread.sleep(forTimeInterval: 0.05) }
    server.withLock { $0?.stop(finishingAnswers: true) }
  }

  private var isSeen: Bool {
    state.withLock { $0.shown == nil || $0.run.summary != nil && $0.shown == $0.version }
  }

  private static let script = """
    "use strict";
    const state = document.getElementById("state"), parts = document.getElementById("parts"), shown = {};
    function show([id, text], index) {
      if (shown[id] === text) return;
      shown[id] = text;
      let part = document.getElementById(id);
      if (!part) {
        part = document.createElement("section");
        part.id = id;
        parts.insertBefore(part, parts.children[index] ?? null);
      }
      const wasOpen = part.querySelector("details")?.open;
      part.innerHTML = text;
      if (wasOpen) part.querySelector("details").open = true;
    }
    async function follow() {
      let version = 0, failures = 0;
      for (;;) {
        try {
          const answer = await fetch("parts?" + version);
          if (!answer.ok) throw new Error(answer.statusText);
          const news = await answer.json();
          news.parts.forEach(show);
          for (const part of [...parts.children]) {
            if (news.parts.some(([id]) => id === part.id)) continue;
            part.remove();
            delete shown[part.id];
          }
          version = news.version;
          failures = 0;
          state.textContent = news.isOver ? "The run has ended." : "The run continues, and this page follows it.";
          if (news.isOver) return;
        } catch (error) {
          failures += 1;
          state.textContent = "No connection to byzsgd. It serves this page only while it runs.";
          await new Promise(resolve => setTimeout(resolve, Math.min(1000 * failures, 10000)));
        }
      }
    }
    follow();

    """
}
