import ByzModels
import ByzNumerics
import ByzSchema
import Foundation

/// A few values of each frozen tensor of a program. No node sends these tensors, so each compares its own with the
/// samples in the topology. Samples from peers would let them end a worker.
struct FrozenSamples: Hashable, Sendable {
  /// The seed from which the program has made its model. Random tensors differ with another one.
  let seed: UInt64
  /// Whether the tensors come from the file `initial_model`.
  let areFromFile: Bool
  /// In the order of the tensors' placeholders in the vector.
  let values: [Double]

  /// These allow for rounding to bfloat16, and for the four digits in a topology.
  private static let tolerance = (relative: 0.01, absolute: 1e-4)

  /// Nil without any value.
  init?(seed: UInt64, areFromFile: Bool, values: [Double]) {
    guard !values.isEmpty else { return nil }
    self.seed = seed
    self.areFromFile = areFromFile
    self.values = values.map { Double(String(format: "%.4g", $0)) ?? $0 }
  }

  /// Reads `model.frozen`, and reports its errors.
  init?(_ field: Field) {
    let section = field.expect(keys: ["seed", "from_file", "samples"])
    let values = (section["samples"].items() ?? []).compactMap { $0.text().flatMap(Double.init) }
    guard let seed = section["seed"].text().flatMap({ UInt64($0) }) else { return nil }
    self.init(seed: seed, areFromFile: section["from_file"].text() == "true", values: values)
  }

  var yaml: String {
    let samples = values.map(\.description).joined(separator: ", ")
    return "{seed: \(seed), from_file: \(areFromFile), samples: [\(samples)]}"
  }

  /// The name of the first tensor in which `other` differs; nil if none does, or if it has another origin.
  ///
  /// - Parameter statistics: the tensors that are not trained, among which are the placeholders.
  func difference(from other: FrozenSamples, among statistics: some Collection<ParameterShape>) -> Substring? {
    guard seed == other.seed, areFromFile == other.areFromFile else { return nil }
    let prefix = "frozen:"
    let names = statistics.filter { $0.name.hasPrefix(prefix) }.flatMap {
      repeatElement($0.name.dropFirst(prefix.count), count: $0.count)
    }
    return zip(names, zip(values, other.values)).first { _, pair in
      abs(pair.0 - pair.1) > Self.tolerance.absolute + Self.tolerance.relative * abs(pair.0)
    }?.0
  }
}
