import Foundation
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
}
