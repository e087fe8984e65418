/// Compares each worker's `DataReport` with the *usual* one, which has the (f + 1)-th largest of each number.
///
/// f liars can raise the usual value, and so hide a mistake. They cannot lower it below that of all but f honest
/// workers. Only integers are compared, so equal reports give equal results on any host.
package struct DataComparison: Sendable {
  /// How one worker differs from the others, in levels above the usual value.
  package struct Row: Sendable {
    package let worker: NodeID
    /// Of each column; empty if the worker's sizes are not comparable.
    package let sizes: [Int]
    package let misfit: Int?
    package let classes: [Int]

    /// The columns that are too large, the worst first.
    package var oversized: [Int] {
      sizes.indices.filter { sizes[$0] >= DataComparison.sizeLimit }.sorted { (sizes[$1], $0) < (sizes[$0], $1) }
    }

    package var isMisfit: Bool { misfit ?? 0 >= DataComparison.misfitLimit }
  }

  /// The first level above 2.5 times the usual size, and the first above 1.4 times the usual misfit.
  package static let sizeLimit = 11
  package static let misfitLimit = 4

  /// In the order of the workers.
  package let rows: [Row]

  /// - Parameter byzantine: f_w. One site may be wrong even if all are trusted.
  package init(_ reports: DataReports, tolerating byzantine: Int) {
    let outliers = max(1, byzantine)
    func usual(_ levels: [UInt8]) -> Int? { levels.count > 2 * outliers ? Int(levels.sorted(by: >)[outliers]) : nil }
    let width = reports.values.map(\.sizes.count).upperMedian ?? 0
    let comparable = reports.values.map(\.sizes).filter { $0.count == width }
    let usualSizes = (0..<width).compactMap { column in usual(comparable.map { $0[column] }) }
    // A column that is small at most sites may just be sparse.
    let floor = usualSizes.upperMedian ?? 0
    let usualMisfit = usual(reports.values.compactMap(\.misfit))
    rows = reports.sorted { $0.key < $1.key }.map { worker, report in
      Row(
        worker: worker,
        sizes: report.sizes.count == width ? zip(report.sizes, usualSizes).map { Int($0) - max($1, floor) } : [],
        misfit: usualMisfit.flatMap { usual in report.misfit.map { Int($0) - usual } },
        classes: report.classes.map(Int.init))
    }
  }
}
