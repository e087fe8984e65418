import ByzNumerics
import ByzProtocol
import ByzSystem
import ByzText
import ByzTopology
import Foundation

/// Where the nodes of this host keep their vectors, and whether the host has room for them.
package struct VectorPlacement {
  /// The variable with the directory for vectors. If it is set, all but small ones are files.
  package static let variable = "BYZSGD_VECTOR_DIRECTORY"
  /// Vectors of this size are files on any host.
  package static let largeBytes = 64 << 20

  private let topology: Topology
  private let host: HostLimits
  /// The absolute path in `variable`; nil if it is not set.
  private let chosen: String?

  package init(
    _ topology: Topology, on host: HostLimits = .current,
    environment: [String: String] = ProcessInfo.processInfo.environment
  ) {
    (self.topology, self.host) = (topology, host)
    chosen = environment[Self.variable].flatMap { $0.isEmpty ? nil : RunDirectory.absolute($0) }
  }

  /// Whether vectors are files, if `nodes` share the host. Memory is several times as quick, so it is used if they
  /// take at most a third of it.
  package func usesFiles(among nodes: [NodeID]) -> Bool {
    guard topology.vectorBytes > 2 * VectorStore.minBytes else { return false }
    return chosen != nil || topology.vectorBytes >= Self.largeBytes
      || 3 * topology.footprint(of: nodes).vectors > Double(host.memoryBytes)
  }

  /// The store of `node`, whose directory exists; nil if its vectors are in memory.
  package func store(of node: NodeID, in directory: RunDirectory) -> VectorStore? {
    guard usesFiles(among: topology.neighbours(of: node)) else { return nil }
    return VectorStore(
      in: chosen ?? RunDirectory.absolute(directory.nodeDirectory(of: node)),
      headroom: Int(topology.footprint(of: topology.neighbours(of: node)).checkpoint) + VectorStore.minBytes)
  }

  /// A warning if hostile peers can fill the disk of `store`, which would end `node`.
  package func warning(for node: NodeID, in store: VectorStore) -> String? {
    let (needs, free) = (topology.footprint(of: node.role), Double(FileSystem(of: store.directory).freeBytes))
    let worst = needs.vectors + needs.checkpoints + topology.hostileBytes(at: node.role)
    guard worst > free else { return nil }
    return "hostile peers can make this node need \(byteSize(worst)) in \(store.directory), which has "
      + "\(byteSize(free)) free; it ends if the disk is full"
  }

  /// Why `nodes` cannot run on this host, with advice; nil if they can. Only what they certainly need counts.
  ///
  /// - Parameters:
  ///   - path: the run directory.
  ///   - fileSystem: that of an absolute path.
  package func problem(
    running nodes: [NodeID], in path: String, fileSystem: (String) -> FileSystem = FileSystem.init(of:)
  ) -> String? {
    guard let first = nodes.first, usesFiles(among: Array(Set(nodes + topology.neighbours(of: first)))) else {
      return nil
    }
    if let chosen, access("\(chosen)/.", W_OK | X_OK) != 0 {
      return "\(Self.variable): \(chosen): \(String(cString: strerror(errno))); name a directory on a local disk"
    }
    let (needs, run) = (topology.footprint(of: nodes), RunDirectory.absolute(path))
    let (who, disk) = (nodes.count == 1 ? "\(first) needs" : "the \(nodes.count) nodes need", fileSystem(chosen ?? run))
    let halving = topology.training.precision == .float32 ? ", set training.precision: bfloat16" : ""
    let advice = "set \(Self.variable) to a directory on a larger disk\(halving), or run fewer nodes here"
    // A program's tensors may be on a GPU.
    let tensors = access("/proc/driver/nvidia", F_OK) == 0 ? 0 : needs.tensors
    let memory = tensors + (disk.isInMemory ? needs.vectors : 0)
    if memory > Double(host.memoryBytes) {
      let shortage =
        "\(who) at least \(byteSize(memory)) of memory, and this host has \(byteSize(Double(host.memoryBytes)))"
      return tensors > Double(host.memoryBytes)
        ? "\(shortage); use more hosts, or train fewer parameters, for example with LoRA"
        : "\(shortage), since \(chosen ?? run) is in memory; \(advice)"
    }
    // The checkpoints of a resumed run are there already.
    let isResumed = RunDirectory(path: run).names(of: first).contains { NodeFile.called($0, in: topology)?.step != nil }
    let saved = isResumed ? needs.checkpoint : needs.checkpoints
    let space = needs.vectors + (chosen == nil ? saved : 0)
    if space > Double(disk.freeBytes) {
      return "\(who) \(byteSize(space)) in \(chosen ?? run), which has \(byteSize(Double(disk.freeBytes))) "
        + "free; \(advice)"
    }
    guard case let free = Double(fileSystem(run).freeBytes), saved > free else { return nil }
    return "\(who) \(byteSize(saved)) for checkpoints in \(run), which has \(byteSize(free)) free; choose "
      + "another run directory"
  }
}
