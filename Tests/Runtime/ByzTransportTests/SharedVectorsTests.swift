import ByzNumerics
import ByzProtocol
import Foundation
import TestSupport
import Testing

@testable import ByzTransport

/// Vectors that nodes of a host share in files.
@Suite(.timeLimit(.minutes(10))) struct SharedVectorsTests {
  private let directory = TemporaryDirectory()
  private let shared: SharedDirectory
  private let layout = SlotLayout(dimension: 10_000, slotCount: 9)
  private let peers: SharedVectorReader

  init() throws {
    shared = try Self.share(in: directory)
    peers = SharedVectorReader(in: shared, layout: layout)
  }

  /// Makes a directory for vectors beside the sockets in `directory`.
  private static func share(in directory: TemporaryDirectory) throws -> SharedDirectory {
    Transport.shareVectors(besideSocketsIn: directory.path)
    return try #require(SharedDirectory(besideSocketAt: "ipc://\(directory.path)/0", dimension: 10_000))
  }

  private func own(_ node: NodeID = .worker(0)) throws -> SharedVectorWriter {
    try #require(SharedVectorWriter(of: node, in: shared, layout: layout))
  }

  private func read(_ reference: VectorReference) -> SharedVectorReader.Outcome {
    peers.read(reference, of: .worker(0))
  }

  // MARK: Writing and reading

  /// An odd number of elements ends in the middle of a word.
  @Test(arguments: [10_000, 10_001]) func vectorsAreReadAsWritten(dimension: Int) throws {
    let layout = SlotLayout(dimension: dimension, slotCount: 9)
    let own = try #require(SharedVectorWriter(of: .worker(0), in: shared, layout: layout))
    let peers = SharedVectorReader(in: shared, layout: layout)
    var generator = SeededGenerator(seed: 1)
    for slot in 0..<9 {
      // Any bits, including NaNs, infinities and subnormal numbers.
      let vector = Vector((0..<dimension).map { _ in Float(bitPattern: UInt32(truncatingIfNeeded: generator.next())) })
      let reference = try #require(own.reference(to: vector, of: slot, in: slot))
      #expect(peers.read(reference, of: .worker(0)).vector == vector)
    }
  }

  /// A restarted peer would not find it.
  @Test func aFileThatWasRemovedIsNotReferredTo() throws {
    let own = try own()
    let vector = Vector(repeating: 1, count: 10_000)
    #expect(own.reference(to: vector, of: 1, in: 0) != nil)
    shared.remove(fileOf: .worker(0))
    #expect(own.reference(to: vector, of: 1, in: 0) == nil)
  }

  @Test func theSameVectorIsWrittenOnce() throws {
    let own = try own()
    let vector = Vector(repeating: 1, count: 10_000)
    let reference = try #require(own.reference(to: vector, of: 5, in: 2))
    try overwrite(slot: 2, with: 9)
    #expect(own.reference(to: vector, of: 5, in: 2) == reference)
    // A second write would restore the element.
    #expect(read(reference).vector?[0] == 9)
  }

  /// A node that equivocates must use the socket for the second vector.
  @Test func anotherVectorOfTheSameStepHasNoRoom() throws {
    let own = try own()
    let vector = Vector(repeating: 1, count: 10_000)
    let reference = try #require(own.reference(to: vector, of: 5, in: 2))
    #expect(own.reference(to: Vector(repeating: 1, count: 10_000), of: 5, in: 2) == nil)
    #expect(own.reference(to: vector, of: 5, in: 2) == reference && read(reference).vector == vector)
  }

  @Test func aNewerStepTakesTheSlot() throws {
    let own = try own()
    let old = Vector(repeating: 1, count: 10_000)
    let new = Vector(repeating: 2, count: 10_000)
    let previous = try #require(own.reference(to: old, of: 5, in: 2))
    let other = try #require(own.reference(to: old, of: 6, in: 0))
    #expect(read(previous).vector == old)
    let latter = try #require(own.reference(to: new, of: 8, in: 2))
    #expect(read(previous).name == "overwritten" && read(latter).vector == new && read(other).vector == old)
    // An older vector that a peer requests again does not replace it.
    #expect(own.reference(to: old, of: 5, in: 2) == nil && read(latter).vector == new)
  }

  @Test func aRestartedWriterIsFound() throws {
    let old = Vector(repeating: 1, count: 10_000)
    let new = Vector(repeating: 2, count: 10_000)
    let first = try own()
    let previous = try #require(first.reference(to: old, of: 5, in: 2))
    #expect(read(previous).vector == old)
    let second = try own()
    // The old file is used until a new reference arrives.
    #expect(read(previous).vector == old)
    let latter = try #require(second.reference(to: new, of: 5, in: 2))
    #expect(previous != latter && read(latter).vector == new && read(previous).name == "overwritten")
    withExtendedLifetime(first) {}
  }

  @Test func readVectorsAreCopies() throws {
    let own = try own()
    let vector = Vector(repeating: 1, count: 10_000)
    let reference = try #require(own.reference(to: vector, of: 5, in: 2))
    let memory = try #require(read(reference).vector)
    try overwrite(slot: 2, with: 9)
    #expect(truncate(shared.file(of: .worker(0)), 0) == 0)
    #expect(memory == vector)
  }

  private func overwrite(slot: Int, with element: Float) throws {
    let file = try #require(FileHandle(forWritingAtPath: shared.file(of: .worker(0))))
    try file.seek(toOffset: UInt64(layout.offset(of: slot)))
    try file.write(contentsOf: Vector(repeating: element, count: 10_000).withUnsafeBufferPointer { Data(buffer: $0) })
  }

  // MARK: Missing and damaged files

  @Test func unwrittenVectorsAreMissing() throws {
    let own = try own()
    let known = try #require(own.reference(to: Vector(repeating: 1, count: 10_000), of: 0, in: 0))
    #expect(read(VectorReference(slot: 0, serial: known.serial + 1)).name == "overwritten")
    #expect(read(VectorReference(slot: 1, serial: known.serial)).name == "overwritten")
    // The serial number of an empty slot.
    #expect(read(VectorReference(slot: 1, serial: 0)).name == "missing")
    for slot in [9, 10, Int(UInt32.max)] {
      #expect(read(VectorReference(slot: slot, serial: known.serial)).name == "missing")
    }
    #expect(peers.read(known, of: .worker(1)).name == "missing")
  }

  /// Both a file that is truncated while it is open, and one that was too short before.
  @Test func aShortenedFileIsMissing() throws {
    let own = try own()
    let reference = try #require(own.reference(to: Vector(repeating: 1, count: 10_000), of: 0, in: 8))
    #expect(read(reference).vector != nil)
    #expect(truncate(shared.file(of: .worker(0)), off_t(layout.fileBytes - 1)) == 0)
    #expect(SharedVectorReader(in: shared, layout: layout).read(reference, of: .worker(0)).name == "missing")
    #expect(truncate(shared.file(of: .worker(0)), 0) == 0)
    #expect(read(reference).name == "missing")
  }

  /// Opening a pipe would block.
  @Test func otherKindsOfFilesAreMissing() throws {
    let writer = try own(.worker(1))
    let reference = try #require(writer.reference(to: Vector(repeating: 1, count: 10_000), of: 0, in: 0))
    let path = shared.file(of: .worker(0))
    let makers: [(String, () -> Int32)] = [
      ("directory", { mkdir(path, 0o700) }), ("pipe", { mkfifo(path, 0o600) }),
      ("link", { symlink(shared.file(of: .worker(1)), path) }), ("device", { symlink("/dev/zero", path) }),
    ]
    for (name, make) in makers {
      try #require(make() == 0, "\(name)")
      #expect(read(reference).name == "missing", "\(name)")
      try #require(Glibc.remove(path) == 0, "\(name)")
    }
    #expect(peers.read(reference, of: .worker(1)).vector != nil)
  }

  @Test func whereNothingCanBeWrittenVectorsGoOverTheSockets() throws {
    try #require(mkdir(shared.file(of: .worker(0)), 0o700) == 0)
    #expect(SharedVectorWriter(of: .worker(0), in: shared, layout: layout) == nil)
    try FileManager.default.removeItem(atPath: shared.path)
    #expect(SharedVectorWriter(of: .worker(1), in: shared, layout: layout) == nil)
  }

  /// Writing before the start of the file fails, like running out of memory.
  @Test func afterAFailureVectorsGoOverTheSockets() throws {
    let own = try own()
    let vector = Vector(repeating: 1, count: 10_000)
    let known = try #require(own.reference(to: vector, of: 0, in: 0))
    #expect(own.reference(to: vector, of: 1, in: -1) == nil)
    #expect(own.reference(to: vector, of: 1, in: 1) == nil)
    // Earlier vectors stay.
    #expect(own.reference(to: vector, of: 0, in: 0) == known && read(known).vector == vector)
  }

  // MARK: References

  @Test func referencesAreReadAsTheyAreWritten() {
    for (slot, serial) in [(0, UInt64(0)), (8, 1_700_000_000_123_456_789), (Int(UInt32.max), .max)] {
      let reference = VectorReference(slot: slot, serial: serial)
      #expect(reference.bytes.count == VectorReference.length)
      #expect(reference.bytes.withUnsafeBytes { VectorReference($0) } == reference)
    }
    #expect(VectorReference(slot: 3, serial: 0x0201).bytes == [1, 2, 0, 0, 0, 0, 0, 0, 3, 0, 0, 0, 0, 0, 0, 0])
  }

  @Test func otherLengthsAreNoReferences() {
    for length in (0...40).filter({ $0 != VectorReference.length }) {
      #expect([UInt8](repeating: 0, count: length).withUnsafeBytes { VectorReference($0) } == nil)
    }
  }

  // MARK: Where vectors are shared

  @Test func aDirectoryIsSharedBesideSocketsAlone() throws {
    #expect(shared.path == "\(directory.path)/vectors")
    let elsewhere = TemporaryDirectory()
    for address in ["tcp://127.0.0.1:7000", "ipc://@abstract", "ipc://0", directory.path, "ipc://\(elsewhere.path)/0"] {
      #expect(SharedDirectory(besideSocketAt: address, dimension: 10_000) == nil, "\(address)")
    }
    try elsewhere.write("", to: "vectors")
    #expect(SharedDirectory(besideSocketAt: "ipc://\(elsewhere.path)/0", dimension: 10_000) == nil)
  }

  @Test func aDirectoryThatOthersCanChangeIsNotShared() throws {
    try #require(chmod(shared.path, 0o770) == 0)
    #expect(SharedDirectory(besideSocketAt: "ipc://\(directory.path)/0", dimension: 10_000) == nil)
  }

  /// Links are not followed, even if they replace the directory later.
  @Test func noLinkIsFollowed() throws {
    let other = TemporaryDirectory()
    let target = try Self.share(in: other).path
    let file = "\(target)/worker-0"
    try Data([1]).write(to: URL(filePath: file))
    try #require(rename(shared.path, "\(directory.path)/moved") == 0)
    try #require(symlink(target, shared.path) == 0)
    #expect(SharedDirectory(besideSocketAt: "ipc://\(directory.path)/0", dimension: 10_000) == nil)
    let own = try own()
    #expect(own.reference(to: Vector(repeating: 1, count: 10_000), of: 0, in: 0).map(read)?.vector != nil)
    #expect(FileManager.default.contents(atPath: file) == Data([1]))
  }

  @Test func smallVectorsAreNotShared() {
    #expect(SharedDirectory(besideSocketAt: "ipc://\(directory.path)/0", dimension: 8_191) == nil)
    #expect(SharedDirectory(besideSocketAt: "ipc://\(directory.path)/0", dimension: 8_192) == shared)
  }

  @Test func aRunHasOneDirectoryOrNone() throws {
    let other = TemporaryDirectory()
    _ = try Self.share(in: other)
    func common(_ addresses: String...) -> SharedDirectory? {
      SharedDirectory(besideSocketsAt: addresses.map { Endpoint(address: $0) }, dimension: 10_000)
    }
    #expect(common("ipc://\(directory.path)/0", "tcp://127.0.0.1:7000", "ipc://\(directory.path)/1") == shared)
    #expect(common("ipc://\(directory.path)/0", "ipc://\(other.path)/1") == nil)
    #expect(common("tcp://127.0.0.1:7000") == nil && common() == nil)
  }
}

extension SharedDirectory {
  func file(of node: NodeID) -> String { "\(path)/\(node)" }
}

extension SharedVectorReader.Outcome {
  fileprivate var vector: Vector? {
    guard case .read(let memory) = self, let base = memory.bytes.baseAddress else { return nil }
    let elements = base.assumingMemoryBound(to: Float.self)
    return Vector(borrowing: elements, count: memory.bytes.count / 4, owner: memory)
  }

  fileprivate var name: String {
    switch self {
    case .read: "read"
    case .overwritten: "overwritten"
    case .missing: "missing"
    }
  }
}
