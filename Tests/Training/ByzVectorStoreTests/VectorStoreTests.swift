import ByzNumerics
import Foundation
import Synchronization
import TestSupport
import Testing

@testable import ByzVectorStore

@Suite struct VectorStoreTests {
  private let directory = TemporaryDirectory()

  @Test func aFileHasNoNameAndItsSpaceIsReserved() throws {
    let store = VectorStore(.init(directory: directory.path))
    let file = try #require(store.makeFile(byteCount: 1 << 20))
    var status = stat()
    #expect(fstat(file.descriptor, &status) == 0 && status.st_blocks * 512 >= 1 << 20 && status.st_mode & 0o077 == 0)
    #expect(try FileManager.default.contentsOfDirectory(atPath: directory.path).isEmpty)
    file.bytes[5] = 7
    #expect(try Data(contentsOf: URL(filePath: file.path))[5] == 7)
    #expect(store.makeFile(byteCount: 1_000) == nil && store.failure == nil)
  }

  @Test func theHeadroomStaysFree() {
    var settings = VectorStore.Settings(directory: directory.path)
    settings.headroom = 1 << 60
    let store = VectorStore(settings)
    #expect(store.makeFile(byteCount: 1 << 20) == nil)
    #expect(
      store.failure == "cannot keep another vector of 1048576 bytes in \(directory.path): No space left on device")
  }

  // MARK: The budget

  private static let size = 1 << 20

  private final class Host: Sendable {
    let isShort = Atomic(false)
  }

  private let host = Host()

  private func store(forVectors count: Int, spillsVectors: Bool = false, headroom: Int = 0) -> VectorStore {
    var settings = VectorStore.Settings(directory: directory.path)
    settings.headroom = headroom
    settings.memoryBytes = count * Self.size
    settings.spillsVectors = spillsVectors
    return VectorStore(settings) { [host] in host.isShort.load(ordering: .relaxed) }
  }

  private func isOnDisk(_ file: VectorFile?) throws -> Bool {
    try FileManager.default.destinationOfSymbolicLink(atPath: #require(file).path).hasPrefix(directory.path)
  }

  @Test func onlyVectorsBeyondTheBudgetAreOnTheDisk() throws {
    let store = store(forVectors: 2)
    let files = (0..<3).map { _ in store.makeFile(byteCount: Self.size) }
    #expect(try files.map(isOnDisk) == [false, false, true])
  }

  @Test func memoryIsUsedAgain() {
    let store = store(forVectors: 5)
    store.makeFile(byteCount: Self.size)?.bytes[0] = 7
    #expect(store.makeFile(byteCount: Self.size)?.bytes[0] == 7)
  }

  /// The process for links gets such a copy of the descriptor.
  @Test func memoryIsNotUsedAgainWhileAnotherProcessHasIt() throws {
    let store = store(forVectors: 1)
    var passed = store.makeFile(byteCount: Self.size).flatMap { file in
      withExtendedLifetime(file) { VectorFile(owning: dup(file.descriptor), byteCount: Self.size) }
    }
    #expect(try isOnDisk(store.makeFile(byteCount: Self.size)))
    #expect(try !isOnDisk(passed))
    passed = nil
    #expect(try !isOnDisk(store.makeFile(byteCount: Self.size)))
  }

  @Test func idleMemoryMakesRoomForAnotherSize() throws {
    let store = store(forVectors: 1)
    #expect(try !isOnDisk(store.makeFile(byteCount: Self.size)))
    let halves = (0..<3).map { _ in store.makeFile(byteCount: Self.size / 2) }
    #expect(try halves.map(isOnDisk) == [false, false, true])
  }

  @Test func theBudgetIsNotUsedWhileTheHostIsShortOfMemory() throws {
    let store = store(forVectors: 5)
    store.makeFile(byteCount: Self.size)?.bytes[0] = 7
    for isShort in [false, true, false] {
      host.isShort.store(isShort, ordering: .relaxed)
      #expect(try isOnDisk(store.makeFile(byteCount: Self.size)) == isShort)
    }
    // The first buffer was given back to the host.
    #expect(store.makeFile(byteCount: Self.size)?.bytes[0] == 0)
  }

  @Test func theBudgetIsUsedIfTheDiskIsShortToo() throws {
    let store = store(forVectors: 1, headroom: 1 << 60)
    host.isShort.store(true, ordering: .relaxed)
    for _ in 0..<2 { #expect(try !isOnDisk(store.makeFile(byteCount: Self.size))) }
    #expect(store.failure == nil)
  }

  @Test(arguments: [false, true]) func aSpilledVectorLeavesASmallBudget(isSmall: Bool) throws {
    let store = store(forVectors: 1, spillsVectors: isSmall)
    let file = try #require(store.makeFile(byteCount: Self.size))
    file.bytes.initializeMemory(as: Float.self, repeating: 3)
    let vector = Vector(at: try #require(file.bytes.baseAddress), count: Self.size / 4, owner: file)
    let spilled = store.spilled(vector)
    #expect(spilled == vector)
    #expect(try isOnDisk(spilled.file) == isSmall)
    #expect(store.spilled(spilled) === spilled)
  }
}
