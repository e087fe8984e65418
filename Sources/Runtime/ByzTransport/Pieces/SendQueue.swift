import ByzProtocol

/// The messages that wait for one link, in order. Large vectors leave in `Pieces`, as the peer's credit permits.
struct SendQueue {
  private var outbox = Outbox<Message.Slot, OutgoingMessage>()
  /// These overtake the others, also between two pieces.
  private var urgent = Outbox<Message.Slot, OutgoingMessage>()
  /// The vector that is partly sent. A newer one does not replace it, or none might ever arrive over a slow link.
  private var current: (message: OutgoingMessage, offset: Int)?
  /// The sequence numbers of the last piece that was sent, and of the last that the peer has read.
  private var sent: UInt64 = 0
  private var credited: UInt64 = 0
  /// This node's newest credit for the peer. It overtakes all else: both ends may be waiting for one.
  var credit: OutgoingMessage?

  /// Whether a message can leave as soon as the socket has room.
  var isReady: Bool {
    credit != nil || !urgent.isEmpty || (current == nil ? !outbox.isEmpty : sent - credited < Pieces.window)
  }

  /// Whether nothing waits, and the peer owes no credit. Pieces without one may still be at a forwarder.
  var isIdle: Bool { current == nil && outbox.isEmpty && urgent.isEmpty && sent - credited < Pieces.creditInterval }

  mutating func put(_ message: OutgoingMessage, in slot: Message.Slot, atMost maxCount: Int) {
    if message.isUrgent {
      urgent.put(message, in: slot, atMost: maxCount)
    } else {
      outbox.put(message, in: slot, atMost: maxCount)
    }
  }

  mutating func receiveCredit(upTo sequence: UInt64) {
    if sequence <= sent { credited = max(credited, sequence) }
  }

  /// Forgets the old connection, with which pieces and credits may be lost. The peer requests the broken vector again.
  mutating func reconnect() {
    current = nil
    credited = sent
  }

  /// Passes messages to `send` until it returns false, or none is ready.
  mutating func flush(_ send: (OutgoingMessage) throws -> Bool) throws {
    if let owed = credit {
      guard try send(owed) else { return }
      credit = nil
    }
    try urgent.flush { message, _ in try send(message) }
    while urgent.isEmpty, isReady {
      if let (message, offset) = current {
        guard try send(message.piece(at: offset, sequence: sent + 1)) else { return }
        sent += 1
        let next = offset + Pieces.length
        current = next < message.divided?.bytes.count ?? 0 ? (message, next) : nil
      } else if let message = outbox.first {
        if message.divided != nil { current = (message, 0) } else if try !send(message) { return }
        outbox.removeFirst()
      }
    }
  }
}
