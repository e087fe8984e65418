import ByzAdversary
import ByzProtocol
import ByzSchema
import ByzText

extension Schedule {
  /// The fields of the section `simulation`.
  static let fields: [FieldDeclaration<Self>] = timing + events

  private static let timing: [FieldDeclaration<Self>] = [
    .init(
      "delay_ms", \.delay, .delay, hasFixedDefault: false,
      "The range from which the delay of each message is drawn, as in `{from: 1, to: 20}`."),
    .number(
      "mbit_per_s", \.bandwidth, in: .megabits,
      "The bandwidth of each node in each direction, in Mbit/s. By default, it is unlimited."),
    .number(
      "gradient_ms", \.gradient, in: .milliseconds, "The time that a worker needs for the gradient of a full batch."),
    .init(
      "late", optional: \.late, .late,
      "A share of the messages is delayed by up to `up_to_ms` more."),
    .init(
      "loss", optional: \.loss, .loss,
      "A share of the transmissions is lost, and repeated after `again_ms`."),
    .init(
      "slow_ms", \.slow, .byNode(.time, "milliseconds"),
      "An additional delay of all messages to and from some nodes, as in `{worker-2: 50}`."),
    .init(
      "worker_gradient_ms", \.workerGradients,
      .byNode(.time, "milliseconds", only: (.worker, "workers compute gradients")),
      "Replaces `gradient_ms` for some workers, as in `{worker-2: 10}`."),
    .init(
      "slow_links", \.slowLinks, .list(of: .slowLinks, "some links as a mapping", isBlock: true),
      "Each entry adds `delay_ms` to the messages `from` some nodes `to` some others, in this direction only."),
  ]

  private static let events: [FieldDeclaration<Self>] = [
    .init(
      "cuts", \.cuts, .list(of: .cut, "a cut as a mapping", isBlock: true),
      "Network partitions: between `from_ms` and `to_ms`, the listed `nodes` and all others cannot reach each "
        + "other. Their messages arrive afterwards, or are lost with `lossy: true`."),
    .init(
      "restarts", \.restarts, .list(of: .restart, "a restart as a mapping", isBlock: true),
      "Each entry crashes a `node` at `at_ms`, and restarts it `after_ms` later. It keeps its checkpoints only "
        + "with `disk: true`."),
    .init(
      "outages", \.outages, .list(of: .outage, "an outage as a mapping", isBlock: true),
      "Each entry stops all nodes at `at_ms`, and restarts them from their checkpoints at least `after_ms` "
        + "later. Unless the stop is `orderly`, some lose their latest state. The nodes in `joining` return as new "
        + "members."),
    .init(
      "leaves", \.leaves,
      .byNode(.integer(in: 0...NumberBounds.maxValue), "steps", only: (.worker, "workers can leave")),
      "The steps at which workers leave, like scripts that end early, as in `{worker-2: 100}`."),
    .init(
      "full_disks_ms", \.fullDisks, .byNode(.time, "milliseconds", only: (.server, "the disks of servers can be full")),
      "The times from which the disks of servers [are full](../resuming.md#full-and-damaged-disks), as in "
        + "`{server-0: 200}`. They stay full, and other programs take half of the space that a server frees."),
    .init(
      "adversary", optional: \.adversary, .adversary,
      "An attacker that controls the network. It `delays` the messages of honest nodes that are `behind` or "
        + "`ahead` by up to `hold_ms`. It can also silence all faulty nodes once honest servers are `silent_at_gap` "
        + "steps apart, or have caught up `silent_after_catch_ups` times."),
  ]
}

extension Schedule.SlowLinks {
  package var yaml: String { Form<Self>.slowLinks.yaml(self) ?? "" }
}

// A required time is infinite until it is read, so that no check compares it after an error.

extension Form<ClosedRange<Double>> {
  fileprivate static let delay: Form = Form<(from: Double, to: Double)>.mapping(
    from: (0, .infinity), [.init("from", \.from, .time), .init("to", \.to, .time, required: "the longest delay")]
  ).converted(
    by: {
      $0.from <= $0.to
        ? $0.from...$0.to : $1["to"].fail("the longest delay, \($0.to) ms, is below the shortest, \($0.from) ms")
    },
    back: { ($0.lowerBound, $0.upperBound) })
}

extension Form<Schedule.Late> {
  fileprivate static let late = mapping(
    from: Schedule.Late(share: 0, upTo: 0),
    [.share(\.share), .init("up_to_ms", \.upTo, .time, required: "the longest additional delay")])
}

extension Form<Schedule.Loss> {
  fileprivate static let loss = mapping(
    from: Schedule.Loss(share: 0, again: 0),
    [.share(\.share), .init("again_ms", \.again, .time, required: "after how long a transmission is repeated")])
}

extension FieldDeclaration {
  fileprivate static func share(_ path: WritableKeyPath<Owner, Double> & Sendable) -> Self {
    Self("share", path, .number(in: .belowOne), required: "a share of all messages")
  }
}

extension Form<Schedule.SlowLinks> {
  fileprivate static let slowLinks = mapping(
    from: Schedule.SlowLinks(from: [], to: [], delay: 0),
    [
      .init("from", \.senders, .someNodes, required: "the senders, such as [server-0]"),
      .init("to", \.receivers, .someNodes, required: "the receivers, such as [server-0]"),
      .init("delay_ms", \.delay, .time, required: "the additional delay"),
    ]
  ).checked { links, field in
    guard links.isEmpty, !links.senders.isEmpty, !links.receivers.isEmpty else { return }
    field.report("names no link; each joins a server and another node")
  }
}

