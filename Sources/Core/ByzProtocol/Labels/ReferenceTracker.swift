import ByzNumerics

/// A worker's part in the exchange of `ClassShares`: it reports its own, and follows the median of the servers'
/// references.
struct ReferenceTracker: Sendable {
  private let configuration: ProtocolConfiguration
  private var reported: (shares: ClassShares, step: Int)?
  private var references: [NodeID: ClassShares] = [:]
  private var hasChanged = false

  init(_ configuration: ProtocolConfiguration) { self.configuration = configuration }

  /// Sends the worker's `shares` if they are new, or an interval has passed.
  mutating func report(_ shares: ClassShares, at step: Int) -> [Action] {
    guard shares.values.count <= configuration.maxClasses else { return [] }
    if let reported, reported.shares == shares, step < reported.step + configuration.sharesInterval { return [] }
    if reported?.shares.values.count != shares.values.count { hasChanged = true }
    reported = (shares, step)
    return [.send(.classShares(shares), to: configuration.quorums.serverIDs)]
  }

  mutating func take(_ reference: ClassShares, from server: NodeID) {
    if references.updateValue(reference, forKey: server) != reference { hasChanged = true }
  }

  /// The reference for the next gradient, if it may have changed. With those of 2 f_ps + 1 servers, the median of each
  /// class lies between honest ones.
  mutating func update() -> [Action] {
    guard hasChanged, let labels = reported?.shares.values.indices else { return [] }
    hasChanged = false
    let f = configuration.quorums.servers.byzantine
    let fitting = references.values.filter { $0.values.indices == labels }
    guard fitting.count > 2 * f else { return [] }
    let median = ClassShares(
      proportionalTo: labels.map { label in Double(fitting.map { $0.values[label] }.upperMedian ?? 0) },
      isScarce: labels.map { label in fitting.count { $0.isScarce[label] } > f })
    return median.map { [.adjustLabels(to: $0)] } ?? []
  }
}
