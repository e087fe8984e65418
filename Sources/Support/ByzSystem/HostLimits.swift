import CProcess
import Foundation

/// What this process can use of its host: all of it, or what its CPU affinity and control groups permit.
package struct HostLimits: Sendable, Equatable {
  package var memoryBytes: Int
  /// A quota counts as whole processors, rounded up.
  package var processors: Int

  package init(memoryBytes: Int, processors: Int) {
    self.memoryBytes = memoryBytes
    self.processors = processors
  }

  package static let current = HostLimits(
    memoryBytes: Int(ProcessInfo.processInfo.physicalMemory), processors: Int(byz_allowed_processors())
  ).limited(byGroups: text(of: "/proc/self/cgroup"), in: "/sys/fs/cgroup")

  /// The memory that one process can get, also under `ulimit -v`.
  package var processMemoryBytes: Int {
    var limit = rlimit()
    return getrlimit(Int32(RLIMIT_AS.rawValue), &limit) == 0
      ? min(memoryBytes, Int(clamping: limit.rlim_cur)) : memoryBytes
  }

  /// The lowest limits of the control groups of version 1 or 2, and of their ancestors.
  ///
  /// - Parameters:
  ///   - groups: as in `/proc/self/cgroup`.
  ///   - root: where their file systems are. A container may see only its own group, as the root.
  func limited(byGroups groups: String, in root: String) -> HostLimits {
    var limits = self
    for group in ControlGroup.all(listedIn: groups, in: root) {
      limits.memoryBytes = min(limits.memoryBytes, group.memoryLimit ?? .max)
      // Without a limit, the quota is no positive number.
      let share = group.numbers(in: "cpu.max", "cpu.cfs_quota_us", "cpu.cfs_period_us")
      if share.count == 2 { limits.processors = min(limits.processors, (share[0] - 1) / share[1] + 1) }
    }
    return limits
  }
}

/// Tells how much memory this process could still get, within the limits of its control groups.
package struct MemoryGauge: Sendable {
  private let hostFile: String
  private let groups: [(group: ControlGroup, limit: Int)]

  package static let current = MemoryGauge(
    hostFile: "/proc/meminfo", groups: text(of: "/proc/self/cgroup"), in: "/sys/fs/cgroup")

  /// The parameters `groups` and `root` are those of `HostLimits.limited(byGroups:in:)`.
  init(hostFile: String, groups: String, in root: String) {
    self.hostFile = hostFile
    // Version 1 has a huge number for no limit.
    self.groups = ControlGroup.all(listedIn: groups, in: root).compactMap { group in
      group.memoryLimit.flatMap { $0 < 1 << 60 ? (group, $0) : nil }
    }
  }

  /// In bytes, with what the kernel can reclaim, such as cached files; `Int.max` if that is unknown.
  package var availableBytes: Int {
    let onHost = Self.sum(of: ["MemAvailable:"], in: hostFile).map { 1024 * $0 } ?? .max
    return groups.reduce(onHost) { available, limited in
      let names: Set<Substring> = limited.group.isVersion1 ? ["total_rss", "total_shmem"] : ["anon", "shmem"]
      return min(available, limited.limit - (Self.sum(of: names, in: "\(limited.group.path)/memory.stat") ?? 0))
    }
  }

  /// The sum of the numbers in those lines of a file that begin with one of `names`; nil if there is none.
  private static func sum(of names: Set<Substring>, in path: String) -> Int? {
    let numbers = text(of: path).utf8.split(separator: UInt8(ascii: "\n")).compactMap { line -> Int? in
      let words = line.split(separator: UInt8(ascii: " "), maxSplits: 2).map(Substring.init)
      return words.count > 1 && names.contains(words[0]) ? Int(words[1]) : nil
    }
    return numbers.isEmpty ? nil : numbers.reduce(0, +)
  }
}

private struct ControlGroup {
  let path: String
  let isVersion1: Bool

  /// The groups in `text`, which is as in `/proc/self/cgroup`, and their ancestors.
  static func all(listedIn text: String, in root: String) -> [ControlGroup] {
    text.split(separator: "\n").flatMap { line -> [ControlGroup] in
      let fields = line.split(separator: ":", maxSplits: 2, omittingEmptySubsequences: false)
      guard fields.count == 3 else { return [] }
      let names = fields[2].split(separator: "/")
      return (0...names.count).map { depth in
        ControlGroup(
          path: "\(root)/\(fields[1])/\(names.prefix(depth).joined(separator: "/"))", isVersion1: !fields[1].isEmpty)
      }
    }
  }

  var memoryLimit: Int? { numbers(in: "memory.max", "memory.limit_in_bytes").min() }

  /// The positive numbers in these files of the group.
  func numbers(in files: String...) -> [Int] {
    files.flatMap { text(of: "\(path)/\($0)").split(whereSeparator: \.isWhitespace) }
      .compactMap { Int($0) }.filter { $0 > 0 }
  }
}

private func text(of path: String) -> String {
  String(decoding: (try? readNamedFile(path, atMost: 1 << 16)) ?? Data(), as: UTF8.self)
}

/// The file system of a directory.
package struct FileSystem: Sendable {
  /// What this user can still write.
  package var freeBytes: Int
  /// Whether its files take memory that the kernel cannot reclaim, as with tmpfs.
  package var isInMemory: Bool

  package init(freeBytes: Int, isInMemory: Bool) {
    self.freeBytes = freeBytes
    self.isInMemory = isInMemory
  }

  /// The file system of the absolute `path`, or of its nearest ancestor if it does not exist yet.
  package init(of path: String) {
    var url = URL(filePath: path)
    var status = statvfs()
    while statvfs(url.path, &status) != 0, url.path.count > 1 { url.deleteLastPathComponent() }
    self.init(freeBytes: Int(clamping: status.f_bavail * status.f_frsize), isInMemory: byz_is_in_memory(url.path) != 0)
  }
}
