import ByzNumerics
import ByzProtocol

/// All nodes of a run without signatures, and the messages between them. Nothing happens unless a transcript says so;
/// `Cluster+Commands.swift` has its language.
///
/// The nodes have the machines and the sessions of real ones. Their invariants are checked after each event.
struct Cluster {
  struct Node {
    /// Nil while the node does not run.
    var machine: (any Machine)?
    var session: Session
    /// The checkpoints on its disk.
    var checkpoints: [Checkpoint] = []
    /// What it has promised on its disk.
    var promised = CrossGenerationState.Durable()
    /// The step whose gradient it waits for.
    var computing: Int?
    /// Its last report, as text.
    var status = "has not started"
  }

  /// A message that has been sent, and has not arrived.
  struct Packet {
    let sender: NodeID
    let receiver: NodeID
    let envelope: Envelope

    var text: String { Transcript.describe(envelope.message) }
  }

  /// A choice of messages by their first words, senders and receivers.
  struct Filter {
    var words: [String] = []
    var senders: [NodeID]
    var receivers: [NodeID]

    func matches(_ packet: Packet) -> Bool {
      senders.contains(packet.sender) && receivers.contains(packet.receiver)
        && packet.text.split(separator: " ").map(String.init).starts(with: words)
    }
  }

  struct Failure: Error, CustomStringConvertible {
    let description: String
  }

  /// More than nodes need to settle, unless they answer each other without end.
  private static let maxRounds = 100

  let configuration: ProtocolConfiguration
  private(set) var nodes: [NodeID: Node] = [:]
  /// In the order of sending.
  private(set) var packets: [Packet] = []
  /// The messages that `stabilize` leaves in flight.
  var delayed: [Filter] = []
  /// What the nodes have done since the last command.
  var output: [String] = []
  private var timers: [(due: Duration, node: NodeID, timer: Timer)] = []
  private var now = Duration.zero

  init(_ configuration: ProtocolConfiguration) {
    self.configuration = configuration
    for id in configuration.quorums.nodeIDs { nodes[id] = Node(session: newSession(of: id)) }
  }

  private func newSession(of id: NodeID) -> Session {
    Session(of: id, in: configuration, signingBy: nil, isHonest: true)
  }
}

// MARK: - Nodes

extension Cluster {
  /// Starts a new node. Servers begin with the model [0].
  mutating func start(_ id: NodeID) throws {
    guard nodes[id]?.machine == nil else { throw Failure(description: "\(id) is running") }
    let machine = configuration.honestMachine(of: id) { Vector([0]) }
    nodes[id]?.machine = machine
    if id.role == .server { nodes[id]?.checkpoints = [Checkpoint(step: 0, model: Vector([0]))] }
    nodes[id]?.status = "started"
    try show("\(id) starts", feed(.start, to: id))
  }

  /// Kills a node. It keeps only its disk.
  mutating func crash(_ id: NodeID) {
    nodes[id]?.machine = nil
    nodes[id]?.computing = nil
    nodes[id]?.status = "is down"
    timers.removeAll { $0.node == id }
    packets.removeAll { $0.receiver == id }
  }

  /// Starts a node again from its disk.
  mutating func restart(_ id: NodeID) throws {
    guard var node = nodes[id], node.machine == nil else { throw Failure(description: "\(id) is running") }
    node.machine = configuration.honestMachine(of: id, resuming: node.checkpoints, after: node.promised) { Vector([0]) }
    node.session = newSession(of: id)
    node.session.enter(generation: node.promised.generations.entered)
    node.status = "restarted"
    nodes[id] = node
    try show("\(id) restarts", feed(.start, to: id))
    try reconnect(id)
  }

  /// Tells the running peers of a node that their links to it are new.
  mutating func reconnect(_ id: NodeID) throws {
    for peer in configuration.quorums.peers(of: id) where nodes[peer]?.machine != nil {
      nodes[id]?.session.reconnect(peer)
      nodes[peer]?.session.reconnect(id)
      let actions = try feed(.reconnected(id), to: peer)
      if !actions.isEmpty { show("\(peer) has a new link to \(id)", actions) }
    }
  }

  mutating func finishGradient(_ gradient: Vector, at id: NodeID) throws {
    guard let step = nodes[id]?.computing else { throw Failure(description: "\(id) computes no gradient") }
    nodes[id]?.computing = nil
    try show("\(id) has gradient \(step)", feed(.gradient(step: step, draw: 0, gradient, loss: 0), to: id))
  }

  /// Lets time pass, and fires the timers that are due, the earliest first. No message arrives meanwhile.
  mutating func wait(_ duration: Duration) throws {
    let end = now + duration
    while let next = timers.indices.min(by: { timers[$0].due < timers[$1].due }), timers[next].due <= end {
      let (due, id, timer) = timers.remove(at: next)
      now = due
      let actions = try feed(.timer(timer), to: id)
      if !actions.isEmpty { show("\(id) has timer \(Transcript.describe(timer))", actions) }
    }
    now = end
  }

