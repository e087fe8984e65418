import ByzSchema
import Foundation

extension Tree {
  /// The format of a stored topology; nil for a user's own.
  var storedFormat: Int? { entries?.first { $0.key == "format" }?.value.text.flatMap { Int($0) } }

  /// Spells the faults of a stored topology as this release does. Those from the command line are new input, and stay.
  ///
  /// - Throws: if a later release wrote it. Its fields would otherwise be reported as unknown.
  mutating func upgradeStoredFaults() throws(TopologyError) {
    guard let format = storedFormat, var sections = entries else { return }
    guard format <= Topology.formatVersion else { throw origin.error(EarlierReleases.problem(withLater: "\(format)")) }
    guard let index = sections.firstIndex(where: { $0.key == "faults" && !$0.isOverride }),
      var faults = sections[index].value.entries
    else { return }
    for node in faults.indices where !faults[node].isOverride { faults[node].value = faults[node].value.respelled }
    sections[index].value.content = .mapping(faults)
    content = .mapping(sections)
  }

  private var respelled: Tree {
    switch content {
    case .scalar(let text, let isPlain):
      let parts = text.components(separatedBy: " + ").map(EarlierReleases.currentSpelling)
      return Tree(content: .scalar(parts.joined(separator: " + "), isPlain: isPlain), origin: origin)
    case .sequence(let items): return Tree(content: .sequence(items.map(\.respelled)), origin: origin)
    case .mapping: return self
    }
  }
}
