import Foundation

struct Axis {
  enum Scale {
    case linear
    /// Zero has its own position before the smallest decade.
    case logarithmic(hasZero: Bool)
  }

  let title: String
  private let scale: Scale
  /// The numbers at its ends, or their decimal logarithms.
  private let (first, last): (Double, Double)
  /// The ticks of a tight logarithmic axis; empty for any other.
  private var tightTicks: [Double] = []
  /// The largest number on an axis. Untrusted hosts may report larger ones.
  private static let largest = 1e300
  /// The part of a logarithmic axis between zero and the smallest number.
  private static let roomOfZero = 0.12

  /// - Parameters:
  ///   - values: finite numbers that the axis must show.
  ///   - bounds: limits beyond which rounding does not extend the axis.
  ///   - isTight: whether a short logarithmic axis also ends and has ticks at 2 and 5 times a power of ten.
  init(
    _ title: String, _ scale: Scale = .linear, for values: [Double], within bounds: ClosedRange<Double>? = nil,
    isTight: Bool = false
  ) {
    self.title = title
    self.scale = scale
    switch scale {
    case .linear:
      var low = max(values.min() ?? 0, -Self.largest)
      var high = min(values.max() ?? 1, Self.largest)
      // Large numbers that are almost equal leave no room for ticks between them.
      let size = max(abs(low), abs(high))
      let step = Self.step(over: high > low ? max(high - low, size * 1e-6) : max(size, 1))
      low = (low / step).rounded(.down) * step
      high = (high / step).rounded(.up) * step
      if let bounds {
        low = max(low, bounds.lowerBound)
        high = min(high, bounds.upperBound)
      }
      // If all values are at the upper bound, the axis extends below it.
      (first, last) = high > low ? (low, high) : low == bounds?.upperBound ? (low - step, low) : (low, low + step)
    case .logarithmic:
      let logarithms = values.filter { $0 > 0 }.map { log10($0) }
      let low = (logarithms.min() ?? -1).rounded(.down)
      let high = (logarithms.max() ?? 0).rounded(.up)
      let ticks = isTight && high - low <= 3 ? Self.roundNumbers(around: values.filter { $0 > 0 }, from: low) : []
      first = ticks.first.map { log10($0) } ?? low
      last = ticks.last.map { log10($0) } ?? max(high, low + 1)
      tightTicks = ticks
    }
  }

  /// The shortest part of the sequence 1, 2, 5, 10, ... times 10^`exponent` that encloses `values`.
  private static func roundNumbers(around values: [Double], from exponent: Double) -> [Double] {
    let numbers: [Double] = [1, 2, 5, 10, 20, 50, 100, 200, 500, 1000, 2000].map { $0 * pow(10, exponent) }
    guard let low = values.min(), let high = values.max(), abs(exponent) < 100,
      let first = numbers.lastIndex(where: { $0 <= low }),
      let last = numbers.dropFirst(first + 1).firstIndex(where: { $0 >= high })
    else { return [] }
    return Array(numbers[first...last])
  }

  /// The position of `value`: 0 at the start of the axis, 1 at its end.
  func position(of value: Double) -> Double {
    switch scale {
    case .linear: (value - first) / (last - first)
    case .logarithmic(let hasZero):
      if value > 0 { start(hasZero) + (1 - start(hasZero)) * (log10(value) - first) / (last - first) } else { 0 }
    }
  }

  private func start(_ hasZero: Bool) -> Double { hasZero ? Self.roomOfZero : 0 }

  var ticks: [(value: Double, text: String)] {
    switch scale {
    case .linear:
      let step = Self.step(over: last - first)
      let digits = max(0, Int(-log10(step).rounded(.down)))
      return stride(from: (first / step).rounded(.up), through: last / step + 1e-9, by: 1).map {
        let value = $0 * step
        return (value, Self.text(of: value, digits: digits))
      }
    case .logarithmic(let hasZero):
      let every = max(1, Int(last - first) / 5)
      let decades = stride(from: Int(first), through: Int(last), by: every).map {
        (pow(10, Double($0)), Self.decade($0))
      }
      let positive = tightTicks.isEmpty ? decades : tightTicks.map { ($0, String(format: "%g", $0)) }
      return (hasZero ? [(0, "0")] : []) + positive
    }
  }

  private static func decade(_ exponent: Int) -> String {
    abs(exponent) <= 3 ? String(format: "%g", pow(10, Double(exponent))) : "1e\(exponent)"
  }

  /// For example `0.25`, `20k`, `1.5M` and `1e-08`.
  private static func text(of value: Double, digits: Int) -> String {
    switch abs(value) {
    case 1e9...: String(format: "%g", value)
    case 1_000_000...: String(format: "%gM", value / 1_000_000)
    case 10_000...: String(format: "%gk", value / 1_000)
    case _ where digits > 6: String(format: "%g", value)
    default: String(format: "%.\(digits)f", value)
    }
  }

  /// The distance between about five ticks in `range`: 1, 2 or 5 times a power of ten.
  private static func step(over range: Double) -> Double {
    // Smaller powers of ten are zero.
    guard range > 1e-290, range.isFinite else { return 1 }
    let power = pow(10, log10(range / 5).rounded(.down))
    return power * ([1, 2, 5].first { $0 * power * 6 >= range } ?? 10)
  }
}
