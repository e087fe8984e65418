import ByzSGD
import Foundation

/// Linear regression of a house's price on its area, age and distance to the city.
struct Houses: TrainableModel {
  struct House {
    let features: [Float]
    let price: Float
  }

  let name = "houses"
  let version = 1
  let tensors = [ParameterShape("weight", [3]), ParameterShape("bias", [1])]

  func trainingExamples(for worker: Worker) throws -> [House] {
    try read(worker.directory.appending(path: "worker-\(worker.index).csv"))
  }

  func testExamples(in directory: URL) throws -> [House] {
    try read(directory.appending(path: "test.csv"))
  }

  /// The loss is the mean squared error.
  func gradient(at parameters: [Float], for batch: Batch<House>) -> Gradient {
    let count = Float(batch.examples.count)
    var values = [Float](repeating: 0, count: parameters.count)
    var loss: Float = 0
    for house in batch.examples {
      // The last parameter is the bias, whose input is always 1.
      let inputs = house.features + [1]
      let error = zip(parameters, inputs).map(*).reduce(0, +) - house.price
      for index in values.indices { values[index] += 2 * error * inputs[index] / count }
      loss += error * error / count
    }
    return Gradient(values, loss: Double(loss))
  }

  func evaluate(_ parameters: [Float], on examples: [House]) -> Evaluation {
    Evaluation(loss: gradient(at: parameters, for: Batch(examples: examples)).loss)
  }

  private func read(_ file: URL) throws -> [House] {
    try readTable(file, columns: ["area", "age", "distance", "price"]).map { row in
      House(features: row.dropLast(), price: row[3])
    }
  }
}

@main struct App: FederatedApp {
  static let model = Houses()
}
