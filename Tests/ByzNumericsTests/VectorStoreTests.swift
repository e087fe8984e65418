import Foundation
import Testing

@testable import ByzNumerics

@Suite final class VectorStoreTests {
  private let directory = NSTemporaryDirectory() + "byzsgd-\(UUID().uuidString)"

  init() throws { try FileManager.default.createDirectory(atPath: directory, withIntermediateDirectories: false) }

  deinit { try? FileManager.default.removeItem(atPath: directory) }

  @Test func aFileHasNoNameAndItsSpaceIsReserved() throws {
    let store = VectorStore(in: directory, headroom: 0)
    let file = try #require(store.makeFile(byteCount: 1 << 20))
    var status = stat()
    #expect(fstat(file.descriptor, &status) == 0 && status.st_blocks * 512 >= 1 << 20 && status.st_mode & 0o077 == 0)
    #expect(try FileManager.default.contentsOfDirectory(atPath: directory).isEmpty)
    file.bytes[5] = 7
    #expect(try Data(contentsOf: URL(filePath: file.path))[5] == 7)
    #expect(store.makeFile(byteCount: 1_000) == nil && store.failure == nil)
  }

  @Test func theHeadroomStaysFree() {
    let store = VectorStore(in: directory, headroom: 1 << 60)
    #expect(store.makeFile(byteCount: 1 << 20) == nil)
    #expect(store.failure == "cannot keep another vector of 1048576 bytes in \(directory): No space left on device")
  }

  /// An odd number of elements in half precision leaves the exact ones unaligned.
  @Test(arguments: [0, 3]) func aVectorInHalfPrecisionBehavesLikeItsDecoding(exact: Int) throws {
    var generator = SeededGenerator(seed: 1)
    let full = Vector((0..<270_000).map { _ in generator.normal() })
    let store = VectorStore(in: directory, headroom: 0)
    let file = try #require(store.makeFile(byteCount: 2 * (full.count + exact)))
    full.writeHalf(to: file.bytes, keeping: exact)
    let (half, rounded) = (Vector(halfIn: file, keeping: exact), full.roundedToHalf(keeping: exact))
    #expect(half == rounded && half != full && half.hashValue == rounded.hashValue && half.file === file)
    #expect(half.isFinite && half.norm == rounded.norm && half.distance(to: full) == rounded.distance(to: full))
    #expect(half.adding(2, times: half) == rounded.adding(2, times: rounded))
    #expect(half.projection(seed: 1) == rounded.projection(seed: 1) && half.isRoundedToHalf(keeping: exact))
    for range in [0..<0, 1..<10, 5..<full.count - exact, full.count - 7..<full.count, full.count - 1..<full.count] {
      #expect(half.part(range) == rounded.part(range) && half.part(range).file == nil, "\(range)")
      #expect(range.suffix(9).allSatisfy { half[$0] == rounded[$0] })
    }
    #expect(half.elements == rounded.elements)
    file.bytes.storeBytes(of: 0x7F80, toByteOffset: file.bytes.count - 2, as: UInt16.self)
    #expect(!Vector(halfIn: file, keeping: exact).isFinite)
  }
}