extension Form<Schedule.Cut> {
  fileprivate static let cut = mapping(
    from: Schedule.Cut([], from: 0, to: .infinity),
    [
      .init("nodes", \.nodes, .someNodes, required: "the nodes to cut off, such as [server-0]"),
      .init("from_ms", \.from, .time), .init("to_ms", \.to, .time, required: "the time when it ends"),
      .init("direction", \.direction, .choice()), .init("lossy", \.isLossy, .flag),
    ]
  ).checked { cut, field in
    if cut.to < cut.from { field["to_ms"].report("a cut from \(cut.from) ms cannot end at \(cut.to) ms") }
  }
}

extension Form<Schedule.Restart> {
  fileprivate static let restart = mapping(
    from: Schedule.Restart(.server(0), at: 0, after: 0),
    [
      .init("node", \.node, .node, required: "the node that crashes, such as server-0"),
      .init("at_ms", \.at, .time, required: "the time when it crashes"), .init("after_ms", \.after, .time),
      .init("disk", \.hasDisk, .flag.omitting(false)),
    ])
}

extension Form<Schedule.Outage> {
  fileprivate static let outage = mapping(
    from: Schedule.Outage(at: 0, after: 0),
    [
      .init("at_ms", \.at, .time, required: "the time when all nodes stop"), .init("after_ms", \.after, .time),
      .init("orderly", \.isOrderly, .flag), .init("joining", \.joining, .nodes.omitting([])),
    ])
}

extension Form<Schedule.NetworkAdversary> {
  fileprivate static let adversary = mapping(
    from: Schedule.NetworkAdversary(delays: .none, hold: 0),
    [
      .init("delays", \.delays, .choice()), .init("hold_ms", \.hold, .time),
      silence("silent_at_gap", { .gap($0) }) { if case .gap(let steps) = $0 { steps } else { nil } },
      silence("silent_after_catch_ups", { .catchUps($0) }) { if case .catchUps(let count) = $0 { count } else { nil } },
    ]
  ).checked { _, field in
    guard field["silent_at_gap"].value != nil else { return }
    field.refuse(["silent_after_catch_ups"], "give either silent_at_gap or silent_after_catch_ups")
  }

  private static func silence(
    _ key: String, _ make: @escaping @Sendable (Int) -> Value.Silence,
    number: @escaping @Sendable (Value.Silence) -> Int?
  ) -> FieldDeclaration<Value> {
    let counts = 1...NumberBounds.maxValue
    let form = Form<Value.Silence>(.integer(in: counts), yaml: { number($0)?.description }) {
      $0.integer(in: counts).map(make)
    }
    return FieldDeclaration(key, optional: \.silence, form)
  }
}

extension Form<Double> {
  fileprivate static let time = number(in: .milliseconds)
}

extension Form<NodeID> {
  fileprivate static let node = text { field in field.text().flatMap(field.nodeID) }
}

extension Form<Set<NodeID>> {
  fileprivate static let nodes: Form = Form<[NodeID]>.list(of: .node, "a node, such as server-0")
    .converted(by: { nodes, _ in Set(nodes) }, back: { $0.sorted() })

  fileprivate static let someNodes = nodes.checked { _, field in
    if field.value?.items?.isEmpty == true { field.report("is empty; name at least one node") }
  }
}

extension Form {
  /// A mapping from nodes to values, which is omitted if it is empty.
  ///
  /// - Parameter only: the role that the nodes must have, and the end of a sentence that begins with "only".
  fileprivate static func byNode<Item>(_ item: Form<Item>, _ unit: String, only: (role: Role, reason: String)? = nil)
    -> Form
  where Value == [NodeID: Item] {
    let (keys, example) = only?.role == .worker ? ("workers", "worker-0") : ("nodes", "server-0")
    return Form(
      .mapping(from: "^\(only?.role.rawValue ?? "(server|worker)")-[0-9]+$", to: item.schema),
      yaml: { $0.isEmpty ? nil : $0.sorted { $0.key < $1.key }.map { "\($0): \($1)" }.yamlMapping },
      read: { field in
        let entries = field.entries(wanted: "a mapping from \(keys) to \(unit), such as {\(example): 20}")
        return entries.reduce(into: [:]) { values, entry in
          let member = field.member(entry)
          guard let id = member.nodeID(entry.key) else { return }
          if let only, id.role != only.role { member.report("only \(only.reason)") }
          values[id] = item.read(member)
        }
      })
  }
}

extension Field {
  fileprivate func nodeID(_ name: String) -> NodeID? {
    NodeID(name.lowercased()) ?? fail("'\(name.shown())' is not the name of a node, such as server-0 or worker-0")
  }

  /// Reports the nodes that this valid part of the section `simulation` names, and that the run lacks.
  func checkNamedNodes(in quorums: Quorums) {
    for entry in value?.entries ?? [] {
      if let id = NodeID(entry.key.lowercased()) { member(entry).check(id, in: quorums) }
      member(entry).checkNamedNodes(in: quorums)
    }
    let named = (value?.items ?? [value].compactMap(\.self)).compactMap { $0.text.flatMap { NodeID($0.lowercased()) } }
    if path.hasSuffix(".nodes"), Set(named).count == quorums.nodeIDs.count {
      report("a cut of all nodes has no effect; name some of them")
    }
    for id in named { check(id, in: quorums) }
    if named.isEmpty, value?.items != nil { for item in items() ?? [] { item.checkNamedNodes(in: quorums) } }
  }
}

extension NumberBounds {
  static let megabits = NumberBounds(1e-6...1e6, description: "a number of megabits a second from 1e-6 to 1e6")

  /// Almost three hours. Longer waits would take long to simulate, since waiting nodes retry all the time.
  static let milliseconds = NumberBounds(0...1e7, description: "a number of milliseconds from 0 to 1e7")
}
