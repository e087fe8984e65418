import Foundation
import TestSupport
import Testing

@testable import ByzSystem

@Suite struct ChildProcessTests {
  /// A node that is killed while it saves its state loses a checkpoint.
  @Test func aProcessThatSavesIsNotKilled() throws {
    let pipe = Pipe()
    let end = pipe.fileHandleForWriting
    let process = try ChildProcess(
      "a test", ["/bin/sh", "-c", "trap 'exit 3' TERM; echo ready; while :; do :; done"], output: end.fileDescriptor)
    try end.close()
    // The trap is set now.
    #expect(try pipe.fileHandleForReading.read(upToCount: 1)?.count == 1)
    ChildProcess.end(
      [process], signal: SIGTERM, timeout: 0, wake: DispatchSemaphore(value: 0), isSaving: { _ in true })
    #expect(process.exitReason == .exited(3))
  }

  @Test func theFatalLineIsFoundBeforeABacktrace() throws {
    let directory = TemporaryDirectory()
    let crash = "*** Program crashed: Aborted ***"
    let earlier = "Fatal error: of an earlier process\n"
    func line(_ text: String) throws -> String? {
      fatalLine(
        ofLog: try directory.write(earlier + text, to: "log"), beneath: directory.path, from: earlier.utf8.count)
    }
    #expect(try line("Fatal error: no memory\n\(crash)\nrax 0x1 Fatal error: no\n") == "Fatal error: no memory")
    #expect(try line("\(crash)\nrax 0x1\n") == crash)
    #expect(try line("step 3\n") == nil)
  }

  /// ssh writes such lines.
  @Test func linesMayEndInACarriageReturn() throws {
    let directory = TemporaryDirectory()
    #expect(lastLines(ofLog: try directory.write("one\r\ntwo\r\n", to: "log")) == "\n    one\n    two")
  }
}
