import Foundation

package struct NodeClock {
  /// Seconds since 1970; in a simulated run, since its start.
  package let time: () -> Double
  /// Seconds since the node's start.
  package let elapsed: () -> Double

  /// Starts at the time of day, and continues with a monotonic clock.
  package static var real: NodeClock { starting(at: Date().timeIntervalSince1970) }

  package static func starting(at time: Double) -> NodeClock {
    let started = DispatchTime.now()
    func elapsed() -> Double { Double(DispatchTime.now().uptimeNanoseconds - started.uptimeNanoseconds) / 1e9 }
    return NodeClock(time: { time + elapsed() }, elapsed: elapsed)
  }

  package static func virtual(_ seconds: @escaping () -> Double) -> NodeClock {
    NodeClock(time: seconds, elapsed: seconds)
  }
}
