import ByzProtocol
import ByzSystem
import ByzTopology
import Testing

@testable import ByzRunStore

@Suite struct VectorPlacementTests {
  private let all = Quorums(servers: (5, 1), workers: (7, 2)).nodeIDs

  private func placement(
    _ dimension: Int, gigabytes: Int = 24, in directory: String = "", budget: String = ""
  ) throws -> VectorPlacement {
    let text = """
      model: {python: a.py, tensors: {w: [\(dimension)]}}
      servers: {count: 5, byzantine: 1}
      workers: {count: 7, byzantine: 2}
      """
    return VectorPlacement(
      try Topology(yaml: text, file: "/t.yaml"), on: HostLimits(memoryBytes: gigabytes * 1_000_000_000, processors: 2),
      environment: [VectorPlacement.directoryVariable: directory, VectorPlacement.memoryVariable: budget])
  }

  @Test func vectorsStayInMemoryWhereTheyFit() throws {
    #expect(try placement(100_000_000, gigabytes: 1_000).needs(of: all, among: all).disk == 0)
    #expect(try placement(10_000_000).needs(of: all, among: all).disk == 0)
    let short = try placement(100_000_000).needs(of: all, among: all)
    #expect(short.disk > 0)
    #expect(short.writesPerStep > 0)
    #expect(short.memory <= 18e9)
  }

  /// Twelve Python processes take more than three quarters of 5 GB, although all vectors would take less than a third.
  @Test func pythonIsCounted() throws {
    #expect(try placement(1_000_000, gigabytes: 5).budget(of: .server, among: all) == 0)
  }

  @Test func aUserCanChooseTheBudget() throws {
    #expect(try placement(300_000, budget: "2G").budget(of: .worker, among: all) == 2e9)
    #expect(try placement(80_000, budget: "0").budget(of: .worker, among: all) == nil)
    let problem = try placement(300_000, budget: "lots").problem(running: all, in: "/run")
    #expect(problem?.hasPrefix("BYZSGD_VECTOR_MEMORY: 'lots' is not an amount of memory") == true)
  }

  @Test func hostileVectorsStayInMemoryWhereTheyFit() throws {
    let text = """
      model: {python: a.py, tensors: {w: [1000000]}}
      training: {precision: float32}
      security: none
      servers: {byzantine: 0, nodes: [{id: server-0, address: "tcp://alpha:7000"}]}
      workers: {count: 7, byzantine: 2}
      """
    let topology = try Topology(yaml: text, file: "/t.yaml")
    let hostile = topology.hostileBytes(at: .server)
    let budget = Int(hostile + 3 * topology.footprint(of: .server).vectors)
    let placement = VectorPlacement(topology, environment: [VectorPlacement.memoryVariable: "\(budget / 1_000_000)M"])
    let store = try #require(placement.storeSettings(of: .server(0), in: RunDirectory(path: "/run")))
    let (own, links) = placement.divide(store, of: .server(0))
    #expect(own.memoryBytes + links.memoryBytes == budget)
    #expect(Double(own.memoryBytes) >= topology.footprint(of: .server).computed)
    #expect(Double(links.memoryBytes) >= hostile + topology.footprint(of: .server).received)
  }

  @Test func aHostThatIsTooSmallIsRefusedWithAdvice() throws {
    func problem(_ placement: VectorPlacement, free: Int, isInMemory: Bool = false) -> String {
      placement.problem(running: all, in: "/run") { _ in
        FileSystem(freeBytes: free * 1_000_000_000, isInMemory: isInMemory)
      } ?? ""
    }
    let large = try placement(100_000_000)
    #expect(try problem(large, free: 200).isEmpty && problem(placement(80_000), free: 0).isEmpty)
    #expect(problem(large, free: 50).contains(" GB in /run, which has 50 GB free; set BYZSGD_VECTOR_DIRECTORY"))
    #expect(problem(large, free: 200, isInMemory: true).contains("this host has 24 GB, since /run is in memory"))
    #expect(problem(try placement(100_000_000, in: "/absent"), free: 200).contains("/absent: No such file"))
  }
}
