import ByzProtocol
import Foundation
import Testing

@testable import ByzLaunch
@testable import ByzTransport

@Suite struct SocketDirectoryTests {
  private static let isRoot = geteuid() == 0
  private static let parents: [String] = ["/dev/shm", "/tmp"].filter { access($0, W_OK) == 0 }

  /// The directory of a launcher, with a lock, a socket and vectors.
  private final class Directory: Sendable {
    let path: String
    let vectors: [String]
    private let lock: Int32

    var socket: String { "\(path)/server-0" }
    var isComplete: Bool { ([path, socket] + vectors).allSatisfy(exists) }

    init(in parent: String = parents[0], named prefix: String = "byzsgd-sockets-1-", vectors count: Int = 1) throws {
      let path = "\(parent)/\(prefix)\(UUID().uuidString.prefix(6))"
      try #require(mkdir(path, 0o700) == 0)
      self.path = path
      lock = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
      vectors = (0..<count).map { "\(path)/vectors/worker-\($0)" }
      // Now it does not look like an orphan.
      try #require(flock(lock, LOCK_EX) == 0 && mkdir("\(path)/vectors", 0o700) == 0)
      try #require(mknod(socket, S_IFSOCK | 0o600, 0) == 0)
      for file in vectors { try #require(mknod(file, S_IFREG | 0o600, 0) == 0) }
    }

    /// The kernel does this when the launcher ends.
    func unlock() { flock(lock, LOCK_UN) }

    deinit {
      close(lock)
      for path in [path, "\(path)-aside"] { try? FileManager.default.removeItem(atPath: path) }
    }
  }

  /// systemd removes files from /dev/shm at logout, but restarted nodes need the sockets. On a disk, shared vectors
  /// would cost more than they save.
  @Test func onlyVectorsAreInMemory() throws {
    let directory = try SocketDirectory()
    #expect(directory.path.hasPrefix("/tmp/byzsgd-sockets-\(getpid())-"))
    let hasMemory = access("/dev/shm", W_OK) == 0
    let vectors = SharedDirectory(besideSocketAt: "ipc://\(directory.path)/server-0", dimension: 10_000)?.path
    #expect(vectors == (hasMemory ? "/dev/shm/\(directory.path.dropFirst("/tmp/".count))/vectors" : nil))
    defer {
      directory.remove()
      #expect(!exists(directory.path) && vectors.map(exists) != true)
    }
    for path in [directory.path] + [vectors].compactMap(\.self) {
      let attributes = try FileManager.default.attributesOfItem(atPath: path)
      #expect(attributes[.posixPermissions] as? Int == 0o700, "\(path)")
    }
    // A socket's path has at most 107 bytes.
    #expect("\(directory.path)/server-999999.bus".utf8.count <= 107)
  }

  @Test func isRemovedWithItsContent() throws {
    let directory = try SocketDirectory()
    let other = try SocketDirectory()
    defer { other.remove() }
    #expect(directory.path != other.path)
    try #require(mknod("\(directory.path)/server-0", S_IFSOCK | 0o600, 0) == 0)
    let vectors = "\(Transport.memoryDirectory(ofSocketsIn: directory.path))/vectors"
    if exists(vectors) { try Data([1]).write(to: URL(filePath: "\(vectors)/server-0")) }
    directory.remove()
    #expect(!exists(directory.path) && !exists(vectors) && exists(other.path))
  }

  // MARK: - Orphans

  @Test(arguments: parents) func orphansAreRemoved(parent: String) throws {
    let orphan = try Directory(in: parent)
    let other = try Directory(in: parent, named: "byzsgd-1-")
    for directory in [orphan, other] { directory.unlock() }
    // Another test may be removing it.
    let isRemoved = try (0..<1_000).contains { _ in
      try SocketDirectory().remove()
      return !exists(orphan.path)
    }
    #expect(isRemoved && other.isComplete)
  }

  /// The process ID in its name proves nothing, since the launcher may run in another container.
  @Test func theDirectoryOfARunningLauncherStays() throws {
    let directory = try Directory()
    try SocketDirectory().remove()
    #expect(directory.isComplete)
  }

  @Test func otherFilesStay() throws {
    let directory = try Directory()
    let others = ["\(directory.path)/notes", "\(directory.path)/vectors/more/notes"]
    try #require(mkdir("\(directory.path)/vectors/more", 0o700) == 0)
    for path in others { try Data([1]).write(to: URL(filePath: path)) }
    directory.unlock()
    try SocketDirectory().remove()
    #expect(others.allSatisfy(exists) && !exists(directory.socket) && !exists(directory.vectors[0]))
  }

  @Test func directoriesThatOthersCanChangeStay() throws {
    let directory = try Directory()
    try #require(chmod(directory.path, 0o777) == 0)
    directory.unlock()
    try SocketDirectory().remove()
    #expect(directory.isComplete)
  }

  @Test(.enabled(if: isRoot, "only root can change the owner of a directory"))
  func directoriesOfOtherUsersStay() throws {
    let directory = try Directory()
    try #require(chown(directory.path, 65_534, 65_534) == 0)
    directory.unlock()
    try SocketDirectory().remove()
    #expect(directory.isComplete)
  }

  /// An attacker replaces a directory by a link while it is removed.
  @Test func nothingIsRemovedBehindALink() throws {
    let bait = try Directory(vectors: 5_000)
    let victim = try Directory(named: "byzsgd-1-", vectors: 5_000)
    let isOver = DispatchSemaphore(value: 0)
    Thread.detachNewThread {
      while exists(bait.vectors[0]) && exists(bait.vectors[4_999]) {}
      rename(bait.path, "\(bait.path)-aside")
      symlink(victim.path, bait.path)
      isOver.signal()
    }
    bait.unlock()
    try SocketDirectory().remove()
    isOver.wait()
    #expect(victim.isComplete)
  }
}

private func exists(_ path: String) -> Bool { access(path, F_OK) == 0 }
