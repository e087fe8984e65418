import ByzNumerics
import ByzProtocol

/// Passes vectors between the nodes of one host by reference: small ones in slots, and large ones as descriptors.
struct HostVectors {
  private let writer: SharedVectorWriter?
  private let reader: SharedVectorReader?
  private var files: SharedFiles
  private let byteCounts: [Int]
  private let dimension: Int

  /// - Parameter directory: where the slots are; nil if there are none.
  init(in directory: SharedDirectory?, _ codec: Codec) {
    let layout = SlotLayout(dimension: codec.dimension, slotCount: VectorKind.allCases.count * codec.retainedSteps)
    writer = directory.flatMap { SharedVectorWriter(of: codec.node, in: $0, layout: layout) }
    reader = directory.map { SharedVectorReader(in: $0, layout: layout) }
    files = SharedFiles(retaining: codec.retainedSteps)
    byteCounts = codec.vectorByteCounts
    dimension = codec.dimension
  }

  /// What tells a node of this host where to copy the vector from; nil if it must go over the socket.
  mutating func reference(toVectorOf message: Message, in slot: Message.Slot) -> [UInt8]? {
    guard case .vector(_, let step, let vector) = message, let index = SlotLayout.index(of: slot) else { return nil }
    if VectorStore.takes(vector.storedBytes.count) {
      return vector.file.flatMap { files.reference(to: $0, of: step, in: index)?.bytes }
    }
    // Slots have the size of a model.
    guard vector.quantization == nil, vector.count == dimension else { return nil }
    return writer?.reference(to: vector, of: step, in: index)?.bytes
  }

  /// Lets vectors of any steps replace those that were sent.
  mutating func releaseAll() {
    writer?.releaseSlots()
    files.releaseAll()
  }

  func copy(_ reference: VectorReference, of sender: NodeID) -> SharedVectorReader.Outcome {
    reader?.read(reference, of: sender) ?? .missing
  }

  func copy(_ reference: FileReference) -> SharedVectorReader.Outcome {
    reference.copy(havingOneOf: byteCounts).map { .read($0) } ?? .missing
  }
}
