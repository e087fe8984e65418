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

  /// It has its own process, since the limit on descriptors applies to all threads.
  @Test func aFileWaitsForAFreeDescriptor() async {
    await #expect(processExitsWith: .success) {
      let ends = try OwnedDescriptor.socketPair()
      let here = Channel(ends.0)
      let there = Channel(ends.1)
      let payload = SharedBytes(try VectorFileTests().file(of: 7))
      try #require(try there.write(ChannelMessage(kind: .message, payload: payload)))
      let early = try withoutFreeDescriptors { try here.next() }
      #expect(early == nil)
      let received = try #require(try here.next()?.payload)
      #expect(received.bytes.last == 7)
      withExtendedLifetime((received, there)) {}
    }
  }
}

/// Runs `body` while this process can get no new descriptor. Unlike a full table of descriptors, a limit of 0 also
/// holds if another thread closes one.
private func withoutFreeDescriptors<Value>(_ body: () throws -> Value) throws -> Value {
  // An exit test begins while the main thread is still on its way into `dispatch_main`. There Dispatch opens an eventfd
  // for the main queue, and traps if it cannot. This function of Dispatch opens it now, and it is opened only once.
  if let openHandle = dlsym(dlopen(nil, RTLD_NOW), "_dispatch_get_main_queue_handle_4CF") {
    _ = unsafeBitCast(openHandle, to: (@convention(c) () -> Int32).self)()
  }
  let resource = __rlimit_resource_t(RLIMIT_NOFILE.rawValue)
  var usual = rlimit()
  try #require(getrlimit(resource, &usual) == 0)
  var exhausted = rlimit(rlim_cur: 0, rlim_max: usual.rlim_max)
  try #require(setrlimit(resource, &exhausted) == 0)
  defer { setrlimit(resource, &usual) }
  return try body()
}
