import ByzAdversary
import ByzProtocol
import ByzSchema
import ByzText

extension Schedule {
  /// The fields of the section `simulation` with a single value.
  static let fields: [FieldDeclaration<Schedule>] = [
    .number(
      "mbit_per_s", \.bandwidth, in: .megabits,
      "The bandwidth of each node in each direction, in Mbit/s. By default, it is unlimited."),
    .number(
      "gradient_ms", \.gradient, in: .milliseconds, "The time that a worker needs for the gradient of a full batch."),
  ]
}

struct ScheduleValues {
  private(set) var schedule = Schedule()
  /// The fields that name nodes, to report nodes that are not in the run.
  private var mentions: [(nodes: [NodeID], field: Field)] = []

  init(_ field: Field) {
    let parts = [
      "late", "loss", "slow_ms", "slow_links", "worker_gradient_ms", "cuts", "restarts", "outages", "leaves",
      "full_disks_ms", "adversary",
    ]
    let section = Section<String>(field, known: ["delay_ms"] + Schedule.fields.map(\.key) + parts)
    schedule.delay = section["delay_ms"].delay(defaultValue: schedule.delay)
    Schedule.fields.read(section, into: &schedule)
    schedule.late = section["late"].share(and: "up_to_ms", "the longest additional delay").map {
      Schedule.Late(share: $0.share, upTo: $0.milliseconds)
    }
    schedule.loss = section["loss"].share(and: "again_ms", "after how long a transmission is repeated").map {
      Schedule.Loss(share: $0.share, again: $0.milliseconds)
    }
    schedule.slow = byNode(section["slow_ms"], "milliseconds") { $0.milliseconds(defaultValue: 0) }
    schedule.workerGradients = byNode(section["worker_gradient_ms"], "milliseconds", onlyWorkers: "compute gradients") {
      $0.milliseconds(defaultValue: 0)
    }
    for item in section["slow_links"].items() ?? [] { read(slowLinks: item) }
    for item in section["cuts"].items() ?? [] { read(cut: item) }
    for item in section["restarts"].items() ?? [] { read(restart: item) }
    for item in section["outages"].items() ?? [] {
      let outage = Section<String>(item, known: ["at_ms", "after_ms", "orderly", "joining"])
      let joining = (outage["joining"].items() ?? []).compactMap { $0.required("a node, such as server-0").nodeID() }
      mentions += joining.map { ([$0], outage["joining"]) }
      schedule.outages.append(
        Schedule.Outage(
          at: outage["at_ms"].time("the time when all nodes stop"),
          after: outage["after_ms"].milliseconds(defaultValue: 0),
          isOrderly: outage["orderly"].bool(), joining: Set(joining)))
    }
    schedule.leaves = byNode(section["leaves"], "steps", onlyWorkers: "can leave") {
      $0.integer(in: 0...NumberBounds.maxValue, defaultValue: 0)
    }
    schedule.fullDisks = byNode(section["full_disks_ms"], "milliseconds") { $0.milliseconds(defaultValue: 0) }
    if schedule.fullDisks.keys.contains(where: { $0.role == .worker }) {
      section["full_disks_ms"].report("only the disks of servers can be full")
    }
    schedule.adversary = section["adversary"].adversary()
  }

  /// - Parameter ability: what servers cannot do, if the keys must be workers.
  private mutating func byNode<Value>(
    _ field: Field, _ unit: String, onlyWorkers ability: String? = nil, _ read: (Field) -> Value
  ) -> [NodeID: Value] {
    let (keys, example) = ability == nil ? ("nodes", "server-0") : ("workers", "worker-0")
    var values: [NodeID: Value] = [:]
    for entry in field.entries(wanted: "a mapping from \(keys) to \(unit), such as {\(example): 20}") {
      let member = field.member(entry)
      guard let id = member.nodeID(entry.key) else { continue }
      if let ability, id.role == .server { member.report("only workers \(ability)") }
      mentions.append(([id], member))
      values[id] = read(member)
    }
    return values
  }

  private func nodes(in field: Field, _ meaning: String) -> [NodeID] {
    let items = field.required("\(meaning), such as [server-0]").items()
    if items?.isEmpty == true { field.report("is empty; name at least one node") }
    return (items ?? []).compactMap { $0.required("a node, such as server-0").nodeID() }
  }

  private mutating func read(slowLinks item: Field) {
    let section = Section<String>(item, known: ["from", "to", "delay_ms"])
    let senders = nodes(in: section["from"], "the senders")
    let receivers = nodes(in: section["to"], "the receivers")
    mentions += senders.map { ([$0], section["from"]) } + receivers.map { ([$0], section["to"]) }
    let delay = section["delay_ms"].time("the additional delay")
    let links = Schedule.SlowLinks(from: senders, to: receivers, delay: delay)
    if links.isEmpty, !senders.isEmpty, !receivers.isEmpty {
      item.report("names no link; each joins a server and another node")
    }
    schedule.slowLinks.append(links)
  }

