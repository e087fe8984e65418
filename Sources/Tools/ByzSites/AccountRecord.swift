import ByzRunStore
import ByzSystem
import ByzText
import ByzTopology
import Foundation

/// What this account has done in a directory. The record is outside of that directory, under a hash of its path, so an
/// archive from another user cannot bring one along.
protocol AccountRecord: Codable {
  /// The subdirectory of `stateDirectory` with all records of this type.
  static var kind: String { get }
}

extension AccountRecord {
  /// The record of the directory at `path`; nil if there is none.
  ///
  /// - Throws: if there is one that cannot be read.
  static func saved(for path: String) throws(Failure) -> Self? { try JSON.value(Self.self, savedAt: file(for: path)) }

  func save(for path: String) throws(Failure) {
    let file = Self.file(for: path)
    do {
      if let reason = makeDirectories(parentDirectory(of: file)) { throw WriteFailure(path: file, reason: reason) }
      try JSON.write(self, to: file)
    } catch {
      throw Failure(description: "\(error); set XDG_STATE_HOME to a directory in which byzsgd can keep its records")
    }
  }

  static func remove(for path: String) { unlink(file(for: path)) }

  static func file(for path: String) -> String {
    let resolved = URL(filePath: RunDirectory.absolute(path)).resolvingSymlinksInPath().path
    return "\(stateDirectory)/\(kind)/\(sha256(of: resolved).hexadecimal).json"
  }
}

/// The record of a key directory of `byzsgd accept`.
struct OwnKeys: AccountRecord {
  static let kind = "keys"
  /// Those whose secret keys were made or adopted there.
  var publicKeys: Set<String> = []
  /// The value of the terms that were accepted last.
  var terms: String?
  var grants: Grants?
  var choices = HostChoices()
  /// The fingerprints of all accepted proposals, in order.
  var accepted: [String] = []
  /// The ids of the accepted runs, in order. A proposal that lacks keys does not count.
  var runs: [String] = []
  var confirmedMembers: [String] = []
}

extension OwnKeys {
  /// A record from before a field was added gets that field's default.
  init(from decoder: any Decoder) throws {
    let fields = try decoder.container(keyedBy: CodingKeys.self)
    publicKeys = try fields.decode(Set<String>.self, forKey: .publicKeys)
    terms = try fields.decodeIfPresent(String.self, forKey: .terms)
    grants = try fields.decodeIfPresent(Grants.self, forKey: .grants)
    choices = try fields.decodeIfPresent(HostChoices.self, forKey: .choices) ?? HostChoices()
    accepted = try fields.decodeIfPresent([String].self, forKey: .accepted) ?? []
    runs = try fields.decodeIfPresent([String].self, forKey: .runs) ?? []
    confirmedMembers = try fields.decodeIfPresent([String].self, forKey: .confirmedMembers) ?? []
  }
}

/// The record of a run directory whose nodes were started on this host.
struct OwnRun: AccountRecord {
  static let kind = "runs"
  /// The absolute path of the key directory.
  let keys: String
  /// For one site's run, the value of the terms with which it may continue.
  let terms: String?
}
