import ByzProtocol
import Foundation
import Testing

@testable import ByzModels

@Suite struct DataCheckTests {
  private func makeCheck() throws -> DataCheck {
    var run = WorkloadRun(seed: 1, workers: 4, batch: 60, steps: 1_000)
    #expect(DataCheck(in: run) == nil)
    run.misfitGradient = 978
    return try #require(DataCheck(in: run))
  }

  private func report(squares: [Double] = [], losses: [[Double]] = []) throws -> DataReport? {
    let check = try makeCheck()
    check.note(.init(squares: squares, losses: losses), of: try #require(check.task(at: 978, draw: 0)), nil)
    return check.report
  }

  @Test func aWorkerMeasuresAtTheStartAndNearTheEnd() throws {
    let check = try makeCheck()
    var tasks: [String] = []
    for gradient in 0..<1_000 {
      #expect(check.task(at: gradient, draw: 1) == nil)
      guard let task = check.task(at: gradient, draw: 0) else { continue }
      tasks.append("\(gradient) \(task.examples) \(task.losses)")
      check.note(.init(), of: task, nil)
    }
    #expect(tasks == ["0 1000 false", "978 2000 true"])
  }

  @Test func sizesAreRoundedAndSmallOnesHidden() throws {
    #expect(try report(squares: [0, 0.3, 1, 4, 4.1, .infinity, -1])?.sizes == [0, 0, 0, 8, 8, 255, 0])
    #expect(try report(squares: Array(repeating: 16, count: 513))?.sizes == [16])
  }

  @Test func theMisfitIsThatOfTheTwoWorstFrequentClasses() throws {
    func losses(_ multiple: Double, count: Int = 50) -> [Double] { Array(repeating: multiple * log(4), count: count) }
    let wrong = try report(losses: [losses(0.1), losses(1.2), losses(2), losses(50, count: 4)])
    #expect(wrong == DataReport(misfit: 8, classes: [2, 1]))
    #expect(try report(losses: [losses(0.1), losses(0.7), [], []]) == DataReport(misfit: 0))
    // One outlier raises the standard error more than the mean.
    #expect(try report(losses: [losses(0.1) + [500], [], [], []]) == DataReport(misfit: 0))
    #expect(try report(losses: [losses(3, count: 4), []]) == DataReport())
  }
}
