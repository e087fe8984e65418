import ByzText
import Foundation

func fixed(_ number: Double, digits: Int = 2) -> String { String(format: "%.\(digits)f", number) }

func milliseconds(_ seconds: Double) -> String {
  String(format: seconds < 1e-5 ? "%.5f" : "%.3f", 1e3 * seconds)
}

/// Aligns columns: the first one left, the others right.
func table(_ rows: [[String]]) -> String {
  TextTable(rows) { $0 == 0 ? .left : .right }.lines.joined(separator: "\n")
}
