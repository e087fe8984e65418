import Foundation
import TestSupport
import Testing

/// Pages, reports and metrics of runs.
@Suite(.tier(.commands), .serialized) struct PictureTests {
  @Test func otherDirectoriesAreRejected() throws {
    let directory = try TemporaryDirectory()
    for command in [["report"], ["report", "--page"]] {
      let result = try Running(command + [directory.path]).wait()
      #expect(result.status == 64, "\(result.errors)")
      #expect(result.errors.contains("\(directory.path) is no run directory"), "\(result.errors)")
    }
  }
}
