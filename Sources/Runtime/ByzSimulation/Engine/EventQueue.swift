import HeapModule

/// A priority queue of future events. Events of the same time keep their order.
///
/// The heap consists of small entries. The events themselves do not move.
struct EventQueue<Element> {
  struct Ticket {
    fileprivate let slot: Int
    fileprivate let sequence: Int
  }

  private struct Entry: Comparable {
    let time: VirtualTime
    let sequence: Int
    let slot: Int

    static func < (left: Entry, right: Entry) -> Bool { (left.time, left.sequence) < (right.time, right.sequence) }
  }

  private var heap = Heap<Entry>()
  private var slots: [(sequence: Int, event: Element?)] = []
  private var freeSlots: [Int] = []
  private var nextSequence = 0

  @discardableResult
  mutating func insert(_ event: Element, at time: VirtualTime) -> Ticket {
    let slot = freeSlots.popLast() ?? slots.count
    if slot == slots.count { slots.append((-1, nil)) }
    slots[slot] = (nextSequence, event)
    let ticket = Ticket(slot: slot, sequence: nextSequence)
    heap.insert(Entry(time: time, sequence: nextSequence, slot: slot))
    nextSequence += 1
    return ticket
  }

  /// Replaces an event, and keeps its time. Returns nil if it has already left the queue.
  mutating func replace(_ ticket: Ticket, with event: Element) -> Element? {
    guard slots[ticket.slot].sequence == ticket.sequence, let previous = slots[ticket.slot].event else { return nil }
    slots[ticket.slot].event = event
    return previous
  }

  mutating func next() -> (time: VirtualTime, event: Element)? {
    guard let first = heap.popMin(), let event = slots[first.slot].event else { return nil }
    slots[first.slot] = (-1, nil)
    freeSlots.append(first.slot)
    return (first.time, event)
  }
}
