import ByzProtocol
import ByzRunStore
import Foundation
import TestSupport
import Testing

@Suite struct ProgramStateTests {
  /// The run directory may come from another person, and have links to the user's files.
  @Test(arguments: ["", "/inside"]) func linksAreNotFollowed(link: String) throws {
    let temporary = TemporaryDirectory()
    let victim = try temporary.write("", to: "own/file")
    let directory = RunDirectory(path: temporary["run"])
    try directory.makeDirectory(of: .worker(0))
    let state = directory.programState(of: .worker(0))
    if !link.isEmpty { mkdir(state, 0o755) }
    try #require(symlink(temporary["own"], state + link) == 0)
    #expect(try directory.makeProgramState(of: .worker(0), isKept: false) == state)
    #expect(try FileManager.default.contentsOfDirectory(atPath: state).isEmpty && access(victim, F_OK) == 0)
    var status = stat()
    #expect(lstat(state, &status) == 0 && status.st_mode == S_IFDIR | 0o700)
  }

  @Test func lostLocalLayersStartAnewOnlyOnRequest() throws {
    let temporary = TemporaryDirectory()
    let directory = RunDirectory(path: temporary["run"])
    try directory.makeDirectory(of: .worker(0))
    #expect(throws: (any Error).self) { try directory.checkLocalLayersAreKept(of: .worker(0)) }
    mkdir(directory.programState(of: .worker(0)), 0o700)
    try directory.checkLocalLayersAreKept(of: .worker(0))
  }
}
