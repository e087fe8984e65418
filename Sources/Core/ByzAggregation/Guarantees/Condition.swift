/// Why n = `count` violates n >= `factor` f + `more`, as a sentence about `name`; nil if it does not.
func conditionViolation(of name: String, inputs count: Int, tolerating f: Int, factor: Int, plus more: Int) -> String? {
  if f < 0 { return "\(name) needs f >= 0, but f = \(f)." }
  if count < more { return "\(name) needs n >= \(more), but n = \(count)." }
  // Without the product, which could overflow.
  if f <= (count - more) / factor { return nil }
  return "\(name) needs n >= \(factor)f + \(more), but n = \(count) and f = \(f)."
}

extension PreAggregation {
  /// By default, there are as many output vectors as inputs.
  public func outputs(of count: Int) -> Int { count }

  /// By default, a pre-aggregation needs n >= 2f + 1: a majority of honest inputs.
  public func violation(inputs count: Int, tolerating f: Int) -> String? {
    conditionViolation(of: specification.name, inputs: count, tolerating: f, factor: 2, plus: 1)
  }

  /// Checks n >= 1, and returns the reason if that fails.
  func emptinessViolation(inputs count: Int) -> String? {
    count >= 1 ? nil : "\(specification.name) needs n >= 1, but n = \(count)."
  }
}
