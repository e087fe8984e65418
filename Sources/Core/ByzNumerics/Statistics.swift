/// The median of `values`, or the mean of the middle two; nil if there are none.
package func median(of values: [Double]) -> Double? {
  let sorted = values.sorted()
  // Halves first: the sum of two untrusted numbers may be infinite.
  return sorted.isEmpty ? nil : sorted[(sorted.count - 1) / 2] / 2 + sorted[sorted.count / 2] / 2
}

/// The arithmetic mean of `values`; nil if there are none.
package func mean(of values: [Double]) -> Double? {
  values.isEmpty ? nil : values.reduce(0, +) / Double(values.count)
}

extension Collection {
  /// The median of what cannot be averaged: the middle element, or the larger of the middle two; nil if there is none.
  @inlinable package func upperMedian(by areInOrder: (Element, Element) -> Bool) -> Element? {
    isEmpty ? nil : sorted(by: areInOrder)[count / 2]
  }
}

extension Collection where Element: Comparable {
  @inlinable package var upperMedian: Element? { upperMedian(by: <) }
}
