import Foundation
import Testing

@testable import ByzSystem

@Suite struct HostLimitsTests {
  private func limits(_ groups: String, _ files: [String: String]) throws -> [Int] {
    let root = URL(filePath: NSTemporaryDirectory() + "byzsgd-\(UUID().uuidString)")
    defer { try? FileManager.default.removeItem(at: root) }
    for (name, text) in files {
      let file = root.appending(path: name)
      try FileManager.default.createDirectory(at: file.deletingLastPathComponent(), withIntermediateDirectories: true)
      try Data("\(text)\n".utf8).write(to: file)
    }
    let limits = HostLimits(memoryBytes: 1_000, processors: 64).limited(byGroups: groups, in: root.path)
    return [limits.memoryBytes, limits.processors]
  }

  @Test func theLowestLimitOfAnyAncestorCounts() throws {
    let files = ["a/memory.max": "500", "a/b/memory.max": "max", "a/cpu.max": "max 100", "a/b/cpu.max": "150 100"]
    #expect(try limits("0::/a/b\n", files) == [500, 2])
    #expect(try limits("0::/other\n", files) == [1_000, 64])
  }

  @Test(arguments: [("300", 3), ("-1", 64)]) func aContainerOfVersion1SeesItsGroupAsTheRoot(quota: String, count: Int)
    throws
  {
    let files = [
      "memory/memory.limit_in_bytes": "700", "cpu,cpuacct/cpu.cfs_quota_us": quota,
      "cpu,cpuacct/cpu.cfs_period_us": "100",
    ]
    #expect(try limits("4:memory:/pods/x\n3:cpu,cpuacct:/pods/x\n", files) == [700, count])
  }
}
