import ByzProtocol
import ByzTopology
import ByzTransport

/// The bytes that nodes send in an average step without faults. Like a run's summary, it counts headers and payloads,
/// but not what ZeroMQ and TCP add.
struct TrafficEstimate {
  /// What each node of one role sends to each other node of a role.
  struct Flow {
    let name: String
    let sender, receiver: Role
    let bytes: Double
  }

  private(set) var flows: [Flow] = []
  /// What a run adds to its steps: the first model, which travels whole.
  private(set) var endBytes = 0.0
  private let quorums: Quorums
  private let homeServers: [NodeID: NodeID]
  /// What a worker gets from its home server beyond a hash. That replaces the models of all servers that take turns.
  private var homeBytes = 0.0
  /// What the average server sends a worker without a home server, beyond a hash.
  private var turnBytes = 0.0

  private static let header = Double(WireFormat.headerLength)

  init(_ topology: Topology) {
    quorums = topology.quorums
    let configuration = topology.protocolConfiguration
    homeServers = configuration.homeServers
    let servers = Double(quorums.servers.count)
    let gathers = 1 / Double(topology.training.gatherEvery)
    func add(_ name: String, _ sender: Role, _ receiver: Role, _ bytes: Double) {
      flows.append(Flow(name: name, sender: sender, receiver: receiver, bytes: bytes))
    }
    let model = Self.header + Double(topology.vectorBytes)
    let momentum = Self.header + Double(configuration.momentumBytes)
    let hash = Self.header + Double(Statement.Hash.length)
    let byzantine = Double(quorums.servers.byzantine)
    let pulled = topology.isSynchronous ? 1 + (servers - 1) * gathers + byzantine / servers : servers
    let models = (topology.agreesOnInputs ? byzantine + 1 : pulled) / servers
    let hashes = configuration.isQuantized ? 1 : topology.agreesOnInputs ? 1 - models : 0
    // An increment is as large as a momentum.
    homeBytes = configuration.isQuantized ? momentum : momentum - hash
    turnBytes = models * homeBytes
    let workers = Double(quorums.workers.count)
    let homeShare = Double(homeServers.count) / workers
    let usual = models * momentum + hashes * hash + homeShare * (homeBytes / servers - turnBytes)
    add("models to workers", .server, .worker, usual)
    let firstSenders = topology.agreesOnInputs ? homeShare + (1 - homeShare) * (byzantine + 1) : servers
    endBytes = model * firstSenders * workers
    add("momentums to servers", .worker, .server, momentum)
    add("gathers", .server, .server, gathers * (topology.agreesOnInputs ? hash : model))
    let counts = 1 / Double(min(10, topology.training.evaluateEvery))
    add("other messages", .server, .worker, counts * (Self.header + Double(MomentumCounts.length)))
    if topology.isSynchronous { add("other messages", .worker, .server, models * Self.header) }
    if topology.agreesOnInputs {
      // A gather that compares memories has a second slot for each server.
      let comparisons = min(1, Double(topology.training.gatherEvery) / Double(topology.settings.memoryCheckEvery))
      let ofGather = agreement(slots: servers * (1 + comparisons))
      add("votes", .server, .server, agreement(slots: Double(quorums.workers.count)) + gathers * ofGather)
    }
    guard topology.areVectorsSigned else { return }
    // Each node tells the servers the signatures of all vectors that it has got.
    for (role, count) in [(Role.worker, servers), (.server, Double(quorums.workers.count) + gathers * (servers - 1))] {
      let headers = Self.header / Double(configuration.reportInterval)
      add("reports of signatures", role, .server, count * Double(SignedStatement.length) + headers)
    }
  }

  /// What one server sends another in an agreement. Each `AgreementMessage` repeats the hash vectors of the one before.
  private func agreement(slots: Double) -> Double {
    let servers = quorums.servers
    // An announcement, and then a vote.
    var hashVectors = [1, 2]
    // Few servers always add their decision, and f rounds of relays.
    if servers.count < 5 * servers.byzantine {
      let others = servers.count - 1
      hashVectors += [3 + others, 3 + others + others * others].prefix(servers.byzantine)
    }
    return hashVectors.reduce(0) { $0 + Self.header + Double($1) * slots * Double(1 + Statement.Hash.length) }
  }

  /// Of all nodes together, in the flows of this `name`, or in all.
  func bytes(of name: String? = nil) -> Double {
    flows.filter { name == nil || $0.name == name }.reduce(0) { sum, flow in
      let receivers = quorums.group(of: flow.receiver).count - (flow.sender == flow.receiver ? 1 : 0)
      return sum + flow.bytes * Double(quorums.group(of: flow.sender).count * receivers)
    }
  }

  /// The time for which a step keeps the link of a host with these `nodes` busy.
  ///
  /// Both directions add up, since models go out before momentums come in. But they overlap if each worker begins with
  /// a model from its own site.
  func seconds(of nodes: [NodeID], megabitsPerSecond speed: Int) -> Double {
    let (sent, received) = link(of: nodes)
    let bytes = homeServers.count == quorums.workers.count ? max(sent, received) : sent + received
    return 8 * bytes / Double(speed) / 1e6
  }

  /// What passes the link of a host with these `nodes`.
  func link(of nodes: [NodeID]) -> (sent: Double, received: Double) {
    func inside(_ role: Role) -> Double { Double(nodes.count { $0.role == role }) }
    func outside(_ role: Role) -> Double { Double(quorums.group(of: role).count) - inside(role) }
    var sent = flows.reduce(0) { $0 + $1.bytes * inside($1.sender) * outside($1.receiver) }
    var received = flows.reduce(0) { $0 + $1.bytes * outside($1.sender) * inside($1.receiver) }
    // The flows have the average over all pairs of a server and a worker.
    let homeShare = Double(homeServers.count) / Double(quorums.workers.count)
    let average = homeShare * homeBytes / Double(quorums.servers.count) + (1 - homeShare) * turnBytes
    for worker in quorums.workerIDs where !homeServers.isEmpty {
      let hasWorker = nodes.contains(worker)
      for server in quorums.serverIDs where nodes.contains(server) != hasWorker {
        let bytes = (homeServers[worker].map { $0 == server ? homeBytes : 0 } ?? turnBytes) - average
        if hasWorker { received += bytes } else { sent += bytes }
      }
    }
    return (sent, received)
  }
}
