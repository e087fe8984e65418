import ByzNumerics
import ByzProtocol
import ByzSystem
import Glibc

final class SharedVectorWriter {
  private struct Slot {
    /// Only for its identity: the file has a copy.
    weak var vector: Vector?
    let step: Int
    let serial: UInt64
  }

  private let descriptor: OwnedDescriptor
  private let layout: SlotLayout
  private var slots: [Int: Slot] = [:]
  /// The last serial number. It starts from the clock, and so exceeds the numbers of earlier processes.
  private var serial = UInt64(nanoseconds(of: CLOCK_REALTIME))
  private var isBroken = false

  /// Nil if no file can be created. Vectors are then sent over the sockets.
  init?(of node: NodeID, in directory: SharedDirectory, layout: SlotLayout) {
    // Peers use the file of an earlier process until they find the new one.
    directory.remove(fileOf: node)
    guard let file = directory.open(fileOf: node, .writeOnly, options: [.create, .exclusiveCreate]) else { return nil }
    descriptor = file
    self.layout = layout
    // The system allocates memory only for pages that are written.
    guard (try? file.borrowed.resize(to: Int64(layout.fileBytes))) != nil else { return nil }
  }

  /// Writes `vector` to `slot`, unless it is already there.
  ///
  /// - Returns: nil if the vector must be sent over the socket: memory ran out, or the slot has another vector of this
  ///   step or a newer one, which peers may not have read.
  func reference(to vector: Vector, of step: Int, in slot: Int) -> VectorReference? {
    guard isLinked else { return nil }
    if let held = slots[slot], held.step >= step {
      return held.vector === vector ? VectorReference(slot: slot, serial: held.serial) : nil
    }
    guard !isBroken else { return nil }
    serial += 1
    // Writing destroys the previous vector in the slot, even if it fails.
    slots[slot] = nil
    guard write(vector, serial: serial, at: layout.offset(of: slot)) else {
      isBroken = true
      return nil
    }
    slots[slot] = Slot(vector: vector, step: step, serial: serial)
    return VectorReference(slot: slot, serial: serial)
  }

  /// Lets vectors of any steps replace those in the slots.
  func releaseSlots() { slots = [:] }

  /// Whether the file still has its name, by which restarted peers find it. systemd removes a user's files in memory
  /// when the user logs out elsewhere.
  private var isLinked: Bool {
    var status = stat()
    return fstat(descriptor.rawValue, &status) == 0 && status.st_nlink > 0
  }

  private func write(_ vector: Vector, serial: UInt64, at offset: Int) -> Bool {
    // Without the old serial number, no peer reads a partly written vector.
    let end = offset + layout.serialOffset
    return withUnsafeBytes(of: UInt64(0)) { write($0, at: end) }
      && vector.withUnsafeBufferPointer { write(UnsafeRawBufferPointer($0), at: offset) }
      && withUnsafeBytes(of: serial) { write($0, at: end) }
  }

  private func write(_ bytes: UnsafeRawBufferPointer, at offset: Int) -> Bool {
    (try? descriptor.borrowed.writeAll(toAbsoluteOffset: Int64(offset), bytes)) != nil
  }
}
