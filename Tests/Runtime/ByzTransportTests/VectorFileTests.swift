import ByzSystem
import ByzVectorStore
import Foundation
import TestSupport
import Testing

@testable import ByzTransport

/// Files of vectors that pass between the processes of a node.
@Suite struct VectorFileTests {
  private static let size = 1 << 20
  private let temporary = TemporaryDirectory()

  private func file(of byte: UInt8) throws -> VectorFile {
    let file = try #require(VectorStore(.init(directory: temporary.path)).makeFile(byteCount: Self.size))
    memset(try #require(file.bytes.baseAddress), Int32(byte), Self.size)
    return file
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
    for file in files { file.bytes[0] = 9 }
    #expect(received.map(\.bytes.first) == [3, 9, 9, 4])
  }
}
