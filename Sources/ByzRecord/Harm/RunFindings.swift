import ByzProtocol
import ByzTopology

/// What a report has to say about a run, which may be unfinished.
package struct RunFindings {
  /// Without those about workers in `outliers`.
  package let warnings: [String]
  package let outliers: Outliers?
  package let recovery: Recovery?

  package init(of run: RunHistory) {
    // One site's summary lacks the other workers, and so the median weight.
    let summaries: [RunSummary.Node] = run.site == nil ? run.summary?.workers ?? [] : []
    let lost = Set((run.summary?.lost ?? []).compactMap { NodeID($0) })
    let outliers = Outliers(of: run, summaries: summaries, lost: lost)
    let openings = (outliers?.workers ?? []).map(\.opening)
    // The summary may be from a partner who has removed the warnings about the topology.
    let own = run.topology.warnings
    let others = (run.summary?.warnings ?? []).filter { warning in
      !own.contains(warning) && !openings.contains { warning.hasPrefix($0) }
    }
    warnings = own + others
    self.outliers = outliers
    recovery = Recovery(of: run)
  }
}
