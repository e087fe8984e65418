import ByzSystem
import ByzText
import Foundation

extension Safetensors {
  enum ElementType: String {
    case float64 = "F64"
    case float32 = "F32"
    case float16 = "F16"
    case bfloat16 = "BF16"
    case int64 = "I64"
    case int32 = "I32"
    case int16 = "I16"
    case int8 = "I8"
    case uint8 = "U8"
    case bool = "BOOL"

    var bytes: Int {
      switch self {
      case .float64, .int64: 8
      case .float32, .int32: 4
      case .float16, .bfloat16, .int16: 2
      case .int8, .uint8, .bool: 1
      }
    }
  }

  struct Tensor<Elements> {
    let name: ExactText
    let type: ElementType
    let shape: [Int]
    /// The bytes, or their positions in a file.
    let elements: Elements

    func with<Other>(_ elements: Other) -> Tensor<Other> {
      Tensor<Other>(name: name, type: type, shape: shape, elements: elements)
    }
  }

  /// A header that has one meaning: each name is there once, and each byte after it belongs to exactly one tensor.
  ///
  /// `_model/safetensors.py` must accept the same headers.
  struct Header {
    private(set) var metadata: [ExactText: String] = [:]
    private(set) var tensors: [ExactText: Tensor<Range<Int>>] = [:]

    private static let metadataKey: ExactText = "__metadata__"
    private static let maxDimensions = 64
    private static let maxElements = Double(1 << 48)

    /// - Parameter elements: the positions in the file that follow the header.
    /// - Throws: what is wrong, as a sentence about the file.
    init(_ text: Data, before elements: Range<Int>) throws(Failure) {
      let value: StrictJSON
      do { value = try StrictJSON(text) } catch { throw Failure(description: "its header \(error)") }
      guard text.first == UInt8(ascii: "{"), var members = value.members else {
        throw Failure(description: "its header does not begin with {")
      }
      if let written = members.removeValue(forKey: Self.metadataKey) {
        metadata = written.members?.compactMapValues { $0.text?.text } ?? [:]
        guard metadata.count == written.members?.count else { throw Failure(description: "its metadata are not texts") }
      }
      for (name, entry) in members { tensors[name] = try Self.tensor(name, entry, from: elements.lowerBound) }
      let ordered = tensors.values.sorted {
        ($0.elements.lowerBound, $0.elements.count) < ($1.elements.lowerBound, $1.elements.count)
      }
      var end = elements.lowerBound
      for tensor in ordered {
        guard tensor.elements.lowerBound == end else {
          throw Failure(description: "its tensor \(tensor.name) does not start at the end of the previous one")
        }
        end = tensor.elements.upperBound
      }
      guard end == elements.upperBound else {
        throw Failure(description: "it is cut short, or something follows its last tensor")
      }
    }

    private static func tensor(
      _ name: ExactText, _ entry: StrictJSON, from start: Int
    ) throws(Failure) -> Tensor<Range<Int>> {
      guard let fields = entry.members, fields.count == 3,
        let type = ElementType(rawValue: fields["dtype"]?.text?.text ?? ""),
        let shape = fields["shape"]?.items(\.number), shape.count <= maxDimensions,
        shape.map({ Double(max($0, 1)) }).reduce(1, *) < maxElements,
        let offsets = fields["data_offsets"]?.items(\.number), offsets.count == 2,
        offsets[1] - offsets[0] == shape.reduce(type.bytes, *)
      else { throw Failure(description: "its tensor \(name) has no valid type, shape and offsets") }
      return Tensor(name: name, type: type, shape: shape, elements: start + offsets[0]..<start + offsets[1])
    }

    /// The header of a file that has `tensors` in this order.
    static func text(of tensors: [Tensor<UnsafeRawBufferPointer>], metadata: [ExactText: String]) -> Data {
      var members = [metadataKey: StrictJSON.object(metadata.mapValues { .text(ExactText($0)) })]
      var offset = 0
      for tensor in tensors {
        let end = offset + tensor.elements.count
        members[tensor.name] = .object([
          "dtype": .text(ExactText(tensor.type.rawValue)), "shape": .list(tensor.shape.map { .number($0) }),
          "data_offsets": .list([.number(offset), .number(end)]),
        ])
        offset = end
      }
      let text = Data(StrictJSON.object(members).written.utf8)
      // Padding aligns the elements to 8 bytes.
      return text + Data(repeating: 0x20, count: (8 - text.count % 8) % 8)
    }
  }
}
