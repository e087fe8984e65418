import ByzNumerics
import ByzSGD
import Foundation

/// What the sensors of a pump have measured, in standard deviations, and the number of its condition.
struct Reading {
  let vibration: Float
  let heat: Float
  var condition = 0
}

/// Tells a pump's condition by a linear function of its sensors.
struct Pumps: TrainableClassifier {
  let name = "pumps"
  let version = 1
  let classes = ["healthy", "worn", "dry"]
  /// A row for each class: the weights of both sensors, and a bias.
  let tensors = [ParameterShape("weight", [3, 3])]

  func label(of reading: Reading) -> Int { reading.condition }

  func inputs(of reading: Reading) -> [Float] { [reading.vibration, reading.heat] }

  func logits(for reading: Reading, at weights: [Float]) -> [Float] {
    classes.indices.map {
      weights[3 * $0] * reading.vibration + weights[3 * $0 + 1] * reading.heat + weights[3 * $0 + 2]
    }
  }

  func addGradient(for reading: Reading, at weights: [Float], slopes: [Float], to gradient: inout [Float]) {
    for (row, slope) in slopes.enumerated() {
      gradient[3 * row] += slope * reading.vibration
      gradient[3 * row + 1] += slope * reading.heat
      gradient[3 * row + 2] += slope
    }
  }

  /// At each plant, 90 % of the pumps have one condition. A real plant would read its files in `worker.directory`.
  func trainingExamples(for worker: Worker) -> [Reading] {
    readings(counts: classes.indices.map { $0 == worker.index % 3 ? 900 : 50 }, seed: UInt16(worker.index))
  }

  func testExamples(in directory: URL) -> [Reading] { readings(counts: [500, 500, 500], seed: 1_000) }

  /// Synthetic readings, with so many of each condition. Wear causes vibration, and running dry causes heat.
  private func readings(counts: [Int], seed: UInt16) -> [Reading] {
    var state = [0x330E, seed, 0]
    // The sum of three such numbers has a variance of 1.
    func noise() -> Float { (0..<3).reduce(0) { sum, _ in sum + Float(2 * erand48(&state) - 1) } }
    return counts.enumerated().flatMap { condition, count in
      (0..<count).map { _ in
        Reading(
          vibration: (condition == 1 ? 2 : -1) + noise(), heat: (condition == 2 ? 2 : -1) + noise(),
          condition: condition)
      }
    }
  }
}

struct Training: FederatedApp {
  static let model = Pumps()
}

/// `pumps predict FILE VIBRATION HEAT` uses an exported model. All other commands are those of `byzsgd`.
@main struct App {
  @MainActor static func main() {
    let arguments = Array(CommandLine.arguments.dropFirst())
    guard arguments.first == "predict" else { return Training.main() }
    guard arguments.count == 4, let vibration = Float(arguments[2]), let heat = Float(arguments[3]) else {
      fail("usage: pumps predict FILE VIBRATION HEAT")
    }
    let model = Pumps()
    do {
      let weights = try model.parameters(inExportedFile: arguments[1])
      print(model.classes[try model.predict(Reading(vibration: vibration, heat: heat), at: weights)])
    } catch {
      fail("\(error)")
    }
  }

  private static func fail(_ message: String) -> Never {
    FileHandle.standardError.write(Data("\(message)\n".utf8))
    exit(64)
  }
}