  private mutating func read(cut item: Field) {
    let section = Section<String>(item, known: ["nodes", "from_ms", "to_ms", "direction", "lossy"])
    let nodes = nodes(in: section["nodes"], "the nodes to cut off")
    mentions.append((nodes, section["nodes"]))
    let from = section["from_ms"].milliseconds(defaultValue: 0)
    let to = section["to_ms"].time("the time when it ends")
    if to < from { section["to_ms"].report("a cut from \(from) ms cannot end at \(to) ms") }
    schedule.cuts.append(
      Schedule.Cut(
        Set(nodes), from: from, to: to,
        direction: section["direction"].choice(of: Schedule.Cut.Direction.self) ?? .both,
        isLossy: section["lossy"].bool()))
  }

  private mutating func read(restart item: Field) {
    let section = Section<String>(item, known: ["node", "at_ms", "after_ms", "disk"])
    let named = section["node"].required("the node that crashes, such as server-0")
    let at = section["at_ms"].time("the time when it crashes")
    let after = section["after_ms"].milliseconds(defaultValue: 0)
    let hasDisk = section["disk"].bool()
    guard let node = named.nodeID() else { return }
    mentions.append(([node], named))
    schedule.restarts.append(Schedule.Restart(node, at: at, after: after, hasDisk: hasDisk))
  }

  func check(_ quorums: Quorums) {
    for (nodes, field) in mentions where Set(nodes).count == quorums.servers.count + quorums.workers.count {
      field.report("a cut of all nodes has no effect; name some of them")
    }
    for (nodes, field) in mentions {
      for id in nodes { field.check(id, in: quorums) }
    }
  }
}

extension Field {
  fileprivate func milliseconds(defaultValue: Double) -> Double {
    number(in: .milliseconds, defaultValue: defaultValue)
  }

  /// A required time; infinite after an error, so that no later check compares it.
  fileprivate func time(_ meaning: String) -> Double { required(meaning).milliseconds(defaultValue: .infinity) }

  fileprivate func delay(defaultValue: ClosedRange<Double>) -> ClosedRange<Double> {
    guard value != nil else { return defaultValue }
    let section = Section<String>(self, known: ["from", "to"])
    let from = section["from"].milliseconds(defaultValue: 0)
    let to = section["to"].time("the longest delay")
    guard from <= to else {
      section["to"].report("the longest delay, \(to) ms, is below the shortest, \(from) ms")
      return defaultValue
    }
    return from...to
  }

  /// A share of all messages, and the time in the field `key` that applies to them.
  fileprivate func share(and key: String, _ meaning: String) -> (share: Double, milliseconds: Double)? {
    guard value != nil else { return nil }
    let section = Section<String>(self, known: ["share", key])
    let share = section["share"].required("a share of all messages").number(in: .belowOne, defaultValue: 0)
    return (share, section[key].time(meaning))
  }

  fileprivate func adversary() -> Schedule.NetworkAdversary? {
    guard value != nil else { return nil }
    let section = Section<String>(self, known: ["delays", "hold_ms", "silent_at_gap", "silent_after_catch_ups"])
    typealias DelayedNodes = Schedule.NetworkAdversary.DelayedNodes
    let delays = section["delays"].choice(of: DelayedNodes.self) ?? DelayedNodes.none
    let gap = section["silent_at_gap"]
    let catchUps = section["silent_after_catch_ups"]
    if gap.value != nil && catchUps.value != nil {
      catchUps.report("give either silent_at_gap or silent_after_catch_ups")
    }
    let number = (gap.value == nil ? catchUps : gap).integer(in: 1...NumberBounds.maxValue, defaultValue: 1)
    let silence: Schedule.NetworkAdversary.Silence? =
      gap.value != nil ? .gap(number) : catchUps.value != nil ? .catchUps(number) : nil
    return Schedule.NetworkAdversary(
      delays: delays, hold: section["hold_ms"].milliseconds(defaultValue: 0), silence: silence)
  }

  fileprivate func nodeID() -> NodeID? { text().flatMap { nodeID($0) } }

  fileprivate func nodeID(_ name: String) -> NodeID? {
    if let id = NodeID(name.lowercased()) { return id }
    return fail("'\(name.shown())' is not the name of a node, such as server-0 or worker-0")
  }
}

extension NumberBounds {
  static let megabits = NumberBounds(1e-6...1e6, description: "a number of megabits a second from 1e-6 to 1e6")

  /// Almost three hours. Longer waits would take long to simulate, since waiting nodes retry all the time.
  static let milliseconds = NumberBounds(0...1e7, description: "a number of milliseconds from 0 to 1e7")
}
