/// Items that a receiver does not accept yet. A full slot drops its oldest item for a new one (`Message.slot`).
@usableFromInline package struct Outbox<Slot: Equatable, Item> {
  @usableFromInline var waiting: [(slot: Slot, item: Item)] = []

  package init() {}

  package var isEmpty: Bool { waiting.isEmpty }

  /// The item that `flush` passes next.
  @inlinable package var first: Item? { waiting.first?.item }

  @inlinable package mutating func removeFirst() { waiting.removeFirst() }

  @inlinable package func contains(_ slot: Slot) -> Bool { waiting.contains { $0.slot == slot } }

  /// Removes and returns the oldest item in `slot`, if that has `maxCount` items.
  @inlinable @discardableResult
  package mutating func makeRoom(in slot: Slot, atMost maxCount: Int) -> Item? {
    let indices = waiting.indices.filter { waiting[$0].slot == slot }
    return indices.count < maxCount ? nil : waiting.remove(at: indices[0]).item
  }

  @inlinable package mutating func put(_ item: Item, in slot: Slot, atMost maxCount: Int = 1) {
    makeRoom(in: slot, atMost: maxCount)
    waiting.append((slot, item))
  }

  /// Passes items to `takes`, oldest first, until it returns false.
  @inlinable package mutating func flush(_ takes: (Item, Slot) throws -> Bool) rethrows {
    while let next = waiting.first, try takes(next.item, next.slot) { waiting.removeFirst() }
  }
}
