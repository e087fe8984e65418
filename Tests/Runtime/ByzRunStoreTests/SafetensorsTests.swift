import ByzModels
import ByzNumerics
import Foundation
import TestSupport
import Testing

@testable import ByzRunStore

@Suite struct SafetensorsTests {
  private let temporary = TemporaryDirectory()
  private var path: String { temporary["model.safetensors"] }

  private func read(_ architecture: Architecture) throws -> Vector {
    try Safetensors.File(Data(contentsOf: URL(filePath: path)), path: path).model(architecture.parameters)
  }

  @Test func readsWhatItWrites() throws {
    for architecture in Architecture.allCases {
      let parameters = architecture.parameters.initialParameters(seed: 5)
      try Safetensors.write([.init(vector: parameters, tensors: architecture.parameters)], to: path)
      #expect(try read(architecture) == parameters)
    }
  }

  /// The format's own terms: a length, a header of that length, elements at the offsets that the header gives.
  @Test func isLaidOutAsTheFormatSays() throws {
    let parameters = Architecture.logistic.parameters.initialParameters(seed: 5)
    try Safetensors.write([.init(vector: parameters, tensors: Architecture.logistic.parameters)], to: path)
    let data = try Data(contentsOf: URL(filePath: path))
    let length = Int(data[0]) + Int(data[1]) << 8
    #expect(data[2..<8].allSatisfy { $0 == 0 } && (8 + length) % 8 == 0)
    let header = try #require(
      try JSONSerialization.jsonObject(with: data[8..<8 + length]) as? [String: [String: Any]])
    let bias = try #require(header["linear1.bias"])
    #expect(bias["dtype"] as? String == "F32" && bias["shape"] as? [Int] == [10])
    let offsets = try #require(bias["data_offsets"] as? [Int])
    #expect(offsets == [4 * 7840, 4 * 7850] && data.count == 8 + length + 4 * 7850)
    let first = data[(8 + length + offsets[0])...].prefix(4).reversed().reduce(UInt32(0)) { $0 << 8 | UInt32($1) }
    #expect(Float(bitPattern: first) == parameters[7840])
  }

  @Test func rejectsOtherCheckpoints() throws {
    try Safetensors.write(
      [.init(vector: Architecture.mlp.parameters.initialParameters(seed: 5), tensors: Architecture.mlp.parameters)],
      to: path)
    let whole = try Data(contentsOf: URL(filePath: path))
    #expect(throws: Safetensors.Malformed.self) { try read(.logistic) }
    for count in [0, 7, 8, 100, whole.count - 1] {
      try whole.prefix(count).write(to: URL(filePath: path))
      #expect(throws: (any Error).self, "the first \(count) bytes") {
        try read(.mlp)
      }
    }
    // Offsets may be so large that adding to them overflows.
    let header = String(decoding: whole.prefix(2_000), as: UTF8.self)
    let offsets = try #require(header.firstMatch(of: #/"data_offsets":\[0,(\d+)\]/#))
    let length = whole.prefix(2).enumerated().reduce(0) { $0 + Int($1.element) << (8 * $1.offset) }
    let forged = String(decoding: whole[8..<8 + length], as: UTF8.self)
      .replacing(offsets.output.0, with: "\"data_offsets\":[\(Int.max),\(offsets.output.1)]")
    var size = Data((0..<8).map { UInt8(truncatingIfNeeded: forged.utf8.count >> (8 * $0)) })
    size += Data(forged.utf8) + whole.dropFirst(8 + length)
    try size.write(to: URL(filePath: path))
    #expect(throws: Safetensors.Malformed.self) { try read(.mlp) }
    try (Data(repeating: 0xFF, count: 8) + whole.dropFirst(8)).write(to: URL(filePath: path))
    #expect(throws: Safetensors.Malformed.self) { try read(.mlp) }
  }
}