  /// Lets a node handle an event, and performs its actions. Returns them as text, except those that set timers.
  private mutating func feed(_ event: Event, to id: NodeID) throws -> [String] {
    guard let actions = nodes[id]?.machine?.handle(event, at: now) else { return [] }
    if let flaw = nodes[id]?.machine?.checkInvariants() { throw Failure(description: "\(id) \(flaw)") }
    var lines: [String] = []
    for action in actions {
      if case .schedule(let timer, let milliseconds) = action {
        timers.append((now + .milliseconds(milliseconds), id, timer))
        continue
      }
      lines.append(Transcript.describe(action))
      if let reply = perform(action, of: id) { lines += try feed(reply, to: id) }
    }
    return lines
  }

  /// Returns the event with which the node's disk replies.
  private mutating func perform(_ action: Action, of id: NodeID) -> Event? {
    switch action {
    case .send(let message, let receivers):
      send(message, from: id, to: receivers)
    case .computeGradient(let step, _, _, _, _):
      nodes[id]?.computing = step
      nodes[id]?.status = Transcript.describe(action)
    case .report(.updated(let step, let model, _, _, _)), .report(.adopted(let step, let model, _)),
      .report(.resumed(let step, let model)):
      nodes[id]?.status = "step \(step), model \(model)"
    case .report(.estimated(let step, _, _, _, _)):
      nodes[id]?.status = "sent momentum \(step)"
    case .save(let checkpoint):
      _ = save([checkpoint], of: id)
      return id.role == .server ? .saved(checkpoint) : nil
    case .persistGenerations(let state):
      nodes[id]?.promised = state
    case .persistResult:
      nodes[id]?.promised.hasCompleted = true
    case .enter(let generation, let checkpoints, _):
      timers.removeAll { $0.node == id }
      nodes[id]?.session.enter(generation: generation)
      nodes[id]?.computing = nil
      return .restored(save(checkpoints, of: id))
    case .finish, .diverge:
      crash(id)
      nodes[id]?.status = Transcript.describe(action)
    case .adjustLabels, .schedule, .report, .notify, .warn, .reject, .forward, .keepCheckpoint, .keepSharedCheckpoints,
      .persistSigningLimit, .persistStatement, .convict, .leak, .garble:
      break
    }
    return nil
  }

  /// Returns all checkpoints of the node.
  private mutating func save(_ checkpoints: [Checkpoint], of id: NodeID) -> [Checkpoint] {
    let all = (nodes[id]?.checkpoints ?? []).updated(with: checkpoints)
    nodes[id]?.checkpoints = all
    return all
  }

  private mutating func show(_ cause: String, _ actions: [String]) {
    output += [cause] + actions.map { "  \($0)" }
  }
}

// MARK: - Messages

extension Cluster {
  /// Puts a message in flight. Those to nodes that do not run are lost.
  private mutating func send(_ message: Message, from sender: NodeID, to receivers: [NodeID]) {
    let envelopes = nodes[sender]?.session.send(message, to: receivers) ?? []
    for (peer, envelope) in envelopes where nodes[peer]?.machine != nil {
      packets.append(Packet(sender: sender, receiver: peer, envelope: envelope))
    }
  }

  /// Puts a message of a Byzantine node in flight. Its session would not send a second vector of a step.
  mutating func forge(_ message: Message, from sender: NodeID, to receivers: [NodeID]) {
    let envelope = Envelope(message, generation: nodes[sender]?.session.generation ?? 0)
    packets += receivers.map { Packet(sender: sender, receiver: $0, envelope: envelope) }
  }

  /// Removes the chosen messages from those in flight, and returns them.
  mutating func take(where isChosen: (Packet) -> Bool) -> [Packet] {
    let chosen = packets.filter(isChosen)
    packets.removeAll(where: isChosen)
    return chosen
  }

  /// Delivers messages to one receiver after another. Equal ones share a line, until the receiver acts.
  mutating func deliver(_ arriving: [Packet]) throws {
    for receiver in configuration.quorums.nodeIDs {
      let own = arriving.filter { $0.receiver == receiver }
      var senders: [NodeID] = []
      for (index, packet) in own.enumerated() {
        let actions = try receive(packet)
        senders.append(packet.sender)
        if actions.isEmpty, own.dropFirst(index + 1).first?.text == packet.text { continue }
        show("\(receiver) gets \(packet.text) from \(Transcript.list(senders))", actions)
        senders = []
      }
    }
  }

  private mutating func receive(_ packet: Packet) throws -> [String] {
    switch nodes[packet.receiver]?.session.receive(packet.envelope, from: packet.sender) {
    case .success(let event): try feed(event, to: packet.receiver)
    case .failure(let error): ["drop it: \(error)"]
    case nil: []
    }
  }

  /// Delivers all messages that are not delayed, also those that they cause.
  mutating func stabilize() throws {
    let delayed = delayed
    for _ in 0..<Self.maxRounds {
      let arriving = take { packet in !delayed.contains { $0.matches(packet) } }
      if arriving.isEmpty { return }
      try deliver(arriving)
    }
    throw Failure(description: "the nodes still send messages after \(Self.maxRounds) rounds")
  }
}
