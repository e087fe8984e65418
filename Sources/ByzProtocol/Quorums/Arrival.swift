/// When a worker's momentum arrived at a server, in the step that the server has just aggregated.
public struct Arrival: Hashable, Sendable {
  /// Ordered by time.
  public enum Timing: UInt64, CaseIterable, Sendable {
    /// The momentum was part of the quorum.
    case early
    /// It arrived in the grace period.
    case grace
    /// The server aggregated without it.
    case late
  }

  public let timing: Timing
  /// The time from the start of a step until the quorum was complete: the median of the last few steps.
  public let quorumMicroseconds: Int

  /// Times above 25 days count as 25 days.
  public init(_ timing: Timing, quorumMicroseconds: Int) {
    self.timing = timing
    self.quorumMicroseconds = min(quorumMicroseconds, MomentumCounts.maxMicroseconds)
  }

  /// The encoding: four times the time, plus the timing.
  public var bits: UInt64 { UInt64(quorumMicroseconds) << 2 | timing.rawValue }

  /// Decodes `bits`; nil if no honest server sends them.
  public init?(bits: UInt64) {
    guard let timing = Timing(rawValue: bits & 3), bits >> 2 <= MomentumCounts.maxMicroseconds else { return nil }
    self.init(timing, quorumMicroseconds: Int(bits >> 2))
  }
}
