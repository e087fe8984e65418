import ByzProtocol
import ByzSystem
import ByzText
import ByzTopology
import ByzVectorStore
import Foundation

/// Where the nodes of this host keep their vectors, and whether the host has room for them.
///
/// Small vectors are on the heap. For large ones, each node has a `VectorStore` with a *budget*, which is its share of
/// the memory that the programs leave. Only vectors beyond the budget are on the disk.
package struct VectorPlacement {
  /// The variable with the directory for vectors beyond the budget.
  package static let directoryVariable = "BYZSGD_VECTOR_DIRECTORY"
  /// The variable with the budget of each node.
  package static let memoryVariable = "BYZSGD_VECTOR_MEMORY"

  /// The share of the memory for programs and vectors. The rest is for data and activations, which are unknown.
  private static let usableShare = 0.75
  /// A store uses only the disk while less than this share of the memory is available.
  private static let reserveShare = 0.125

  private let topology: Topology
  private let host: HostLimits
  /// The absolute path in `directoryVariable`; nil if it is not set.
  private let chosenDirectory: String?
  /// The text in `memoryVariable`; nil if it is not set.
  private let chosenMemory: String?

  package init(
    _ topology: Topology, on host: HostLimits = .current,
    environment: [String: String] = ProcessInfo.processInfo.environment
  ) {
    let variables = environment.filter { !$0.value.isEmpty }
    self.topology = topology
    self.host = host
    chosenDirectory = variables[Self.directoryVariable].map(RunDirectory.absolute)
    chosenMemory = variables[Self.memoryVariable]
  }

  /// Whether the run's vectors are large enough for a store.
  package var areVectorsLarge: Bool { topology.vectorBytes > 2 * VectorStore.minBytes }

  /// The budget of a node in bytes, if `nodes` share the host; nil if its vectors are on the heap.
  package func budget(of role: Role, among nodes: [NodeID]) -> Double? {
    guard areVectorsLarge else { return nil }
    if let chosen = chosenMemory.flatMap(bytes(inQuantity:)) { return chosen }
    let all = topology.footprint(of: nodes)
    return Self.budget(in: Double(host.memoryBytes), besides: all) * topology.footprint(of: role).vectors / all.vectors
  }

  /// The bytes for vectors in so much `memory`, beside the programs of `footprint`.
  package static func budget(in memory: Double, besides footprint: Footprint) -> Double {
    max(0, usableShare * memory - footprint.programs)
  }

  /// The settings of the store of `node`, whose directory exists; nil if its vectors are on the heap.
  package func storeSettings(of node: NodeID, in directory: RunDirectory) -> VectorStore.Settings? {
    let neighbours = topology.neighbours(of: node)
    guard let budget = budget(of: node.role, among: neighbours) else { return nil }
    var settings = VectorStore.Settings(
      directory: chosenDirectory ?? RunDirectory.absolute(directory.nodeDirectory(of: node)))
    settings.headroom = Int(topology.footprint(of: neighbours).checkpoint) + VectorStore.minBytes
    settings.memoryBytes = Int(min(budget, 0x1p60))
    settings.spillsVectors = budget < topology.footprint(of: node.role).vectors
    return settings
  }

  /// Divides the budget of `node` between its own process and that for its links, which stores the vectors that arrive.
  package func divide(_ store: VectorStore.Settings, of node: NodeID) -> (
    own: VectorStore.Settings, links: VectorStore.Settings
  ) {
    var own = store
    if topology.hasLinkProcess(node) {
      let needs = topology.footprint(of: node.role)
      let all = store.spillsVectors ? needs.received + needs.computed : needs.vectors
      // Hostile peers fill the store of the links, so that gets most of a large budget.
      own.memoryBytes = Int(min(Double(store.memoryBytes) * (1 - needs.received / all), 2 * needs.vectors))
    }
    var links = store
    links.memoryBytes -= own.memoryBytes
    return (own, links)
  }

  /// A store that gives up its budget while this host or container is short of memory.
  package func makeStore(_ settings: VectorStore.Settings) -> VectorStore {
    // A large host is not short while it has room for the whole run once more.
    let run = topology.footprint(of: topology.quorums.nodeIDs)
    let reserve = Int(min(Self.reserveShare * Double(host.memoryBytes), run.programs + run.vectors))
    return VectorStore(settings) { MemoryGauge.current.availableBytes < reserve }
  }
}

// MARK: - Needs

extension VectorPlacement {
  /// What nodes take among honest peers, in bytes.
  package struct Needs {
    /// The programs, and the vectors that are in memory.
    package var memory = 0.0
    /// The other vectors.
    package var disk = 0.0
    /// The vectors that are written to the disk in a step, on average.
    package var writesPerStep = 0.0
  }

