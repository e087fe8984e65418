import CProcess
import Foundation

/// What this process can use of its host: all of it, or what its control groups permit, as in a container.
package struct HostLimits: Sendable, Equatable {
  package var memoryBytes: Int
  /// A quota counts as whole processors, rounded up.
  package var processors: Int

  package init(memoryBytes: Int, processors: Int) { (self.memoryBytes, self.processors) = (memoryBytes, processors) }

  package static let current = HostLimits(
    memoryBytes: Int(ProcessInfo.processInfo.physicalMemory), processors: ProcessInfo.processInfo.activeProcessorCount
  ).limited(byGroups: text(of: "/proc/self/cgroup"), in: "/sys/fs/cgroup")

  /// The lowest limits of the control groups of version 1 or 2, and of their ancestors.
  ///
  /// - Parameters:
  ///   - groups: as in `/proc/self/cgroup`.
  ///   - root: where their file systems are. A container may see only its own group, as the root.
  func limited(byGroups groups: String, in root: String) -> HostLimits {
    var limits = self
    for line in groups.split(separator: "\n") {
      let fields = line.split(separator: ":", maxSplits: 2, omittingEmptySubsequences: false)
      guard fields.count == 3 else { continue }
      let names = fields[2].split(separator: "/")
      for depth in 0...names.count {
        let group = "\(root)/\(fields[1])/\(names.prefix(depth).joined(separator: "/"))"
        func numbers(in files: String...) -> [Int] {
          files.map { Self.text(of: "\(group)/\($0)") }
            .flatMap { $0.split(whereSeparator: \.isWhitespace) }.compactMap { Int($0) }.filter { $0 > 0 }
        }
        limits.memoryBytes = (numbers(in: "memory.max", "memory.limit_in_bytes") + [limits.memoryBytes]).min() ?? 0
        // Without a limit, the quota is no positive number.
        let share = numbers(in: "cpu.max", "cpu.cfs_quota_us", "cpu.cfs_period_us")
        if share.count == 2 { limits.processors = min(limits.processors, (share[0] - 1) / share[1] + 1) }
      }
    }
    return limits
  }

  private static func text(of path: String) -> String {
    String(decoding: (try? readNamedFile(path, atMost: 1 << 16)) ?? Data(), as: UTF8.self)
  }
}

/// The file system of a directory.
package struct FileSystem: Sendable {
  /// What this user can still write.
  package var freeBytes: Int
  /// Whether its files take memory that the kernel cannot reclaim, as with tmpfs.
  package var isInMemory: Bool

  package init(freeBytes: Int, isInMemory: Bool) { (self.freeBytes, self.isInMemory) = (freeBytes, isInMemory) }

  /// The file system of the absolute `path`, or of its nearest ancestor if it does not exist yet.
  package init(of path: String) {
    var (url, status) = (URL(filePath: path), statvfs())
    while statvfs(url.path, &status) != 0, url.path.count > 1 { url.deleteLastPathComponent() }
    self.init(freeBytes: Int(clamping: status.f_bavail * status.f_frsize), isInMemory: byz_is_in_memory(url.path) != 0)
  }
}
