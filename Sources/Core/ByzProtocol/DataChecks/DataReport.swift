/// What a worker has measured on its own training data, and tells all sites (`ReportRelay`).
///
/// It discloses no more than `DataComparison` needs. Each number is a *level*: level k stands for a floor times
/// 2^(k / 8), and level 0 also for all that is below the floor.
package struct DataReport: Hashable, Codable, Sendable {
  /// The root mean square of each input column or channel, with the floor 1. Empty if the inputs have none.
  package var sizes: [UInt8] = []
  /// The loss on the worker's two worst classes, divided by the loss of guessing, with the floor `minMisfit`. Nil until
  /// shortly before the run's end, and for a model that does not classify.
  package var misfit: UInt8?
  /// Those classes, if the misfit is high enough for a finding.
  package var classes: [UInt16] = []

  package static let maxSizes = 512
  package static let maxClasses = 2
  package static let minMisfit = 0.8
  /// The number of levels between a value and its double.
  package static let levelsPerDoubling = 8.0
  /// The bytes of a report in a message, without its classes and sizes.
  private static let headerLength = 7
  package static let maxLength = headerLength + 2 * maxClasses + maxSizes

  package init(sizes: [UInt8] = [], misfit: UInt8? = nil, classes: [UInt16] = []) {
    self.sizes = sizes
    self.misfit = misfit
    self.classes = classes
  }

  /// Whether an honest worker can make this report.
  package var isPossible: Bool {
    sizes.count <= Self.maxSizes && classes.count <= (misfit == nil ? 0 : Self.maxClasses)
  }

  /// The worker's index and the number of sizes (2 bytes each, little-endian), whether there is a misfit, that misfit,
  /// and the number of classes. Then the classes (2 bytes each) and the sizes.
  fileprivate func bytes(of worker: NodeID) -> [UInt8] {
    func bytes(_ number: Int) -> [UInt8] { [UInt8(number & 0xFF), UInt8(number >> 8 & 0xFF)] }
    let flags: [UInt8] = [misfit == nil ? 0 : 1, misfit ?? 0, UInt8(classes.count)]
    return bytes(worker.index) + bytes(sizes.count) + flags + classes.flatMap { bytes(Int($0)) } + sizes
  }

  /// Takes a report and its worker from the beginning of `bytes`; nil if no honest node writes these.
  fileprivate static func take(from bytes: inout ArraySlice<UInt8>) -> (worker: NodeID, report: DataReport)? {
    guard bytes.count >= headerLength else { return nil }
    func number() -> Int { Int(bytes.removeFirst()) | Int(bytes.removeFirst()) << 8 }
    let worker = NodeID.worker(number())
    let sizeCount = number()
    let hasMisfit = bytes.removeFirst()
    let misfit = bytes.removeFirst()
    let classCount = Int(bytes.removeFirst())
    guard hasMisfit == 1 || hasMisfit == 0 && misfit == 0, bytes.count >= 2 * classCount + sizeCount else { return nil }
    let classes = (0..<classCount).map { _ in UInt16(number()) }
    let report = DataReport(
      sizes: Array(bytes.prefix(sizeCount)), misfit: hasMisfit == 1 ? misfit : nil, classes: classes)
    bytes.removeFirst(sizeCount)
    return report.isPossible ? (worker, report) : nil
  }
}

/// Reports by worker.
package typealias DataReports = [NodeID: DataReport]

extension DataReports {
  /// The payload of a message: the reports in the order of their workers.
  package var bytes: [UInt8] { sorted { $0.key < $1.key }.flatMap { $1.bytes(of: $0) } }

  /// Decodes `bytes` from a peer; nil if no honest node sends them.
  package init?(_ bytes: UnsafeRawBufferPointer) {
    self = [:]
    var rest = Array(bytes)[...]
    var previous = -1
    while !rest.isEmpty {
      guard let (worker, report) = DataReport.take(from: &rest), worker.index > previous else { return nil }
      self[worker] = report
      previous = worker.index
    }
    if isEmpty { return nil }
  }

  /// Adds the workers and the misfits that are missing. Nothing is replaced, so no peer can keep a node busy.
  mutating func complete(with later: DataReports) {
    merge(later) { $0.misfit == nil ? DataReport(sizes: $0.sizes, misfit: $1.misfit, classes: $1.classes) : $0 }
  }

  /// What more than `liars` of the `witnesses` have alike. Sizes and misfits count separately, since they arrive at
  /// different times. If that holds for two different values, the worker has sent both, and neither counts.
  package init(confirmedBy witnesses: some Sequence<DataReports>, of liars: Int) {
    func confirmed<Part: Hashable>(among values: [Part]) -> Part? {
      let frequent = Swift.Dictionary(grouping: values, by: \.self).filter { $1.count > liars }
      return frequent.count == 1 ? frequent.first?.key : nil
    }
    self = Swift.Dictionary(grouping: witnesses.joined(), by: \.key).compactMapValues { copies in
      guard let sizes = confirmed(among: copies.map(\.value.sizes)) else { return nil }
      let complete = copies.map(\.value).filter { $0.misfit != nil && $0.sizes == sizes }
      return confirmed(among: complete) ?? DataReport(sizes: sizes)
    }
  }
}
