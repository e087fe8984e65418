import Foundation
import Testing

/// Pages, reports and metrics of runs.
@Suite(.serialized) struct PictureTests {
  private let topology = "\(Program.root)/topologies/quadratic.yaml"

  @Test func aRunIsShownDuringTheRunAndAfterwards() throws {
    let folder = try TemporaryFolder()
    let run = "\(folder.path)/run"
    let metrics = try freeMetricsPort()
    let launch = try Running([
      "launch", topology, "--run-directory", run, "--page", "--metrics", "\(metrics)", "--tensorboard", folder.path,
    ])
    #expect(launch.waits(for: "page: http://localhost:") && launch.waits(for: "/\n"))
    let port = try #require(launch.seen.firstMatch(of: /page: http:\/\/localhost:(\d+)\//).flatMap { Int($0.1) })
    #expect(isAnswered("/", at: port))
    for (node, port) in [("server-0", metrics), ("worker-0", metrics + 100)] {
      // A node opens its port before it writes its first file.
      #expect(eventually(in: RunFiles(path: run).folder(of: node)) { isAnswered("/metrics", at: port) }, "\(node)")
    }
    #expect(try launch.wait().status == 0)
    #expect(try FileManager.default.contentsOfDirectory(atPath: "\(folder.path)/run/server-0").count > 0)

    let report = try Program.run("report", run, "--output", "\(folder.path)/report.html")
    #expect(report.status == 0 && report.output == "\(folder.path)/report.html\n", "\(report.errors)")
    let page = try String(contentsOfFile: "\(folder.path)/report.html", encoding: .utf8)
    #expect(page.contains("completed: 200 steps") && page.contains("server-4 sent models far"))

    let numbers = try Program.run("report", run, run, "--format", "csv", "--output", "\(folder.path)/report.csv")
    #expect(numbers.status == 0, "\(numbers.errors)")
    let lines = try String(contentsOfFile: "\(folder.path)/report.csv", encoding: .utf8).split(separator: "\n")
    #expect(lines.first == "figure,of,x,y" && lines.contains { $0.hasPrefix("loss,run,200.0,") })
  }

  /// Whether there is a page at `port`.
  private func isAnswered(_ path: String, at port: Int) -> Bool {
    let browser = TCPConnection(to: port)
    browser?.send(Array("GET \(path) HTTP/1.1\r\nHost: localhost:\(port)\r\n\r\n".utf8))
    return browser?.receive(15) == Array("HTTP/1.1 200 OK".utf8)
  }

  @Test func otherDirectoriesAreRejected() throws {
    let folder = try TemporaryFolder()
    for command in ["report", "page"] {
      let result = try Program.run(command, folder.path)
      #expect(result.status == 64 && result.errors.contains("\(folder.path) is no run directory"), "\(result.errors)")
    }
  }
}
