import ByzRunStore
import Foundation
import TestSupport
import Testing

@testable import CommandSupport

/// An honest worker that needs longer than the others, in real processes.
@Suite(.slow, .serialized) struct SlowSiteTests {
  /// The run completes without the data of this worker. Its log, the summary and the page explain why.
  @Test func aSlowSiteLearnsThatItsDataHardlyCounted() throws {
    let directory = TemporaryDirectory()
    let files = RunFiles(path: "\(directory.path)/run")
    try directory.write(
      """
      import byzsgd, numpy as np, time

      for task in byzsgd.tasks({"weight": np.zeros(10)}):
          difference = task.parameters["weight"] - 1
          if task.gradient:
              time.sleep(0.3 if task.worker.index == 2 else 0.02)
              task.gradient["weight"][...] = difference + task.random.normal(size=10) * 0.1
          task.answer(loss=(difference ** 2).mean())
      """, to: "slow.py")
    let topology = try directory.write(
      """
      model: {python: slow.py}
      training: {steps: 250, learning_rate: 0.1}
      servers: {count: 5, byzantine: 1}
      workers: {count: 4, byzantine: 1}
      quorum: {grace_share: 0.25}
      """, to: "slow.yaml")
    let result = try Program.run("launch", topology, "--run-directory", files.path, "--quiet")
    #expect(result.status == 0, "\(result.errors)")
    let summary = try files.summary()
    // With so few parameters, the rule may by chance give a punctual worker little weight, which is a warning, too.
    let late = summary.findings.filter { if case .lateWorker = $0 { true } else { false } }
    #expect(late.map(\.node) == [.worker(2)])
    #expect(result.output.contains("warning: worker-2 arrived in time in "))
    #expect(result.output.contains("the rule had fewer than 3f + 1 = 4 momentums in 2"))
    #expect(try Program.run("report", files.path, "--output", "\(directory.path)/report.html").status == 0)
    let page = try String(contentsOfFile: "\(directory.path)/report.html", encoding: .utf8)
    #expect(page.contains("<p>worker-2 arrived in time in "))
    #expect(page.contains("<strong>often late</strong>"))

    #expect(page.contains("the rule had fewer than 3f + 1 = 4 momentums in 2"))

    let momentums = try #require(try files.summary(of: "worker-2").momentums)
    #expect(momentums.late > 0 && momentums.inTime < momentums.steps / 2, "\(momentums)")
    #expect(momentums.neededMicroseconds > 300_000 && momentums.medianNeededMicroseconds < 200_000, "\(momentums)")
    let log = files.log(of: "worker-2")
    #expect(log.contains(" steps: it needs 0.3 s"), "\(log)")
    #expect(log.contains("counted steps, the work of worker-2 was in time in "), "\(log)")
    // Workers that are in time are not told that they are late. By chance, the rule may leave one out for a while.
    let other = files.log(of: "worker-0")
    #expect(other.contains("counted steps, the work of worker-0 was in time in "), "\(other)")
    #expect(!other.contains("it needs"), "\(other)")
    #expect(!other.contains("steps: nothing arrived"), "\(other)")
  }
}
