import Foundation
import Testing

@testable import ByzModels

/// A modification of a directory with five valid training images, and the expected error.
struct BadFile: CustomTestStringConvertible, Sendable {
  let testDescription: String
  /// The file that the error must name.
  let file: String
  /// The text of the error, with FOLDER for the directory.
  let problem: String
  let spoil: @Sendable (MNISTDirectory) throws -> Void

  init(
    _ testDescription: String, _ file: String, _ problem: String,
    spoil: @escaping @Sendable (MNISTDirectory) throws -> Void
  ) {
    self.testDescription = testDescription
    self.file = file
    self.problem = problem
    self.spoil = spoil
  }
}

private let images = MNISTDirectory.imagesName
private let labels = MNISTDirectory.labelsName
private let noise = MNISTTests.pixels

private let badFiles = [
  BadFile("no images", images, "does not exist, with or without .gz") { try $0.remove(images) },
  BadFile("no labels", labels, "does not exist, with or without .gz") { try $0.remove(labels) },
  BadFile("an empty file", images, "is truncated: it ends in the header") { try $0.write([], to: images) },
  BadFile("half a header", images, "is truncated: it ends in the header") {
    try $0.change(images) { Array($0.prefix(10)) }
  },
  BadFile("labels for images", images, "begins with 0x00000801, not with 0x00000803 as an IDX file of images") {
    try $0.write(MNISTDirectory.labels([1, 2, 3]), to: images)
  },
  BadFile("a text", labels, "begins with 0x68656c6c, not with 0x00000801 as an IDX file of labels") {
    try $0.write(Array("hello".utf8), to: labels)
  },
  BadFile("another size", images, "has images of 32 x 28 bytes, not 28 x 28") {
    try $0.write(MNISTDirectory.images(noise, rows: 32), to: images)
  },
  BadFile("an absurd size", images, "has images of 4294967295 x 4294967295 bytes, not 28 x 28") {
    try $0.write(MNISTDirectory.idx(magic: 0x803, sizes: [1, 0xFFFF_FFFF, 0xFFFF_FFFF], bytes: []), to: images)
  },
  BadFile("an absurd count", images, "has a count of 4294967295 images, more than the maximum of 16777216") {
    try $0.write(MNISTDirectory.idx(magic: 0x803, sizes: [0xFFFF_FFFF, 28, 28], bytes: noise), to: images)
  },
  BadFile("half an image", images, "is truncated: it ends after 2 of 5 images") {
    try $0.change(images) { Array($0.prefix(16 + 784 * 5 / 2)) }
  },
  BadFile("a missing label", labels, "is truncated: it ends after 4 of 5 labels") {
    try $0.change(labels) { $0.dropLast() }
  },
  BadFile("one byte too many", images, "continues after its 5 images") {
    try $0.change(images) { $0 + [0] }
  },
  BadFile("fewer labels", labels, "has 3 labels for the 5 images of FOLDER/\(images)") {
    try $0.write(MNISTDirectory.labels([1, 2, 3]), to: labels)
  },
  BadFile("a label that is no digit", labels, "has the label 10 at index 2; labels are 0 to 9") {
    try $0.write(MNISTDirectory.labels([9, 0, 10, 11, 4]), to: labels)
  },
  BadFile("a directory", images, "is not a file") {
    try $0.remove(images)
    try FileManager.default.createDirectory(atPath: $0.file(images), withIntermediateDirectories: false)
  },
  BadFile("gzip without its checksum", images + ".gz", "is truncated: the gzip checksum is missing") {
    try $0.write(MNISTDirectory.images(noise), to: images, compressed: true)
    try $0.change(images + ".gz") { $0.dropLast(8) }
  },
  BadFile("gzip with a wrong checksum", images + ".gz", "cannot be read: incorrect data check") {
    try $0.write(MNISTDirectory.images(noise), to: images, compressed: true)
    try $0.change(images + ".gz") { $0.dropLast(8) + [1, 2, 3, 4] + $0.suffix(4) }
  },
]

@Suite struct BadMNISTFileTests {
  @Test(arguments: badFiles) func isRejectedWithAReason(bad: BadFile) throws {
    let directory = try MNISTDirectory(pixels: noise, labels: MNISTTests.labels)
    try bad.spoil(directory)
    let expected = DatasetError(
      file: directory.file(bad.file), problem: bad.problem.replacingOccurrences(of: "FOLDER", with: directory.path))
    #expect(throws: expected) { try MNIST.load(.training, in: directory.path) }
  }

  @Test func truncatedCompressedFileIsRejected() throws {
    let directory = try MNISTDirectory(pixels: noise, labels: MNISTTests.labels, compressed: true)
    try directory.change(images + ".gz") { Array($0.prefix($0.count / 2)) }
    // The number of readable images depends on the compressor.
    let error = try #require(throws: DatasetError.self) { try MNIST.load(.training, in: directory.path) }
    #expect(error.problem.hasPrefix("is truncated: it ends after "))
  }

  @Test func imageOutsideTheFileIsRejected() throws {
    let directory = try MNISTDirectory(pixels: noise, labels: MNISTTests.labels)
    let expected = DatasetError(file: directory.file(images), problem: "has no image 5, only 5 images")
    #expect(throws: expected) { try MNIST.load(.training, in: directory.path, keeping: [0, 5]) }
    #expect(throws: DatasetError.self) { try MNIST.load(.training, in: directory.path, keeping: [-1]) }
  }

  @Test func errorReadsAsPathAndProblem() {
    #expect(DatasetError(file: "a/b", problem: "is missing").description == "a/b: is missing")
  }
}
