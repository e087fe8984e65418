import ByzHistory
import ByzRunStore
import Foundation
import TestSupport
import Testing

@testable import CommandSupport

/// Runs that end with a bad model, and succeed once the remedy for their finding is applied.
@Suite(.slow) struct HarmAdviceTests {
  private let directory = TemporaryDirectory()

  private func summary(of arguments: String..., in name: String) throws -> RunSummary {
    let result = try Running(arguments + ["--run-directory", directory[name]]).wait()
    try #require(result.status == 0, "\(result)")
    return try RunFiles(path: directory[name]).summary()
  }

  /// There is only one step, so no curve shows the rise.
  @Test(arguments: ["launch", "simulate"]) func aLowerLearningRate(command: String) throws {
    let topology = try directory.write(
      """
      model: {analytic: quadratic, noise: 0}
      training: {steps: 1, learning_rate: 6, cooldown_steps: 0, momentum: {at: none}}
      servers: {count: 1}
      workers: {count: 1}
      """, to: "t.yaml")
    let first = try summary(of: command, topology, in: "first")
    #expect(first.findings.first?.sentence(in: nil).hasPrefix("the test loss rose") == true)
    #expect(try summary(of: command, topology, "--set", "training.learning_rate=0.6", in: "second").findings == [])
  }

  /// Each of four shops has ten customers of its own, and each customer always gives the same rating.
  private func writeRecommender(with argument: String = "") throws {
    try directory.write(
      """
      import byzsgd, torch
      from torch import nn

      class Ratings(nn.Module):
          def __init__(self):
              super().__init__()
              self.customers = nn.Embedding.from_pretrained(torch.zeros(40, 1), freeze=False)
              self.usual = nn.Parameter(torch.zeros(1))

          def forward(self, customer):
              return self.customers(customer)[:, 0] + self.usual

      def data(worker):
          customers = 10 * worker.index + torch.arange(100) % 10
          return customers, customers % 2 * 2.0 - 1

      byzsgd.train(Ratings, nn.MSELoss(), data, validate=data, optimizer=lambda p: torch.optim.SGD(p, 0.5), \(argument))
      """, to: "ratings.py")
  }

  @Test func localRowsOfAnEmbedding() throws {
    let topology = try directory.write(
      """
      model: {python: ratings.py}
      training: {steps: 40, aggregation: trimmed-mean}
      servers: {count: 1}
      workers: {count: 4, byzantine: 1}
      """, to: "t.yaml")
    try writeRecommender()
    let common = try summary(of: "simulate", topology, in: "common")
    #expect(common.workers.allSatisfy { $0.validation?.loss ?? 0 > 0.9 })
    #expect(common.findings.contains { $0.sentence(in: nil).contains("updates of customers.weight") })
    try writeRecommender(with: "local='customers.weight'")
    let local = try summary(of: "simulate", topology, in: "local")
    #expect(local.workers.allSatisfy { $0.validation?.loss ?? 1 < 0.05 })
    let validations = try String(contentsOfFile: directory["local/nodes/worker-0/validation.jsonl"], encoding: .utf8)
    #expect(validations.contains(#""evaluated":0"#))
  }
}
