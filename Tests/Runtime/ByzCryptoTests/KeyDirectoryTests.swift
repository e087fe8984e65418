import ByzCrypto
import Foundation
import TestSupport
import Testing

@Suite struct KeyDirectoryTests {
  private let parent = TemporaryDirectory()
  private var directory: KeyDirectory { KeyDirectory(path: parent["keys"]) }

  private func mode(_ path: String) throws -> Int {
    try #require(FileManager.default.attributesOfItem(atPath: path)[.posixPermissions] as? Int)
  }

  private func failure(_ body: () throws -> Void) -> String {
    do {
      try body()
      return "nothing"
    } catch {
      return "\(error)"
    }
  }

  /// It has its own process, since the umask applies to the files of all threads.
  @Test func onlyTheOwnerCanReadAKey() async {
    await #expect(processExitsWith: .success) {
      umask(0)
      try KeyDirectoryTests().checkModesOfNewKey()
    }
  }

  private func checkModesOfNewKey() throws {
    let made = try directory.makeSecretKey(of: "server-0")
    #expect(try directory.secretKey(of: "server-0").publicKey == made.publicKey)
    #expect(try mode(directory.path) == 0o700 && mode(directory.file(of: "server-0")) == 0o600)
  }

  @Test func aKeyFromWindowsIsRead() throws {
    let made = try directory.makeSecretKey(of: "server-0")
    let file = directory.file(of: "server-0")
    let text = try String(contentsOfFile: file, encoding: .utf8)
    try text.replacing("\n", with: "\r\n").write(toFile: file, atomically: false, encoding: .utf8)
    #expect(try directory.secretKey(of: "server-0").publicKey == made.publicKey)
  }

  @Test func aKeyIsNeverOverwritten() throws {
    let made = try directory.makeSecretKey(of: "worker-1")
    let file = directory.file(of: "worker-1")
    #expect(
      failure { _ = try directory.makeSecretKey(of: "worker-1") }
        == "\(file) exists and is not overwritten: move it away to make a new key for worker-1")
    #expect(try directory.secretKey(of: "worker-1").publicKey == made.publicKey)
  }

  @Test func aKeyIsNewOnlyInRunsThatItsRecordsLack() throws {
    _ = try directory.makeSecretKey(of: "server-0")
    try directory.noteUse(of: "server-0", in: "ab12")
    #expect(!directory.isNew("server-0", in: "ab12"))
    #expect(directory.isNew("server-0", in: "cd34"))
    truncate("\(directory.signingRecords(of: "server-0"))/runs", 0)
    #expect(!directory.isNew("server-0", in: "cd34"))
    try FileManager.default.removeItem(atPath: directory.signingRecords(of: "server-0"))
    #expect(!directory.isNew("server-0", in: "cd34"))
  }

  @Test func theKeyOfAnEarlierReleaseGetsTheMarkOfItsRecords() throws {
    let key = SecretKey()
    chmod(try parent.write("\(key.text)\n", to: "keys/server-0.secret"), 0o600)
    try directory.markForSite("server-0")
    #expect(!directory.hasMarkOfRecords("server-0"))
    directory.markRecords(of: "server-0")
    #expect(directory.hasMarkOfRecords("server-0"))
    #expect(directory.isMarkedForSite("server-0"))
    #expect(try directory.secretKey(of: "server-0").publicKey == key.publicKey)
  }

  @Test func badFiles() throws {
    let file = directory.file(of: "worker-0")
    #expect(
      failure { _ = try directory.secretKey(of: "worker-0") }
        == "cannot read the secret key \(file): No such file or directory; name its directory with --keys, or make "
        + "it with byzsgd keys or accept")
    _ = try directory.makeSecretKey(of: "worker-0")
    chmod(file, 0o640)
    #expect(
      failure { _ = try directory.secretKey(of: "worker-0") }
        == "other users can read the secret key \(file): run chmod 600, or better, make a new key")
    chmod(file, 0o600)
    for text in ["", "hello\n", String(repeating: "0", count: 41), String(repeating: "0", count: 5000)] {
      try text.write(toFile: file, atomically: false, encoding: .utf8)
      #expect(
        failure { _ = try directory.secretKey(of: "worker-0") }
          == "\(file) contains no secret key: expected one line that begins with ed25519-secret-")
    }
    try FileManager.default.createDirectory(atPath: directory.file(of: "worker-2"), withIntermediateDirectories: true)
    #expect(
      failure { _ = try directory.secretKey(of: "worker-2") }
        == "the secret key \(directory.file(of: "worker-2")) is not a file")
  }

  @Test func aDirectoryThatCannotBeMade() {
    let nowhere = KeyDirectory(path: parent["none/keys"])
    #expect(
      failure { _ = try nowhere.makeSecretKey(of: "server-0") }
        == "cannot create \(nowhere.path): No such file or directory")
  }
}
