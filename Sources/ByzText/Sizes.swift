/// A number of bytes with a decimal unit, such as `1.25 GB`.
package func byteSize(_ bytes: Double) -> String {
  let units = [(1e12, "TB"), (1e9, "GB"), (1e6, "MB"), (1e3, "kB")]
  let (unit, name) = units.first { bytes >= $0.0 } ?? (1, "B")
  return "\(short(bytes / unit)) \(name)"
}

/// Rounds to three digits, but never before the point; small values to two.
package func short(_ value: Double, _ rule: FloatingPointRoundingRule = .toNearestOrAwayFromZero) -> String {
  let digits = value >= 100 ? 1.0 : value >= 10 ? 10 : value >= 0.1 ? 100 : 10_000
  let rounded = (value * digits).rounded(rule) / digits
  return rounded == rounded.rounded() ? "\(Int(rounded))" : "\(rounded)"
}
