import ByzModels
import ByzProtocol
import ByzSystem
import ByzTopology
import Foundation

extension NodeSummary {
  /// The fields that may describe or quote a site's data. They have a file of their own, which partners do not get.
  struct PrivatePart: Codable {
    /// Identifies the process, since the file of an earlier one may be left.
    let startedAt: Double
    let error: String?
    let warnings: [String]?
    let trainingExamples: Int?
    let ledgerEpsilon: Double?
    let labels: LabelStatus?

    var isEmpty: Bool {
      error == nil && warnings == nil && trainingExamples == nil && ledgerEpsilon == nil && labels == nil
    }
  }
}

extension RunDirectory {
  /// Writes both files of a node's summary.
  package func write(_ summary: NodeSummary, of node: NodeID) throws {
    // A node that has completed the run has a reason if it failed while it served its peers.
    let part = NodeSummary.PrivatePart(
      startedAt: summary.startedAt, error: [.failed, .completed].contains(summary.outcome) ? summary.reason : nil,
      warnings: summary.warnings, trainingExamples: summary.trainingExamples, ledgerEpsilon: summary.ledgerEpsilon,
      labels: summary.labels)
    var shareable = summary
    if part.error != nil { shareable.reason = "it failed; the error is in its log, on its own host" }
    shareable.warnings = nil
    shareable.trainingExamples = nil
    shareable.ledgerEpsilon = nil
    shareable.labels = nil
    if !part.isEmpty { try JSON.write(part, to: path(of: .privateSummary, node)) }
    try JSON.write(shareable, to: self.summary(of: node))
  }

  /// The summary of `node`, with its private part if that is here; nil if it is missing or invalid.
  package func readSummary(of node: NodeID, in topology: Topology) -> NodeSummary? {
    func contents(_ file: NodeFile) -> Data { read(path(of: file, node), atMost: file.limit(in: topology)) ?? Data() }
    guard var summary = try? NodeSummary(contents(.summary), of: node, in: topology) else { return nil }
    // A partner may have written it there.
    summary.ledgerEpsilon = nil
    guard let part = try? JSON.value(NodeSummary.PrivatePart.self, in: contents(.privateSummary)),
      part.startedAt == summary.startedAt
    else { return summary }
    summary.reason = part.error ?? summary.reason
    summary.warnings = part.warnings
    summary.trainingExamples = part.trainingExamples
    summary.ledgerEpsilon = part.ledgerEpsilon
    summary.labels = part.labels
    return summary.objection(of: node, in: topology) == nil ? summary : nil
  }
}
