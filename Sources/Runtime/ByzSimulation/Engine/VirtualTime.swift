/// A time since the start of a simulated run. It is an integer, so that sums do not depend on their order.
public struct VirtualTime: Hashable, Comparable, Sendable {
  public let microseconds: Int

  public init(microseconds: Int) { self.microseconds = microseconds }

  public init(milliseconds: Double) { microseconds = Int((milliseconds * 1000).rounded()) }

  public static let start = VirtualTime(microseconds: 0)

  public var seconds: Double { Double(microseconds) / 1_000_000 }

  var sinceStart: Duration { .microseconds(microseconds) }

  public static func < (left: VirtualTime, right: VirtualTime) -> Bool { left.microseconds < right.microseconds }

  public static func + (left: VirtualTime, right: VirtualTime) -> VirtualTime {
    VirtualTime(microseconds: left.microseconds + right.microseconds)
  }
}
