import ByzProtocol
import Foundation
import Testing

@testable import ByzLaunch
@testable import ByzTransport

@Suite struct SocketDirectoryTests {
  private static let isRoot = geteuid() == 0
  private static let parents: [String] = ["/dev/shm", "/tmp"].filter { access($0, W_OK) == 0 }

  /// The directory of a launcher, with a lock and sockets.
  private final class Directory: Sendable {
    let path: String
    let sockets: [String]
    private let lock: Int32

    var isComplete: Bool { ([path] + sockets).allSatisfy(exists) }

    init(in parent: String = parents[0], named prefix: String = "byzsgd-sockets-1-", sockets count: Int = 1) throws {
      let path = "\(parent)/\(prefix)\(UUID().uuidString.prefix(6))"
      try #require(mkdir(path, 0o700) == 0)
      self.path = path
      lock = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
      sockets = (0..<count).map { "\(path)/server-\($0)" }
      // Now it does not look like an orphan.
      try #require(flock(lock, LOCK_EX) == 0)
      for socket in sockets { try #require(mknod(socket, S_IFSOCK | 0o600, 0) == 0) }
    }

    /// The kernel does this when the launcher ends.
    func unlock() { flock(lock, LOCK_UN) }

    deinit {
      close(lock)
      for path in [path, "\(path)-aside"] { try? FileManager.default.removeItem(atPath: path) }
    }
  }

  @Test func itsSocketsArePrivate() throws {
    let directory = try SocketDirectory()
    defer { directory.remove() }
    #expect(directory.path.hasPrefix("/tmp/byzsgd-sockets-\(getpid())-"))
    #expect(PrivateSocket(Endpoint(address: "ipc://\(directory.path)/server-0")) != nil)
    // A socket's path has at most 107 bytes.
    #expect("\(directory.path)/server-999999.bus".utf8.count <= 107)
  }

  @Test func isRemovedWithItsContent() throws {
    let directory = try SocketDirectory()
    let other = try SocketDirectory()
    defer { other.remove() }
    #expect(directory.path != other.path)
    try #require(mknod("\(directory.path)/server-0", S_IFSOCK | 0o600, 0) == 0)
    directory.remove()
    #expect(!exists(directory.path) && exists(other.path))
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
    let others = ["\(directory.path)/notes", "\(directory.path)/more/notes"]
    try #require(mkdir("\(directory.path)/more", 0o700) == 0)
    for path in others { try Data([1]).write(to: URL(filePath: path)) }
    directory.unlock()
    try SocketDirectory().remove()
    #expect(others.allSatisfy(exists) && !exists(directory.sockets[0]))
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
    let bait = try Directory(sockets: 5_000)
    let victim = try Directory(named: "byzsgd-1-", sockets: 5_000)
    let isOver = DispatchSemaphore(value: 0)
    Thread.detachNewThread {
      while exists(bait.sockets[0]) && exists(bait.sockets[4_999]) {}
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
