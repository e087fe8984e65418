import ByzCrypto
import ByzProtocol
import ByzSchema
import ByzSystem
import ByzTopology
import Foundation
import TestSupport
import Testing

@testable import ByzSites
@testable import ByzLaunch

/// Keys for the nodes of a topology file.
@Suite struct KeyAssignmentTests {
  private let directory = TemporaryDirectory()
  private let path: String
  private let keys: KeyDirectory

  init() throws {
    path = try directory.write(Self.text, to: "topology.yaml")
    keys = KeyDirectory.beside(topology: path)
  }

  private static let text = """
    model: {analytic: quadratic}  # a comment
    servers:
      nodes:
        - {id: server-0, address: "tcp://192.0.2.1:7000"}
        - {id: server-1, address: "tcp://192.0.2.1:7001"}
    workers:
      nodes:
        - id: worker-0

    """

  private func mode(_ path: String) throws -> Int {
    try #require(try FileManager.default.attributesOfItem(atPath: path)[.posixPermissions] as? Int)
  }

  private func content() throws -> String { try String(contentsOfFile: path, encoding: .utf8) }

  @Test func directoriesBesideTheFile() {
    #expect(
      KeyDirectory.beside(topology: "t.yaml").path == "keys" && KeyDirectory.beside(topology: "/t.yaml").path == "/keys"
    )
    #expect(KeyDirectory.beside(topology: "../a/t.yaml").path == "../a/keys")
  }

  @Test func everyNodeGetsAKeyOnce() throws {
    #expect(chmod(path, 0o640) == 0)
    let assignment = try KeyAssignment(file: path, directory: keys)
    #expect(assignment.decisions == [.server(0): .generated, .server(1): .generated, .worker(0): .generated])
    #expect(try content() == Self.text && !FileManager.default.fileExists(atPath: keys.path))
    try assignment.write()
    let topology = try TopologyFile(path: path).read()
    #expect(topology == assignment.topology && topology.security == .curve)
    for (id, key) in topology.publicKeys { #expect(try keys.secretKey(of: "\(id)").publicKey == key) }
    #expect(try mode(path) == 0o640 && mode(keys.file(of: "server-0")) == 0o600)
    #expect(try content().contains("# a comment"))
    #expect(try FileManager.default.contentsOfDirectory(atPath: directory.path).sorted() == ["keys", "topology.yaml"])

    let written = try content()
    let again = try KeyAssignment(file: path, directory: keys)
    try again.write()
    #expect(Set(again.decisions.values) == [.complete] && again.decisions.count == 3)
    #expect(try content() == written)
  }

  @Test func existingSecretsAreUsedAndOtherOwnersNodesSkipped() throws {
    let mine = try keys.makeSecretKey(of: "worker-0")
    let theirs = SecretKey()
    try Self.text.replacingOccurrences(of: "id: server-1", with: "id: server-1, public_key: \"\(theirs.publicKey)\"")
      .write(toFile: path, atomically: true, encoding: .utf8)
    let assignment = try KeyAssignment(file: path, directory: keys)
    #expect(assignment.decisions == [.server(0): .generated, .server(1): .elsewhere, .worker(0): .published])
    try assignment.write()
    let topology = try TopologyFile(path: path).read()
    #expect(topology.publicKeys[.worker(0)] == mine.publicKey && topology.publicKeys[.server(1)] == theirs.publicKey)
    #expect(!keys.holdsSecretKey(of: "server-1"))
  }

  @Test func aSecretOfAnotherKeyIsAnError() throws {
    let mine = try keys.makeSecretKey(of: "server-1").publicKey
    let listed = SecretKey().publicKey
    let text = Self.text.replacingOccurrences(of: "id: server-1", with: "id: server-1, public_key: \"\(listed)\"")
    try text.write(toFile: path, atomically: true, encoding: .utf8)
    let failure = #expect(throws: Failure.self) { try KeyAssignment(file: path, directory: keys) }
    for part in [
      keys.file(of: "server-1"), path, "its public key is \(mine), but the topology lists \(listed) for server-1",
    ] {
      #expect(failure?.description.contains(part) == true, "\(failure?.description ?? "")")
    }
    #expect(try content() == text)
  }

  @Test func errorsPreventAllWriting() throws {
    // The same secret for two nodes.
    let key = try keys.makeSecretKey(of: "server-0")
    try keys.write(key, of: "worker-0")
    let shared = #expect(throws: TopologyError.self) { try KeyAssignment(file: path, directory: keys) }
    #expect(shared?.description.contains("this is already the key of server-0") == true)
    // A secret key that others may read.
    #expect(chmod(keys.file(of: "server-0"), 0o644) == 0)
    #expect(throws: KeyFailure.self) { try KeyAssignment(file: path, directory: keys) }
    #expect(try content() == Self.text && !keys.holdsSecretKey(of: "server-1"))
  }

  @Test func aFileChangedMeanwhileIsNotOverwritten() throws {
    let assignment = try KeyAssignment(file: path, directory: keys)
    let edited = Self.text + "# edited\n"
    try edited.write(toFile: path, atomically: true, encoding: .utf8)
    #expect(throws: Failure.self) { try assignment.write() }
    #expect(try content() == edited)
    // The secret keys exist now, and are used the next time.
    #expect(Set(try KeyAssignment(file: path, directory: keys).decisions.values) == [.published])
  }

  @Test func aFileWithAByteOrderMarkGetsKeys() throws {
    try ("\u{FEFF}" + Self.text).write(toFile: path, atomically: true, encoding: .utf8)
    try KeyAssignment(file: path, directory: keys).write()
    #expect(try TopologyFile(path: path).read().publicKeys.count == 3)
    #expect(FileManager.default.contents(atPath: path)?.starts(with: [0xEF, 0xBB, 0xBF]) == true)
  }

  /// With sudo, the file must not become the property of root.
  @Test(.enabled(if: getuid() == 0)) func ownerAndGroupStay() throws {
    #expect(chown(path, 1234, 5678) == 0)
    try KeyAssignment(file: path, directory: keys).write()
    var status = stat()
    #expect(stat(path, &status) == 0 && status.st_uid == 1234 && status.st_gid == 5678)
  }

  @Test func aLinkStaysALink() throws {
    let link = directory["link.yaml"]
    try FileManager.default.createSymbolicLink(atPath: link, withDestinationPath: "topology.yaml")
    try KeyAssignment(file: link, directory: keys).write()
    #expect(try FileManager.default.destinationOfSymbolicLink(atPath: link) == "topology.yaml")
    #expect(try TopologyFile(path: path).read().publicKeys.count == 3)
  }
}
