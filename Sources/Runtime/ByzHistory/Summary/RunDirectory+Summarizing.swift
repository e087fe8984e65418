import ByzRunStore
import ByzProtocol
import ByzSystem
import ByzText
import ByzTopology
import Foundation

extension RunDirectory {
  /// Adds the files that `accept --launch` would have written, for nodes that were started otherwise and have ended.
  /// A directory that also has other sites' nodes stays as it is.
  package func adopt(asOfSite site: String, in topology: Topology) throws {
    let own = try topology.nodes(ofSite: site)
    guard topology.quorums.nodeIDs.allSatisfy({ own.contains($0) || names(of: $0).isEmpty }) else { return }
    if self.site != site { try mark(asOfSite: site) }
    if (try? readTopology())?.digest != topology.digest { try write(topology) }
    let summary = readSummary()
    if summary?.topologyDigest != topology.digestText || summary?.outcome != .completed { _ = try summarize(topology) }
  }

  /// Adds the step that `bestModel` takes if all files are intact, or a warning if the metric is missing.
  func addBestStep(to summary: inout RunSummary, in topology: Topology) {
    let (best, isRanked) = bestStep(in: topology)
    summary.best = best
    let metric = topology.training.bestBy
    guard !isRanked, metric != .loss, summary.loss != nil else { return }
    let known = ["loss"] + (summary.accuracy == nil ? [] : ["accuracy"]) + (summary.metrics ?? [:]).keys.sorted()
    guard !known.contains(metric.name) else { return }
    summary.warnings.append(
      "training.best_by: the servers have not measured '\(metric.name.sanitized)', so they have kept no best model; "
        + "they measure \(known.map(\.sanitized).joined(separator: ", "))")
  }
}
