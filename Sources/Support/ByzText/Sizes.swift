/// A number of bytes with a decimal unit, such as `1.25 GB`.
package func byteSize(_ bytes: Double) -> String {
  let units = [(1e12, "TB"), (1e9, "GB"), (1e6, "MB"), (1e3, "kB")]
  let (unit, name) = units.first { bytes >= $0.0 } ?? (1, "B")
  return "\(short(bytes / unit)) \(name)"
}

/// Formats a number with about three significant digits: no decimals from 100 on, up to one from 10, two from 0.1, and
/// four below that.
///
/// - Precondition: the magnitude of `value` fits into an `Int`.
package func short(_ value: Double, _ rule: FloatingPointRoundingRule = .toNearestOrAwayFromZero) -> String {
  let digits = value >= 100 ? 1.0 : value >= 10 ? 10 : value >= 0.1 ? 100 : 10_000
  let rounded = (value * digits).rounded(rule) / digits
  return rounded == rounded.rounded() ? "\(Int(rounded))" : "\(rounded)"
}

/// Reads a number of bytes as Kubernetes writes it, such as `0`, `500M` or `4Gi`; nil for anything else.
package func bytes(inQuantity text: String) -> Double? {
  let units = ["": 1, "M": 1e6, "G": 1e9, "T": 1e12, "Mi": 0x1p20, "Gi": 0x1p30, "Ti": 0x1p40]
  let digits = text.prefix { "0"..."9" ~= $0 }
  guard let number = UInt32(digits), let unit = units[String(text.dropFirst(digits.count))],
    // Without a unit, it is probably not meant as bytes.
    unit > 1 || number == 0
  else { return nil }
  return Double(number) * unit
}
