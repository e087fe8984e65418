import Foundation
import TestSupport
import Testing

@testable import ByzSystem

/// Files from an untrusted source.
@Suite(.timeLimit(.minutes(10))) struct UntrustedFileTests {
  private let directory = TemporaryDirectory()
  private var file: String { directory["inner/file"] }
  private var victim: String { directory["victim"] }

  init() throws {
    try directory.makeDirectory("inner")
    try directory.write("precious\n", to: "victim")
  }

  private func problem(_ path: String, beneath root: String? = nil, atMost limit: Int = 100) -> String? {
    do throws(ReadFailure) {
      _ = try UntrustedFile(path, beneath: root).read(atMost: limit)
      return nil
    } catch { return error.description }
  }

  /// Files of a copied directory that would block, lead elsewhere or never end.
  private static let traps: [@Sendable (String) -> Int32] = [
    { mkfifo($0, 0o644) }, { symlink("/dev/zero", $0) }, { symlink("victim", $0) }, { mkdir($0, 0o755) },
  ]

  @Test func onlyFilesAreRead() throws {
    try Data("text".utf8).write(to: URL(filePath: file))
    #expect(try UntrustedFile(file, beneath: directory.path).read(atMost: 4) == Data("text".utf8))
    #expect(problem(file, beneath: directory.path, atMost: 3) == "it is larger than the limit of 3 bytes")
    #expect(
      problem(directory["inner/../victim"], beneath: directory["inner"]) == "it is not in \(directory.path)/inner")
    // A sparse file may have any size.
    try #require(truncate(file, 1 << 42) == 0)
    #expect(problem(file, atMost: .max) == "it is larger than the memory of this host")
    for trap in Self.traps {
      try FileManager.default.removeItem(atPath: file)
      try #require(trap(file) == 0)
      #expect(problem(file, beneath: directory.path) != nil && problem(file) != nil)
    }
  }

  /// Links are followed up to the directory that the user has named, but not beneath it.
  @Test func linksToDirectories() throws {
    try Data("text".utf8).write(to: URL(filePath: file))
    let link = directory["link"]
    try #require(symlink("inner", link) == 0)
    #expect(problem("\(link)/file", beneath: link) == nil)
    #expect(problem("\(link)/file", beneath: directory.path) == "link is a link or not a directory")
    #expect(UntrustedDirectory.names(at: link, beneath: link) == ["file"])
    #expect(UntrustedDirectory.names(at: link, beneath: directory.path).isEmpty)
  }

  @Test func onlyRegularFilesAreWritten() throws {
    for (index, trap) in Self.traps.enumerated() {
      let path = directory["\(index)"]
      try #require(trap(path) == 0)
      #expect(throws: WriteFailure.self) { try OwnedDescriptor.appending(to: path) }
      #expect(throws: WriteFailure.self) { try FileLock(path: path).take() }
      #expect(FileLock(path: path).holder == nil)
      #expect(throws: WriteFailure.self) { try ChildProcess("a test", ["/bin/echo"], errors: path) }
      #expect(lastLines(ofLog: path).isEmpty)
    }
    // The temporary name of a file that is written may be taken.
    for trap in Self.traps.prefix(3) {
      try #require(trap("\(file).new") == 0)
      try replaceFile(at: file, with: Data("new".utf8))
      #expect(FileManager.default.contents(atPath: file) == Data("new".utf8))
    }
    #expect(FileManager.default.contents(atPath: victim) == Data("precious\n".utf8))
  }

  /// Files that the user has named may be links or pipes. They have a limit, too.
  @Test func namedFiles() throws {
    let pipe = Pipe()
    try pipe.fileHandleForWriting.write(contentsOf: Data("text".utf8))
    try pipe.fileHandleForWriting.close()
    #expect(try readNamedFile("/dev/fd/\(pipe.fileHandleForReading.fileDescriptor)", atMost: 4) == Data("text".utf8))
    try #require(mkfifo(file, 0o644) == 0)
    #expect(try readNamedFile(file, atMost: 4).isEmpty)
    #expect(throws: ReadFailure.self) { try readNamedFile("/dev/zero", atMost: 4) }
  }

  // MARK: - Files that grow

  private func lines(_ limit: Int = .max) -> (found: [String], problem: String?) {
    var lines = TailReader(path: file, beneath: directory.path, atMost: limit)
    var found: [String] = []
    lines.read { found.append(String(decoding: $0.suffix(20), as: UTF8.self)) }
    return (found, lines.problem?.description)
  }

  @Test func linesOfOtherThanFiles() throws {
    #expect(lines() == ([], nil))
    for trap in Self.traps {
      try #require(trap(file) == 0)
      #expect(lines().found.isEmpty && lines().problem != nil)
      try FileManager.default.removeItem(atPath: file)
    }
  }

  /// A hole of a terabyte between two lines is skipped.
  @Test func holesAreSkipped() throws {
    try Data("one\n".utf8).write(to: URL(filePath: file))
    try #require(truncate(file, 1 << 40) == 0)
    try OwnedDescriptor.appending(to: file).write(contentsOf: Data("\ntwo\n".utf8))
    let (found, problem) = lines()
    #expect(found.first == "one" && found.last == "two" && problem == nil)
    #expect(lines(1 << 20) == (["one"], "it is larger than the limit of \(1 << 20) bytes"))
  }
}
