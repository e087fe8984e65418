import Foundation
import TestSupport
import Testing

@testable import ByzSystem

@Suite struct HostLimitsTests {
  /// Gives `body` a directory with `files`, which are texts by their paths.
  private func withFiles<Result>(_ files: [String: String], _ body: (String) -> Result) throws -> Result {
    let root = TemporaryDirectory()
    for (name, text) in files { try root.write("\(text)\n", to: name) }
    return body(root.path)
  }

  private func limits(_ groups: String, _ files: [String: String]) throws -> [Int] {
    let limits = try withFiles(files) {
      HostLimits(memoryBytes: 1_000, processors: 64).limited(byGroups: groups, in: $0)
    }
    return [limits.memoryBytes, limits.processors]
  }

  @Test(arguments: [("0::/free", 2_048), ("0::/small", 300), ("4:memory:/", 450)])
  func cachedFilesCountAsAvailable(groups: String, expected: Int) throws {
    let files = [
      "meminfo": "MemFree:   1 kB\nMemAvailable:   2 kB", "free/memory.max": "max",
      "small/memory.max": "1000", "small/memory.stat": "anon 500\nfile 400\nshmem 200\nshmem_thp 100",
      "memory/memory.limit_in_bytes": "1000", "memory/memory.stat": "rss 1\ntotal_rss 500\ntotal_shmem 50",
    ]
    let available = try withFiles(files) {
      MemoryGauge(hostFile: "\($0)/meminfo", groups: groups, in: $0).availableBytes
    }
    #expect(available == expected)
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
