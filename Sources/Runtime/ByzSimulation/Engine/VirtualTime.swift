/// A time since the start of a simulated run. It is an integer, so that sums do not depend on their order.
package struct VirtualTime: Hashable, Comparable, Sendable {
  package let microseconds: Int

  package init(microseconds: Int) { self.microseconds = microseconds }

  package init(milliseconds: Double) { microseconds = Int((milliseconds * 1000).rounded()) }

  package static let start = VirtualTime(microseconds: 0)

  package var seconds: Double { Double(microseconds) / 1_000_000 }

  var sinceStart: Duration { .microseconds(microseconds) }

  package static func < (left: VirtualTime, right: VirtualTime) -> Bool { left.microseconds < right.microseconds }

  package static func + (left: VirtualTime, right: VirtualTime) -> VirtualTime {
    VirtualTime(microseconds: left.microseconds + right.microseconds)
  }
}
