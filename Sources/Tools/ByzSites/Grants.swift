import ByzCrypto
import ByzSystem
import ByzText
import Foundation

/// What a site lets a proposed program reach beyond its own files and data. A topology has no say in that.
package struct Grants: Codable, Equatable {
  /// Absolute paths, for reading.
  package var paths: Set<String> = []
  /// The names of environment variables.
  package var variables: Set<String> = []
  package var network = false

  package init() {}

  /// The grants that are stored beside `keys`.
  ///
  /// - Parameter isNamed: whether the user has named the directory. A service has a copy, and no record of it.
  /// - Throws: if the file is damaged, or may have come with a proposal.
  package init(storedIn keys: KeyDirectory, isNamed: Bool) throws(Failure) {
    let file = Self.file(in: keys)
    guard access(file, F_OK) == 0 else { return }
    let record = try OwnKeys.saved(for: keys.path)
    guard let stored = try? JSON.value(Grants.self, in: readNamedFile(file, atMost: 1 << 20)),
      record == nil ? isNamed : record?.grants == stored
    else {
      throw Failure(
        description: "\(file) is not what byzsgd has written there, and may have come with the proposal; delete it, "
          + "and pass your grants to \(executableName) accept")
    }
    self = stored
  }

  package static func file(in keys: KeyDirectory) -> String { "\(keys.path)/grants.json" }

  package mutating func add(_ other: Grants) {
    paths.formUnion(other.paths)
    variables.formUnion(other.variables)
    network = network || other.network
  }

  package func store(in keys: KeyDirectory) throws {
    var record = try OwnKeys.saved(for: keys.path) ?? OwnKeys()
    record.grants = self
    try record.save(for: keys.path)
    try JSON.write(self, to: Self.file(in: keys))
  }

  /// A list for a sentence.
  package var text: String {
    (paths.sorted() + variables.sorted().map { "$\($0)" } + (network ? ["the network"] : [])).joined(separator: ", ")
  }
}
