import Foundation

/// A number for people, with at most `digits` significant digits: `0.1872`, `152500`, `15.89 million` or `3.7e17`.
package func readable(_ value: Double, digits: Int = 4) -> String {
  let text = String(format: "%.\(digits)g", value)
  // Rounding comes first, since it can lead to the next unit.
  guard let rounded = Double(text), abs(rounded) >= 1 else { return text }
  guard abs(rounded) < 1e15 else { return text.replacing("e+", with: "e") }
  let units = [(1e12, " trillion"), (1e9, " billion"), (1e6, " million")]
  let (unit, name) = units.first { abs(rounded) >= $0.0 } ?? (1, "")
  return String(format: "%g", rounded / unit) + name
}
