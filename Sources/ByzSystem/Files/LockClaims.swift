import ByzPOSIX
import ByzText
import Foundation
import Synchronization

/// A lock that needs no locks of the file system.
///
/// A process creates a claim: an empty file with a new name beside the lock's path, which it keeps open. Then it lists
/// the directory. If no other claim is live, it has the lock, and marks its claim by a size of 1. Of two processes, the
/// one that lists later sees the claim of the other, so both cannot succeed.
///
/// | the claim's process is | the claim is live while |
/// | --- | --- |
/// | visible in /proc | that process has the file open. This is exact, also if process IDs are reused |
/// | on another host, in another container, of another user or of an earlier boot | it was renewed within `lease` |
package struct LockClaims {
  private struct Claim {
    let name: String
    /// 0 if the process is not visible.
    let process: pid_t
    let isHeld: Bool
    let isLive: Bool
    let renewedAt: Int
  }

  /// In seconds. A holder renews its claim every second.
  package static let lease = 15

  private let directory: String
  private let prefix: String

  package init(path: String) {
    let name = path.pathNames.last ?? ""
    directory = path.dropLast(name.count) + "."
    prefix = "\(name).claim_"
  }

  /// Whether `code`, the error of a call that locks, means that the lock is taken, and not that locks are missing.
  package static func isConflict(_ code: Errno?) -> Bool { code == .wouldBlock || code == .permissionDenied }

  /// The process that holds the lock; nil if none does, and 0 if it is not visible.
  package var holder: pid_t? { claims.first { $0.isHeld && $0.isLive }?.process }

  /// Whether a process has held the lock, and has ended without removing its claim.
  package var isAbandoned: Bool {
    let claims = claims
    return claims.contains(where: \.isHeld) && !claims.contains(where: \.isLive)
  }

  /// Takes the lock until this process ends. Returns false if another process holds it.
  package func take() throws(WriteFailure) -> Bool {
    for _ in 0..<100 {
      if let holder = confirmedHolder() { return holder == getpid() }
      let name = "\(prefix)\(Self.processSpace)_\(getpid())_\(UInt64.random(in: .min ... .max))"
      let descriptor = try OwnedDescriptor.updating(
        "\(directory)/\(name)", options: .exclusiveCreate, permissions: 0o644)
      let others = claims.filter { $0.name != name }
      if !others.contains(where: \.isLive) {
        do { try descriptor.borrowed.resize(to: 1) } catch { throw WriteFailure(path: "\(directory)/\(name)", error) }
        // Only the holder removes claims, since one that is being created does not look live yet.
        for claim in others { unlink("\(directory)/\(claim.name)") }
        Self.keep(descriptor, at: "\(directory)/\(name)")
        return true
      }
      unlink("\(directory)/\(name)")
      usleep(.random(in: 0..<20_000))
    }
    return false
  }

  /// Removes all claims, so that their directory can be removed.
  package func remove() {
    for claim in claims { unlink("\(directory)/\(claim.name)") }
  }

  /// As `holder`, but waits until the claim of a process that is not visible is renewed or expires.
  func confirmedHolder() -> pid_t? {
    var renewedAt: Int?
    while let claim = claims.first(where: { $0.isHeld && $0.isLive }) {
      if claim.process > 0 || claim.renewedAt != renewedAt ?? claim.renewedAt { return claim.process }
      renewedAt = claim.renewedAt
      usleep(100_000)
    }
    return nil
  }

  private var claims: [Claim] {
    Self.names(in: directory)?.filter { $0.hasPrefix(prefix) }.compactMap(claim) ?? []
  }

  private func claim(named name: String) -> Claim? {
    let parts = name.dropFirst(prefix.count).split(separator: "_")
    var file = stat()
    guard parts.count == 3, let process = pid_t(parts[1]), process > 0 else { return nil }
    // Opening a file makes NFS fetch its attributes.
    _ = try? OwnedDescriptor("\(directory)/\(name)", options: [.noFollow, .nonBlocking])
    guard lstat("\(directory)/\(name)", &file) == 0, file.st_mode & S_IFMT == S_IFREG else { return nil }
    let isOpen = parts[0] == Self.processSpace ? Self.isOpen(file, in: process) : nil
    let now = time(nil)
    return Claim(
      name: name, process: isOpen == nil ? 0 : process, isHeld: file.st_size > 0,
      isLive: isOpen ?? (now - Self.lease...now + Self.lease).contains(file.st_mtim.tv_sec),
      renewedAt: file.st_mtim.tv_sec)
  }

  /// Nil if `process` does not show its files.
  private static func isOpen(_ file: stat, in process: pid_t) -> Bool? {
    guard let descriptors = names(in: "/proc/\(process)/fd") else {
      // A process that has ended but is not reaped shows its files only to root.
      let status = try? String(contentsOfFile: "/proc/\(process)/status", encoding: .utf8)
      return status?.contains("\nState:\tZ") == true || (kill(process, 0) != 0 && Errno.last == .noSuchProcess)
        ? false : nil
    }
    return descriptors.contains { descriptor in
      var other = stat()
      return stat("/proc/\(process)/fd/\(descriptor)", &other) == 0
        && (other.st_dev, other.st_ino) == (file.st_dev, file.st_ino)
    }
  }

  private static func names(in path: String) -> [String]? {
    (try? OwnedDescriptor(path, options: .directory)).map(UntrustedDirectory.names)
  }

  /// The same in all processes that see each other under the same IDs: the boot ID and the PID namespace.
  private static let processSpace: String = {
    var namespace = stat()
    guard let boot = try? String(contentsOfFile: "/proc/sys/kernel/random/boot_id", encoding: .utf8),
      (try? FileManager.default.destinationOfSymbolicLink(atPath: "/proc/self")) == "\(getpid())",
      stat("/proc/self/ns/pid", &namespace) == 0
    else { return UUID().uuidString }
    return "\(boot.prefix(36))-\(namespace.st_ino)"
  }()

  private static let kept = Mutex<[(descriptor: OwnedDescriptor, path: String)]>([])

  /// Renews a claim while this process runs, and removes it at a normal exit, so that other hosts need not wait.
  private static func keep(_ descriptor: OwnedDescriptor, at path: String) {
    let isFirst = kept.withLock {
      $0.append((descriptor, path))
      return $0.count == 1
    }
    guard isFirst else { return }
    atexit { for claim in LockClaims.kept.withLock({ $0 }) { unlink(claim.path) } }
    Thread.detachNewThread {
      while true {
        sleep(1)
        for claim in kept.withLock({ $0 }) { futimens(claim.descriptor.rawValue, nil) }
      }
    }
  }
}
