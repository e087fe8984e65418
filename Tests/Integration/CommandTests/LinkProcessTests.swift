import Foundation
import TestSupport
import Testing

@testable import CommandSupport

extension LaunchTests {
  /// libzmq aborts its process on internal errors. The node then loses its links only for a moment.
  @Test func nodesOutliveTheProcessesOfTheirLinks() throws {
    let ports = try freePorts(5)
    let nodes = ports.enumerated().map { "{id: server-\($0.offset), address: 'tcp://127.0.0.1:\($0.element)'}" }
    let run = try Running([
      "launch", "\(Repository.root)/topologies/quadratic.yaml", "--run-directory", files.path, "--set", "faults={}",
      "--set", "training.steps=800", "--set", "servers={byzantine: 1, nodes: [\(nodes.joined(separator: ", "))]}",
    ])
    #expect(run.waitsForSteps())
    let names = (0..<5).map { "server-\($0)" } + (0..<7).map { "worker-\($0)" }
    let children = names.compactMap { files.process(of: $0) }.flatMap(children)
    #expect(children.count == 12)
    for child in children { kill(child, SIGABRT) }
    let result = try run.wait()
    #expect(result.status == 0, "\(result.errors)")
    let summary = try files.summary()
    #expect(summary.outcome == .completed && summary.lost.isEmpty && summary.steps == 800)
    for name in names {
      #expect(files.log(of: name).contains("all links were lost and are reopened"), "\(name)")
    }
  }

  /// The running child processes of `parent`.
  private func children(of parent: pid_t) -> [pid_t] {
    let processes = (try? FileManager.default.contentsOfDirectory(atPath: "/proc"))?.compactMap { pid_t($0) } ?? []
    return processes.filter { process in
      let status = try? String(contentsOfFile: "/proc/\(process)/status", encoding: .utf8)
      return status?.contains("\nPPid:\t\(parent)\n") == true
    }
  }
}
