import ByzRunStore
import ByzSystem
import ByzText
import Foundation

/// The combinations of a sweep and their results, from which its tables and figures are made.
package struct SweepResults: Codable, Sendable {
  package static let fileName = "sweep.json"

  package struct Axis: Codable, Sendable {
    let name: String
    let shortName: String

    package init(name: String, shortName: String) {
      self.name = name
      self.shortName = shortName
    }
  }

  /// One seed of one combination.
  package struct Run: Codable, Sendable {
    /// The outcome of a combination that is not permitted.
    package static let invalid = "invalid"

    /// A value of each axis.
    let labels: [String]
    /// Nil if the grid has no axis of seeds.
    let seed: String?
    /// The name of its directory; nil if it has none.
    let id: String?
    /// That of its summary, `invalid` or `unfinished`.
    let outcome: String
    /// Its result, if that counts for the table.
    let value: Double?

    package init(labels: [String], seed: String?, id: String?, outcome: String, value: Double?) {
      self.labels = labels
      self.seed = seed
      self.id = id
      self.outcome = outcome
      self.value = value?.isFinite == true ? value : nil
    }
  }

  /// How results compare.
  package enum Ranking: String, Codable, Sendable {
    case accuracy, lowerIsBetter, unknown
  }

  let caption: String
  /// The name of the result in the table.
  let metric: String
  let ranking: Ranking
  /// Without the seed.
  let axes: [Axis]
  /// The index of the axis across the table; nil if only the seed varies.
  let columns: Int?
  /// The indices of the axes over which a cell takes the worst result, and then the best.
  let worstOver: Int?
  let bestOver: Int?
  let runs: [Run]

  package init(
    caption: String, metric: String, ranking: Ranking, axes: [Axis], columns: Int?, worstOver: Int? = nil,
    bestOver: Int? = nil, runs: [Run]
  ) {
    self.caption = caption
    self.metric = metric
    self.ranking = ranking
    self.axes = axes
    self.columns = columns
    self.worstOver = worstOver
    self.bestOver = bestOver
    self.runs = runs
  }

  private static let maxCells = 100_000
  /// Of all labels of one run. The files of figures repeat them in every row.
  private static let maxLabelBytes = 4_000

  /// - Parameter directory: a sweep's directory, which may be untrusted.
  static func read(in directory: String) throws -> SweepResults {
    let text = try RunDirectory.text(of: fileName, inSweep: directory)
    guard let results = try? JSONDecoder().decode(Self.self, from: Data(text.utf8)), results.isConsistent else {
      throw Failure(description: "\(directory)/\(fileName) is damaged; repeat the sweep's command to write it again")
    }
    return results
  }

  private var isConsistent: Bool {
    (columnAxes + chosenAxes).allSatisfy(axes.indices.contains)
      && runs.allSatisfy { $0.labels.count == axes.count }
      && runs.allSatisfy {
        ($0.labels + [$0.seed ?? "", $0.outcome]).joined(separator: ",").utf8.count <= Self.maxLabelBytes
      }
      && runs.grouped(by: rowAxes).count * runs.grouped(by: columnAxes).count <= Self.maxCells
  }

  var columnAxes: [Int] { columns.map { [$0] } ?? [] }

  /// The axes of which each cell shows one value.
  var chosenAxes: [Int] { [worstOver, bestOver].compactMap(\.self) }

  var rowAxes: [Int] { axes.indices.filter { $0 != columns && !chosenAxes.contains($0) } }

  /// The axes that distinguish runs.
  var varyingAxes: [Int] { axes.indices.filter { runs.grouped(by: [$0]).count > 1 } }

  /// The index of the axis with this full or short name.
  func axis(named name: String) throws -> Int {
    if let index = axes.firstIndex(where: { $0.name == name }) ?? axes.firstIndex(where: { $0.shortName == name }) {
      return index
    }
    let names = axes.map { "'\($0.shortName.shown())'" }.joined(separator: ", ")
    let hint = axes.isEmpty ? "only its seed varies" : "choose among \(names)"
    throw Failure(description: "the sweep cannot have panels for '\(name.shown())'; \(hint)")
  }
}

extension [SweepResults.Run] {
  /// The runs for each combination of values of `axes`, in the order of their first appearance.
  func grouped(by axes: [Int]) -> [(labels: [String], runs: Self)] {
    Dictionary(grouping: indices) { index in axes.map { self[index].labels[$0] } }
      .sorted { $0.value[0] < $1.value[0] }
      .map { labels, indices in (labels, indices.map { self[$0] }) }
  }
}
