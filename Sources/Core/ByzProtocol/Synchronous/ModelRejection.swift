/// Why a worker of a synchronous run rejected a server's model.
package enum ModelRejection: Hashable, Sendable {
  /// The Lipschitz filter's coefficient k was `value`, above `bound`.
  case lipschitz(value: Double, bound: Double)
  /// The model's distance to the expected one was `value`, not below `bound`.
  case outliers(value: Double, bound: Double)
  /// The model did not arrive in time, or the server has already sent one of a newer step.
  case absent

  /// The reason without values, as metrics count it.
  package var name: String {
    switch self {
    case .lipschitz: "lipschitz"
    case .outliers: "outliers"
    case .absent: "absent"
    }
  }

  /// What a filter measured, and its bound.
  package var measurement: (value: Double, bound: Double)? {
    switch self {
    case .lipschitz(let value, let bound), .outliers(let value, let bound): (value, bound)
    case .absent: nil
    }
  }

  /// A filter's `value` divided by its `bound`; nil without a filter, or if the bound is zero.
  package var excess: Double? { measurement.flatMap { $0.bound > 0 ? $0.value / $0.bound : nil } }
}
