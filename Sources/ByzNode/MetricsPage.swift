import ByzRecord
import ByzWeb
import Foundation
import Synchronization

/// Whether a node makes steps. Other threads can read it while the node is busy.
final class Health: Sendable {
  enum State: Equatable {
    case starting
    case running(step: Int)
    case stalled(step: Int)
  }

  /// With the step that was last recorded.
  private let state = Mutex<(now: State, step: Int?)>((.starting, nil))

  func noteStall(at step: Int) { state.withLock { $0.now = .stalled(step: step) } }

  /// Records the node's step. Only a change shows that it runs.
  func note(step: Int) { state.withLock { $0 = ($0.step ?? step == step ? $0.now : .running(step: step), step) } }

  var response: WebServer.Response {
    switch state.withLock({ $0.now }) {
    case .starting: .unavailable("starting")
    case .running(let step): WebServer.Response("running at step \(step)\n", type: "text/plain; charset=utf-8")
    case .stalled(let step): .unavailable("stalled at step \(step)")
    }
  }
}

/// Serves a node's metrics to Prometheus, and its health to a supervisor.
struct MetricsPage {
  let health: Health
  let mailbox: Mailbox
  let steps: Int

  private static let timeout = DispatchTimeInterval.seconds(5)

  func open(at address: WebAddress) throws -> WebServer {
    try WebServer(at: address) { $0.path == "/metrics" ? response : $0.path == "/health" ? health.response : .notFound }
  }

  /// Requests the metrics from the node's main thread, and waits for its answer.
  private var response: WebServer.Response {
    let answer = Mutex<(NodeSummary, ProcessorTime)?>(nil)
    let isAnswered = DispatchSemaphore(value: 0)
    mailbox.post(
      .metricsRequested { summary, processor in
        answer.withLock { $0 = (summary, processor) }
        isAnswered.signal()
      })
    _ = isAnswered.wait(timeout: .now() + Self.timeout)
    guard let (summary, processor) = answer.withLock({ $0 }) else { return .unavailable }
    let usage = ResourceUsage(at: summary.step, processor: { processor })
    return WebServer.Response(
      PrometheusText(of: summary, using: usage, steps: steps).text, type: "text/plain; version=0.0.4; charset=utf-8")
  }
}