  /// What `nodes` take if they share the host with `neighbours`, which include them.
  package func needs(of nodes: [NodeID], among neighbours: [NodeID]) -> Needs {
    Role.allCases.reduce(into: Needs()) { sum, role in
      let count = Double(nodes.count { $0.role == role })
      let one = needs(of: role, withBudget: budget(of: role, among: neighbours))
      sum.memory += count * one.memory
      sum.disk += count * one.disk
      sum.writesPerStep += count * one.writesPerStep
    }
  }

  private func needs(of role: Role, withBudget budget: Double?) -> Needs {
    let own = topology.footprint(of: role)
    guard let budget, budget < own.vectors else { return Needs(memory: own.programs + own.vectors) }
    // Only whole vectors fit into the budget, and each takes about one new vector in a step.
    let vector = Double(topology.vectorBytes)
    let inMemory = min((budget / vector).rounded(.down) * vector, own.received + own.computed)
    return Needs(
      memory: own.programs + inMemory, disk: own.vectors - inMemory,
      writesPerStep: max(own.retainedPerStep, own.transientPerStep - inMemory))
  }

  /// A warning if hostile peers can fill the disk of `store`, which would end `node`.
  package func warning(for node: NodeID, in store: VectorStore.Settings) -> String? {
    let own = topology.footprint(of: node.role)
    let free = Double(FileSystem(of: store.directory).freeBytes)
    let vectors = own.vectors + topology.hostileBytes(at: node.role)
    // The process for the links cannot use what the node leaves of its part.
    let unused = topology.hasLinkProcess(node) ? Double(divide(store, of: node).own.memoryBytes) - own.vectors : 0
    let worst = max(0, vectors - Double(store.memoryBytes) + max(0, unused)) + own.checkpoints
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
    if let chosenMemory, bytes(inQuantity: chosenMemory) == nil {
      return "\(Self.memoryVariable): '\(chosenMemory.shown())' is not an amount of memory, such as 0, 500M or 8Gi"
    }
    let footprint = topology.footprint(of: nodes)
    guard let first = nodes.first, areVectorsLarge || footprint.tensors > Double(host.memoryBytes) else { return nil }
    if let chosenDirectory, access("\(chosenDirectory)/.", W_OK | X_OK) != 0 {
      let reason = Errno.last.description
      return "\(Self.directoryVariable): \(chosenDirectory): \(reason); name a directory on a local disk"
    }
    let onDisk = needs(of: nodes, among: Array(Set(nodes + topology.neighbours(of: first)))).disk
    let run = RunDirectory.absolute(path)
    let directory = chosenDirectory ?? run
    let disk = fileSystem(directory)
    let who = nodes.count == 1 ? "\(first) needs" : "the \(nodes.count) nodes need"
    let mayQuantize = topology.training.precision == .float32 && topology.protocolKind == .agreed
    let smaller = mayQuantize ? ", set training.precision: int8" : ""
    let advice = "set \(Self.directoryVariable) to a directory on a larger disk\(smaller), or run fewer nodes here"
    // A program's tensors may be on a GPU.
    let tensors = access("/proc/driver/nvidia", F_OK) == 0 ? 0 : footprint.tensors
    let memory = tensors + (disk.isInMemory ? footprint.vectors : 0)
    if memory > Double(host.memoryBytes) {
      let shortage =
        "\(who) at least \(byteSize(memory)) of memory, and this host has \(byteSize(Double(host.memoryBytes)))"
      return tensors > Double(host.memoryBytes)
        ? "\(shortage); use more hosts or smaller batches, or train fewer parameters, for example with LoRA"
        : "\(shortage), since \(directory) is in memory; \(advice)"
    }
    // The checkpoints of a resumed run are there already.
    let isResumed = RunDirectory(path: run).names(of: first).contains { NodeFile.called($0, in: topology)?.step != nil }
    let saved = isResumed ? footprint.checkpoint : footprint.checkpoints
    // Nodes do not reach their peaks at the same time, and not all of them receive from every peer.
    let space = onDisk / 2 + (chosenDirectory == nil ? saved : 0)
    if onDisk > 0, space > Double(disk.freeBytes) {
      return "\(who) \(byteSize(space)) in \(directory), which has \(byteSize(Double(disk.freeBytes))) "
        + "free; \(advice)"
    }
    guard case let free = Double(fileSystem(run).freeBytes), saved > free else { return nil }
    return "\(who) \(byteSize(saved)) for checkpoints in \(run), which has \(byteSize(free)) free; choose "
      + "another run directory"
  }
}
