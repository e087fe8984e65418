import ByzNumerics
import ByzRunStore
import ByzTopology

extension RunHistory {
  /// The `Topology.varianceToNorm` of the release that has made the run; nil if that is unknown.
  package var varianceToNorm: Double? {
    if let stored = median(of: honestServers.compactMap(\.history.provenBound)) { return stored }
    let text = directory.read(directory.topology, atMost: Topology.maxBytes).map { String(decoding: $0, as: UTF8.self) }
    return text.flatMap { EarlierReleases.varianceToNorm(of: topology, storedAs: $0) }
  }
}
