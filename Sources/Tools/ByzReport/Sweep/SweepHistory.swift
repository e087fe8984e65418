import ByzHistory
import ByzRunStore
import Foundation

/// A sweep's table and runs, read from its directory.
package struct SweepHistory: Sendable {
  /// The finished runs. Without `--keep`, they have only evaluations.
  package private(set) var runs: [RunHistory] = []
  /// Indices of `runs` by their ids. Several combinations may share a run.
  private var indices: [String: Int] = [:]
  let results: SweepResults
  /// Figures have a panel for each combination of values of these axes.
  let panelAxes: [Int]

  /// Whether `directory` is a sweep's directory.
  package static func isThere(in directory: String) -> Bool { access("\(directory)/results.csv", F_OK) == 0 }

  /// - Parameters:
  ///   - directory: a sweep's directory.
  ///   - panels: the names of the axes whose values get panels. By default, all but that of the columns.
  /// - Throws: if its files cannot be read, or it has no such axes.
  package init(in directory: String, panels: [String] = []) throws {
    let results = try SweepResults.read(in: directory)
    let varying = results.varyingAxes
    self.results = results
    panelAxes = Set(panels.isEmpty ? results.rowAxes + results.chosenAxes : try panels.map(results.axis)).sorted()
    for entry in results.runs {
      guard let id = entry.id, indices[id] == nil, id.allSatisfy(\.isHexDigit),
        var run = try? RunHistory(in: RunDirectory(path: "\(directory)/runs/\(id)", beneath: directory))
      else { continue }
      let labels = varying.map { entry.labels[$0] } + (entry.seed.map { ["seed \($0)"] } ?? [])
      run.name = labels.isEmpty ? run.topology.name : labels.joined(separator: ", ")
      indices[id] = runs.count
      runs.append(run.updated())
    }
  }

  /// Nil if the run has not finished, or cannot be read.
  func history(of run: SweepResults.Run) -> RunHistory? { run.id.flatMap { indices[$0] }.map { runs[$0] } }

  var title: String { String(results.caption.prefix { $0 != ":" }) }

  var markup: Markup {
    let content = String(results.caption.dropFirst(title.count + 1))
    return "<h1>\(title)</h1><p>The table shows the\(content).</p>\(results.heatMap)"
  }

  var figures: [Figure] { SweepQuantity.all(in: runs).compactMap { SweepFigure(of: $0, in: self)?.figure } }
}
