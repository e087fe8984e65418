import CKernels

/// Labelled images in memory, with one byte for each pixel.
struct Dataset: Sendable {
  /// The row-major pixels of all images; 0 is the background.
  let pixels: [UInt8]
  let labels: [UInt8]
  let pixelsPerImage: Int

  var count: Int { labels.count }

  /// The usual normalisation: mean and standard deviation of byte / 255 over MNIST's training images.
  ///
  /// `topologies/mnist.yaml` without faults reaches an accuracy of 0.960 with it, and 0.935 with a division by 255
  /// alone.
  static let mean: Float = 0.1307
  static let standardDeviation: Float = 0.3081

  private static let inputOfByte = (0...255).map { (Float($0) / 255 - mean) / standardDeviation }

  func prefetch(image index: Int) {
    pixels.withUnsafeBufferPointer { pixels in
      let image = UnsafeBufferPointer(rebasing: pixels[index * pixelsPerImage..<(index + 1) * pixelsPerImage])
      byz_prefetch(image.baseAddress, image.count)
    }
  }

  func writeInputs(ofImage index: Int, to inputs: inout [Float], at start: Int) {
    // Slices check their bounds once, and pointers not at all.
    let first = index * pixelsPerImage
    let count = pixelsPerImage
    inputs.withUnsafeMutableBufferPointer { inputs in
      pixels.withUnsafeBufferPointer { pixels in
        Self.inputOfByte.withUnsafeBufferPointer { table in
          guard let source = UnsafeBufferPointer(rebasing: pixels[first..<first + count]).baseAddress,
            let target = UnsafeMutableBufferPointer(rebasing: inputs[start..<start + count]).baseAddress,
            let values = table.baseAddress
          else { return }
          for offset in 0..<count { target[offset] = values[Int(source[offset])] }
        }
      }
    }
  }
}

/// An error in a data file.
package struct DatasetError: Error, Equatable, CustomStringConvertible {
  /// The path of the file.
  package let file: String
  /// The problem, as a sentence without its subject.
  package let problem: String

  /// The path and the problem.
  package var description: String { "\(file): \(problem)" }
}
