import Foundation
import TestSupport
import Testing

@testable import CommandSupport

/// Pages, reports and metrics of runs.
@Suite(.slow, .serialized) struct PictureTests {
  @Test func aRunIsShownBesideItselfWithoutAttack() throws {
    let directory = TemporaryDirectory()
    let simulate = "simulate '\(Repository.root)/topologies/quadratic.yaml' --set training.steps=20"
    func status(_ arguments: String) throws -> Int32 {
      let command = "cd '\(directory.path)' && exec '\(Program.path)' \(arguments)"
      return try Running(["-c", command], program: "/bin/sh").wait().status
    }
    try #require(try status("\(simulate) --run-directory attacked") == 0)
    try #require(try status("\(simulate) --set faults=null --run-directory honest") == 0)
    #expect(try status("report attacked honest") == 0)
    let page = try String(contentsOfFile: "\(directory.path)/report.html", encoding: .utf8)
    #expect(page.contains("<h1>2 runs</h1>"))
  }

  @Test func otherDirectoriesAreRejected() throws {
    let directory = TemporaryDirectory()
    for command in [["report"], ["report", "--page"]] {
      let result = try Running(command + [directory.path]).wait()
      #expect(result.status == 64, "\(result.errors)")
      #expect(result.errors.contains("\(directory.path) is not a run directory"), "\(result.errors)")
    }
  }
}
