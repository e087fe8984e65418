import ByzProtocol
import ByzSystem
import ByzTopology
import Testing

@testable import ByzRecord

@Suite struct VectorPlacementTests {
  private let all = Quorums(servers: (5, 1), workers: (7, 2)).nodeIDs

  private func placement(_ dimension: Int, gigabytes: Int = 24, in directory: String = "") throws -> VectorPlacement {
    let text = """
      model: {python: a.py, tensors: {w: [\(dimension)]}}
      servers: {count: 5, byzantine: 1}
      workers: {count: 7, byzantine: 2}
      """
    return VectorPlacement(
      try Topology(yaml: text, file: "/t.yaml"), on: HostLimits(memoryBytes: gigabytes * 1_000_000_000, processors: 2),
      environment: [VectorPlacement.variable: directory])
  }

  @Test func vectorsAreFilesIfMemoryIsShortOrTheUserSaysSo() throws {
    #expect(try !placement(10_000_000).usesFiles(among: all) && placement(20_000_000).usesFiles(among: [.server(0)]))
    #expect(try placement(10_000_000, gigabytes: 8).usesFiles(among: all))
    #expect(try placement(300_000, in: "/").usesFiles(among: all) && !placement(80_000, in: "/").usesFiles(among: all))
  }

  @Test func aHostThatIsTooSmallIsRefusedWithAdvice() throws {
    func problem(_ placement: VectorPlacement, free: Int, isInMemory: Bool = false) -> String {
      placement.problem(running: all, in: "/run") { _ in
        FileSystem(freeBytes: free * 1_000_000_000, isInMemory: isInMemory)
      } ?? ""
    }
    let large = try placement(100_000_000)
    #expect(try problem(large, free: 200).isEmpty && problem(placement(80_000), free: 0).isEmpty)
    #expect(
      problem(large, free: 50).hasPrefix("the 12 nodes need 102 GB in /run, which has 50 GB free; set"))
    #expect(problem(large, free: 200, isInMemory: true).contains("this host has 24 GB, since /run is in memory"))
    #expect(problem(try placement(100_000_000, in: "/absent"), free: 200).contains("/absent: No such file"))
  }
}
