import ByzProtocol
import ByzTopology

/// What a report has to say about a run, which may be unfinished.
package struct RunFindings {
  /// Without those about workers in `outliers`.
  package let warnings: [String]
  package let outliers: Outliers?
  package let recovery: Recovery?
  package let diagnosis: Diagnosis

  package init(of run: RunHistory) {
    let summaries = run.summary?.workers ?? []
    let lost = Set((run.summary?.lost ?? []).compactMap { NodeID($0) })
    let useless = run.summary?.uselessModelWarning
    diagnosis = run.diagnosis()
    let outliers = Outliers(
      of: run, summaries: summaries, lost: lost, incidents: diagnosis.incidents, isModelUseless: useless != nil)
    let openings = (outliers?.workers ?? []).map(\.opening) + [outliers?.advice].compactMap(\.self)
    // The summary may be from a partner who has removed the warnings about the topology.
    let first = [useless].compactMap(\.self) + run.topology.warnings
    let others = (run.summary?.warnings ?? []).filter { warning in
      !first.contains(warning) && !openings.contains { warning.hasPrefix($0) }
    }
    warnings = first + others
    self.outliers = outliers
    recovery = Recovery(of: run)
  }
}
