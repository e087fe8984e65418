import ByzRunStore
import ByzProtocol
import ByzSystem
import ByzTopology
import Foundation

/// A change of a run's members, in the file `members.json`.
package struct MemberRecord: Codable, Equatable, Sendable {
  /// The step that the previous members had reached.
  package let step: Int
  /// For example `joining: worker-7`.
  package let changes: [String]
}

extension RunDirectory {
  private var members: String { "\(path)/members.json" }

  /// The changes of the members in a run of `topology`, oldest first.
  func memberRecords(in topology: Topology) -> [MemberRecord] {
    let records = read(members, atMost: 1 << 20).flatMap { try? JSON.value([MemberRecord].self, in: $0) }
    return (records ?? []).filter { 0...topology.training.steps ~= $0.step }
  }

  /// Records `change`, and moves the directories of its newcomers to `previous-members`: their files belong to other
  /// organisations.
  ///
  /// - Parameters:
  ///   - change: how the members change.
  ///   - previous: the topology before the change.
  package func apply(_ change: MemberChange, to previous: Topology) throws {
    let record = MemberRecord(step: RunHistory(of: previous, in: self).updated().step, changes: change.changes)
    // An earlier attempt to resume may have failed.
    try JSON.write(memberRecords(in: previous).filter { $0 != record } + [record], to: members)
    let archive = "\(path)/previous-members"
    try refuseLink(at: archive)
    for node in change.newcomers where !names(of: node).isEmpty {
      mkdir(archive, 0o777)
      let number = (1...).first { access("\(archive)/\(node)-\($0)", F_OK) != 0 } ?? 1
      guard rename(nodeDirectory(of: node), "\(archive)/\(node)-\(number)") == 0 else {
        throw RunDirectoryFailure(
          description: "cannot move \(nodeDirectory(of: node)) to \(archive): \(Errno.last)")
      }
    }
  }
}
