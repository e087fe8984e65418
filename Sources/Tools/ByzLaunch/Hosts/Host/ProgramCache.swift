import Foundation

/// The versions of this program that launchers have copied to a host, each in a directory named by its digest.
///
/// Hosts may share a home directory without locks, so a version in use shows that by the time of its directory.
package struct ProgramCache: Sendable {
  let directory: URL

  private static let renewalSeconds = 60
  /// Long enough for clocks that differ between hosts.
  private static let unusedSeconds = 3_600.0
  /// For a copy that is not complete, and may be arriving over a slow connection.
  private static let unfinishedSeconds = 86_400.0

  /// If `executable` is a copy, marks it as used and removes unused versions, until the result is cancelled.
  package static func maintain(for executable: String) -> (any DispatchSourceTimer)? {
    let own = URL(filePath: executable).deletingLastPathComponent()
    let cache = ProgramCache(directory: HostPaths.cache.resolvingSymlinksInPath())
    guard own.deletingLastPathComponent().path == cache.directory.path else { return nil }
    let timer = DispatchSource.makeTimerSource(queue: .global())
    timer.schedule(wallDeadline: .now(), repeating: .seconds(renewalSeconds))
    timer.setEventHandler {
      utimes(own.path, nil)
      cache.removeUnused()
    }
    timer.resume()
    return timer
  }

  /// Removes the versions that no process has marked for a while, and that none on this host executes.
  func removeUnused(now: Date = Date()) {
    let manager = FileManager.default
    for name in (try? manager.contentsOfDirectory(atPath: directory.path)) ?? [] {
      let path = "\(directory.path)/\(name)"
      let digest = name.prefix(16)
      let rest = name.dropFirst(16)
      var status = stat()
      guard digest.count == 16, digest.allSatisfy(\.isHexDigit), rest.isEmpty || rest.hasPrefix("."),
        lstat(path, &status) == 0, status.st_mode & S_IFMT == S_IFDIR,
        now.timeIntervalSince1970 - Double(status.st_mtim.tv_sec)
          > (rest.isEmpty ? Self.unusedSeconds : Self.unfinishedSeconds),
        !Self.hasRunningExecutable(in: path)
      else { continue }
      // A version that is half removed must not look installed.
      let removed = "\(directory.path)/\(digest).\(UUID().uuidString)"
      if rename(path, removed) == 0 { try? manager.removeItem(atPath: removed) }
    }
  }

  private static func hasRunningExecutable(in directory: String) -> Bool {
    ((try? FileManager.default.contentsOfDirectory(atPath: "/proc")) ?? []).contains {
      (try? FileManager.default.destinationOfSymbolicLink(atPath: "/proc/\($0)/exe"))?.hasPrefix("\(directory)/")
        == true
    }
  }
}
