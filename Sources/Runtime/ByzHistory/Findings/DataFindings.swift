import ByzModels
import ByzProtocol
import ByzText
import ByzTopology
import Foundation

extension Topology {
  /// The workers whose data differ from those of the others.
  package func dataFindings(in reports: DataReports) -> [Finding] {
    let columns = Array(model.names.columns.joined())
    return DataComparison(reports, tolerating: quorums.workers.byzantine).rows.compactMap { row in
      // Such inputs cause a misfit, too.
      if let worst = row.oversized.first {
        let names = row.oversized.map { columns.count == row.sizes.count ? "'\(columns[$0].shown())'" : "\($0)" }
        let factor = DataComparison.factor(ofLevels: row.sizes[worst])
        return .oversizedInputs(node: row.worker, columns: row.sizes.count > 1 ? names : [], factor: factor)
      }
      guard row.isMisfit, let misfit = row.misfit else { return nil }
      let names = row.classes.map { classNames.indices.contains($0) ? "'\(classNames[$0].shown())'" : "\($0)" }
      return .misfitLabels(node: row.worker, classes: names, factor: DataComparison.factor(ofLevels: misfit))
    }
  }
}

extension DataComparison {
  /// The ratio of two values that are so many levels apart.
  package static func factor(ofLevels levels: Int) -> Double { exp2(Double(levels) / DataReport.levelsPerDoubling) }
}
