import ByzSystem
import Foundation
import Testing

@testable import ByzRunStore

@Suite struct ResourceUsageTests {
  /// The child process starts another one, which keeps 50 MB after a second of work.
  @Test func processesThatTheNodeStartedCount() throws {
    let input = Pipe()
    let output = Pipe()
    let inner = """
      i=0; while [ $i -lt 300000 ]; do i=$((i+1)); done; x=$(head -c 50000000 /dev/zero | tr '\\0' x); echo ready; \
      read y; echo $x > /dev/null
      """
    let seconds = Descendants.cpuSeconds
    let process = try ChildProcess(
      "a shell", ["sh", "-c", "sh -c \"$0\"; true", inner], input: input.fileHandleForReading.fileDescriptor,
      output: output.fileHandleForWriting.fileDescriptor)
    #expect(output.fileHandleForReading.readData(ofLength: 6) == Data("ready\n".utf8))
    // Other tests run in this process, so the child process is measured.
    let usage = ResourceUsage(of: process.pid, at: 1) { CPUTime() }
    #expect(usage.residentBytes > 40_000_000 && usage.proportionalBytes > 40_000_000)
    let used = Descendants.cpuSeconds
    #expect(used > seconds + 0.02)
    // Ended processes still count.
    try input.fileHandleForWriting.write(contentsOf: Data("\n".utf8))
    process.wait(atMostMilliseconds: 60_000)
    #expect(process.exitReason == .exited(0) && Descendants.cpuSeconds >= used - 0.05)
  }
}
