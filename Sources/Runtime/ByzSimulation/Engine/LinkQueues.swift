import ByzProtocol

/// The capacity of each link. Further messages wait in an `Outbox`, as they do in a real node whose socket is full.
struct LinkQueues<Slot: Equatable, Item> {
  private let nodes: Int
  private let capacity: Int
  private var inFlight: [Int]
  /// The message of a ticket may have arrived already.
  private var outboxes: [Int: Outbox<Slot, EventQueue<Item>.Ticket>] = [:]

  init(nodes: Int, capacity: Int) {
    self.nodes = nodes
    self.capacity = capacity
    inFlight = Array(repeating: 0, count: nodes * nodes)
  }

  /// Puts a message on a link, so that it arrives at `time` in `queue`.
  ///
  /// - Returns: the message in `slot` that it replaces, if any. It then arrives at that one's time.
  mutating func send(
    _ item: Item, from sender: Int, to receiver: Int, in slot: Slot, atMost maxCount: Int = 1,
    arrivingAt time: VirtualTime,
    in queue: inout EventQueue<Item>
  ) -> Item? {
    let link = sender * nodes + receiver
    if inFlight[link] > capacity, let ticket = outboxes[link]?.makeRoom(in: slot, atMost: maxCount),
      let previous = queue.replace(ticket, with: item)
    {
      outboxes[link]?.put(ticket, in: slot, atMost: maxCount)
      return previous
    }
    let ticket = queue.insert(item, at: time)
    inFlight[link] += 1
    if inFlight[link] > capacity { outboxes[link, default: Outbox()].put(ticket, in: slot, atMost: maxCount) }
    return nil
  }

  mutating func arrive(from sender: Int, at receiver: Int) { inFlight[sender * nodes + receiver] -= 1 }
}
