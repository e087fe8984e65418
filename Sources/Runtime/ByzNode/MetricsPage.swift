import ByzHistory
import ByzRunStore
import ByzSystem
import Foundation
import Synchronization

/// Serves a node's metrics to Prometheus, and its health to a supervisor.
struct MetricsPage {
  let health: Health
  let mailbox: Mailbox
  let steps: Int

  private static let timeout = DispatchTimeInterval.seconds(5)

  func open(at address: WebAddress) throws -> WebServer {
    health.startWatching()
    return try WebServer(at: address) { request in
      switch request.path {
      case "/metrics": response
      case "/health": health.readiness
      case "/live": health.liveness
      default: .notFound
      }
    }
  }

  /// Requests the metrics from the node's main thread, and waits for its answer.
  private var response: WebServer.Response {
    let answer = Mutex<(NodeSnapshot, CPUTime)?>(nil)
    let isAnswered = DispatchSemaphore(value: 0)
    mailbox.post(
      .metricsRequested { snapshot, cpu in
        answer.withLock { $0 = (snapshot, cpu) }
        isAnswered.signal()
      })
    _ = isAnswered.wait(timeout: .now() + Self.timeout)
    guard let (snapshot, cpu) = answer.withLock({ $0 }) else { return .unavailable }
    let usage = ResourceUsage(at: snapshot.summary.step, cpu: { cpu })
    return WebServer.Response(
      PrometheusText(of: snapshot, using: usage, steps: steps).text, type: "text/plain; version=0.0.4; charset=utf-8")
  }
}
