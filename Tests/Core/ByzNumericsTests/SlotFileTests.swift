import Foundation
import TestSupport
import Testing

@testable import ByzNumerics

@Suite struct SlotFileTests {
  private func withFile(count: Int, _ body: (SlotFile, Int32) throws -> Void) throws {
    let directory = TemporaryDirectory()
    let descriptor = open(directory["slots"], O_RDWR | O_CREAT | O_EXCL, 0o600)
    defer { close(descriptor) }
    try body(SlotFile(descriptor, count: count), descriptor)
  }

  /// What another process reads from the file.
  private func read(_ descriptor: Int32, at offset: Int, count: Int) -> [Float] {
    var elements = [Float](repeating: .nan, count: count)
    #expect(pread(descriptor, &elements, 4 * count, offset) == 4 * count)
    return elements
  }

  @Test func othersSeeWhatIsWritten() throws {
    try withFile(count: 1_500) { file, descriptor in
      let numbers = (0..<1_500).map { Float($0) }
      let vectors = (0..<9).compactMap { shift in
        file.makeVector { target in for index in target.indices { target[index] = numbers[index] + Float(shift) } }
      }
      let offsets = try vectors.map { try #require(file.offset(of: $0)) }
      #expect(Set(offsets).count == 9 && offsets.allSatisfy { $0 % 4096 == 0 })
      for (shift, offset) in offsets.enumerated() {
        #expect(read(descriptor, at: offset, count: 1_500) == numbers.map { $0 + Float(shift) })
      }
    }
  }

  /// A slot is reused after its vector and all parts of it are released.
  @Test func slotsAreReused() throws {
    try withFile(count: 10) { file, _ in
      var first = file.makeVector { $0.initialize(repeating: 1) }
      let offset = try #require(first.flatMap(file.offset))
      var part = first?.part(3..<5)
      first = nil
      let second = try #require(file.makeVector { $0.initialize(repeating: 2) })
      #expect(file.offset(of: second) != offset && part?.elements == [1, 1])
      part = nil
      let third = try #require(file.makeVector { $0.initialize(repeating: 3) })
      #expect(file.offset(of: third) == offset)
    }
  }

  /// After a burst, new vectors still get memory that needs no clearing.
  @Test func aBurstLeavesMemoryForTheNext() throws {
    try withFile(count: 10) { file, _ in
      _ = (0..<20).map { _ in file.makeVector { $0.initialize(repeating: 1) } }
      for _ in 0..<9 { _ = file.makeVector { $0.initialize(repeating: 7) } }
      #expect(file.makeVector { _ in }?.elements == [Float](repeating: 7, count: 10))
    }
  }

  @Test func vectorsOfTheProcessAreElsewhere() throws {
    try withFile(count: 3) { file, _ in
      #expect(file.offset(of: Vector([1, 2, 3])) == nil)
      try withFile(count: 3) { other, _ in
        let vector = try #require(other.makeVector { $0.initialize(repeating: 0) })
        #expect(file.offset(of: vector) == nil && other.offset(of: vector) == 0)
      }
    }
  }

  @Test func aFileThatCannotGrowGivesNothing() {
    let file = SlotFile(-1, count: 3)
    #expect(file.makeVector { _ in } == nil)
  }
}
