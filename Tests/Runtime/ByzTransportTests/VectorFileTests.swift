import ByzNumerics
import ByzSystem
import Foundation
import TestSupport
import Testing

@testable import ByzTransport

/// Files of vectors that pass between the processes of a host.
@Suite struct VectorFileTests {
  private static let size = 1 << 20
  private let temporary = TemporaryDirectory()

  private func file(of byte: UInt8) throws -> VectorFile {
    let file = try #require(VectorStore(.init(directory: temporary.path)).makeFile(byteCount: Self.size))
    memset(try #require(file.bytes.baseAddress), Int32(byte), Self.size)
    return file
  }

  @Test func aPeerThatChangesOrTruncatesItsFileDoesNoHarm() throws {
    let file = try file(of: 1)
    let reference = try #require(FileReference(to: file).bytes.withUnsafeBytes { FileReference($0) })
    let copy = try #require(reference.copy(havingOneOf: [Self.size]))
    file.bytes[0] = 2
    try #require(ftruncate(file.descriptor, 10) == 0)
    #expect(copy.bytes.first == 1 && copy.bytes.last == 1)
    #expect(reference.copy(havingOneOf: [Self.size]) == nil)
  }

  @Test func aReferenceLeadsToItsOwnVectorOnly() throws {
    let first = try file(of: 1)
    let second = try file(of: 2)
    func copy(_ descriptor: Int32, size: Int = Self.size) -> SharedBytes? {
      FileReference(process: getpid(), descriptor: descriptor, byteCount: size, serial: first.serial)
        .copy(havingOneOf: [Self.size, Self.size / 2])
    }
    // A file with a name, such as a key, is never read.
    let path = temporary["named"]
    try Data(contentsOf: URL(filePath: first.path)).write(to: URL(filePath: path))
    let named = try FileHandle(forReadingFrom: URL(filePath: path))
    let pipe = Pipe()
    for descriptor in [second.descriptor, named.fileDescriptor, pipe.fileHandleForReading.fileDescriptor, -1] {
      #expect(copy(descriptor) == nil)
    }
    #expect(copy(first.descriptor, size: Self.size / 2) == nil && copy(first.descriptor, size: .min) == nil)
    #expect(copy(first.descriptor) != nil)
    withExtendedLifetime((first, second, named, pipe)) {}
  }

  /// Gathers are rare, so no later vector would take the slot of a gather's model.
  @Test func aFileIsKeptForTheRetainedSteps() throws {
    var shared = SharedFiles(retaining: 3)
    weak var observed: VectorFile?
    do {
      let gathered = try file(of: 1)
      observed = gathered
      #expect(shared.reference(to: gathered, of: 9, in: 6) != nil)
    }
    #expect(try shared.reference(to: file(of: 2), of: 9, in: 6) == nil)
    #expect(try shared.reference(to: file(of: 2), of: 11, in: 2) != nil && observed != nil)
    #expect(try shared.reference(to: file(of: 2), of: 12, in: 0) != nil && observed == nil)
  }

  @Test func aChannelPassesFilesWithoutCopies() throws {
    var ends: [Int32] = [0, 0]
    try #require(socketpair(AF_UNIX, Int32(SOCK_STREAM.rawValue), 0, &ends) == 0)
    let here = Channel(OwnedDescriptor(FileDescriptor(rawValue: ends[0])))
    let there = Channel(OwnedDescriptor(FileDescriptor(rawValue: ends[1])))
    let files = try [file(of: 1), file(of: 2)]
    let payloads = [SharedBytes([3]), SharedBytes(files[0]), SharedBytes(files[1]), SharedBytes([4])]
    for payload in payloads { #expect(try there.write(ChannelMessage(kind: .message, payload: payload))) }
    let received = try payloads.map { _ in try #require(try here.next()?.payload) }
    #expect(received.map(\.bytes.last) == [3, 1, 2, 4])
    #expect(received.map(\.file?.serial) == [nil, files[0].serial, files[1].serial, nil])
  }
}
