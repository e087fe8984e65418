import ByzRunStore
import Foundation
import TestSupport
import Testing

@testable import CommandSupport

/// Runs that are too long for their files to keep everything.
@Suite(.slow, .serialized) struct LongRunTests {
  /// The worker prints 22 MB, so its log is trimmed several times while the launcher follows it.
  @Test func filesAreBoundedAndCopied() throws {
    let hosts = try Hosts()
    defer { hosts.cleanUp() }
    let program = try hosts.directory.write(
      """
      import byzsgd, numpy as np
      for task in byzsgd.tasks({"x": np.zeros(1)}):
          if task.worker:
              print("computes", task.step, "." * 5000)
              task.gradient["x"][...] = 1
          task.answer(loss=1)
      """, to: "talks.py")
    let topology = try hosts.directory.write(
      """
      model: {python: \(program)}
      training: {steps: 4403, aggregation: average}
      security: none
      servers: {nodes: [{id: server-0, host: alpha, address: "tcp://127.0.0.1:\(try freePorts(1)[0])"}]}
      workers: {nodes: [{id: worker-0, host: beta}]}
      """, to: "long.yaml")
    let launched = try Program.run(
      "launch", topology, "--over", "ssh", "--ssh", hosts.quotedSSH, "--program", Program.path, "--detach",
      "--no-sandbox", "--run-directory", hosts.files.path)
    try #require(launched.status == 0, "\(launched)")
    let there = "\(try hosts.remoteDirectory("beta"))/nodes/worker-0"
    let followed = try hosts.follow().wait()
    try #require(followed.status == 0, "\(followed)")
    for name in ["metrics.jsonl", "recent.jsonl", "log.txt"] {
      let here = "\(hosts.files.nodeDirectory(of: "worker-0"))/\(name)"
      #expect(FileManager.default.contentsEqual(atPath: here, andPath: "\(there)/\(name)"), "\(name)")
    }
    let log = hosts.files.log(of: "worker-0")
    let start = String(log.prefix(100))
    let end = String(log.suffix(6_000))
    #expect(4_000_000...8_400_000 ~= log.utf8.count)
    #expect(start.contains("older lines were removed") && end.contains("computes 4402 "))
    #expect(try hosts.files.summary().steps == 4_403 && hosts.files.summary().workers[0].selected == 1)
  }
}
