import CKernels
import Foundation
import Testing

@testable import ByzNumerics

struct HalfTests {
  /// The nearest value in half precision. Of two equally near ones, that with the last bit 0.
  private func nearest(_ element: Float) -> Float {
    let below = Float(bitPattern: element.bitPattern & 0xFFFF_0000)
    let above = Float(bitPattern: (element.bitPattern & 0xFFFF_0000) &+ 0x1_0000)
    if element == below || above.isInfinite { return below }
    let down = abs(Double(element) - Double(below))
    let up = abs(Double(above) - Double(element))
    if down == up { return below.bitPattern & 0x1_0000 == 0 ? below : above }
    return down < up ? below : above
  }

  @Test(arguments: [0, 1, 7, 15, 16, 17, 33, 1000]) func roundsToTheNearest(length: Int) {
    var generator = SeededGenerator(seed: UInt64(length))
    var elements = (0..<length).map { _ in
      Float(bitPattern: UInt32(truncatingIfNeeded: generator.next()))
    }.map { $0.isFinite ? $0 : 1.5 }
    let special: [Float] = [
      0, -0, 1, 1.00390625, 1.01171875, .greatestFiniteMagnitude, -.greatestFiniteMagnitude, .leastNonzeroMagnitude,
    ]
    for (index, element) in special.enumerated() where index < length { elements[index] = element }
    let expected = elements.map(nearest)
    for set in sets {
      var rounded = [Float](repeating: 0, count: length)
      var halves = [UInt16](repeating: 0, count: length)
      var read = rounded
      byz_round_to_half(set, elements, length, &rounded)
      byz_write_half(set, elements, length, &halves)
      byz_read_half(set, halves, length, &read)
      #expect(rounded.map(\.bitPattern) == expected.map(\.bitPattern), "\(set)")
      #expect(read.map(\.bitPattern) == expected.map(\.bitPattern), "\(set)")
    }
  }

  @Test func nonfiniteElementsRemainNonfinite() {
    let bad: [Float] = [.nan, -.nan, .signalingNaN, .infinity, -.infinity, Float(bitPattern: 0x7FFF_FFFF)]
    for set in sets {
      // Some in the loop over registers, and some after it.
      let elements = Array(repeating: bad, count: 5).flatMap(\.self)
      var rounded = [Float](repeating: 0, count: elements.count)
      byz_round_to_half(set, elements, elements.count, &rounded)
      #expect(rounded.allSatisfy { !$0.isFinite }, "\(set)")
    }
  }

  @Test func vectorsAreRestoredFromTwoBytesPerElement() {
    let vector = Vector([1.2345678, -3e38, 0.1])
    let bytes = UnsafeMutableRawBufferPointer.allocate(byteCount: 14, alignment: 2)
    defer { bytes.deallocate() }
    vector.writeHalf(to: UnsafeMutableRawBufferPointer(rebasing: bytes[..<6]))
    #expect(Vector(half: UnsafeRawBufferPointer(rebasing: bytes[..<6])) == vector.roundedToHalf())
    // Frames can begin at odd addresses.
    bytes[7..<13].copyBytes(from: bytes[..<6])
    #expect(Vector(half: UnsafeRawBufferPointer(rebasing: bytes[7..<13])) == vector.roundedToHalf())
    // Keeping the last element exact takes two more bytes.
    let exact = Vector([vector.roundedToHalf()[0], vector.roundedToHalf()[1], vector[2]])
    vector.writeHalf(to: UnsafeMutableRawBufferPointer(rebasing: bytes[..<8]), keeping: 1)
    #expect(Vector(half: UnsafeRawBufferPointer(rebasing: bytes[..<8]), keeping: 1) == exact)
    #expect(vector.roundedToHalf(keeping: 1) == exact && exact.isRoundedToHalf(keeping: 1) && !exact.isRoundedToHalf())
    #expect(vector.roundedToHalf().distance(to: vector) <= 0.004 * vector.norm)
    #expect(vector.roundedToHalf().roundedToHalf() == vector.roundedToHalf())
  }
}
