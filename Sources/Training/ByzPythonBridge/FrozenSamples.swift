import ByzModels
import ByzNumerics
import ByzSchema
import Foundation

/// A few values and projections of each frozen tensor of a program. No node sends these tensors, so each compares its
/// own with the numbers in the topology. Numbers from peers would let them end a worker.
struct FrozenSamples: Hashable, Sendable {
  /// The seed from which the program has made its model. Random tensors differ with another one.
  let seed: UInt64
  /// Whether the tensors come from the file `initial_model`.
  let areFromFile: Bool
  /// In the order of the tensors' placeholders in the vector.
  let values: [Double]
  /// For each tensor, the result of `projections` in `frozen.py`. Empty if a release without them wrote the topology.
  let projections: [Double]

  private static let projectionsPerTensor = 5

  /// These allow for rounding to bfloat16, and for the four digits in a topology.
  private static let tolerance = (relative: 0.01, absolute: 1e-4, ofTinyTensors: 1e-6)

  /// Nil without any value.
  init?(seed: UInt64, areFromFile: Bool, values: [Double], projections: [Double]) {
    guard !values.isEmpty else { return nil }
    self.seed = seed
    self.areFromFile = areFromFile
    func rounded(_ number: Double) -> Double { Double(String(format: "%.4g", number)) ?? number }
    self.values = values.map(rounded)
    self.projections = projections.map(rounded)
  }

  /// Reads `model.frozen`, and reports its errors.
  init?(_ field: Field) {
    let section = field.expect(keys: ["seed", "from_file", "samples", "projections"])
    func numbers(_ key: String) -> [Double] {
      (section[key].items() ?? []).compactMap { $0.text().flatMap(Double.init) }
    }
    guard let seed = section["seed"].text().flatMap({ UInt64($0) }) else { return nil }
    self.init(
      seed: seed, areFromFile: section["from_file"].text() == "true", values: numbers("samples"),
      projections: numbers("projections"))
  }

  var yaml: String {
    let rest = projections.isEmpty ? "" : ", projections: \(projections)"
    return "{seed: \(seed), from_file: \(areFromFile), samples: \(values)\(rest)}"
  }

  /// Whether a program with this origin may rightly have other tensors, and so should describe them again. Numbers
  /// without projections stay, since stored runs have them.
  func isStale(seed: UInt64, areFromFile: Bool) -> Bool {
    !projections.isEmpty && (seed != self.seed || areFromFile != self.areFromFile)
  }

  /// The name of the first tensor in which `other` differs; nil if none does.
  ///
  /// Without projections, only samples of the same origin are compared.
  ///
  /// - Parameter statistics: the tensors that are not trained, among which are the placeholders.
  func difference(from other: FrozenSamples, among statistics: some Collection<ParameterShape>) -> Substring? {
    guard !projections.isEmpty || seed == other.seed && areFromFile == other.areFromFile else { return nil }
    let prefix = "frozen:"
    var samples = Array(zip(values, other.values))[...]
    var projected = Array(zip(projections, other.projections))[...]
    for tensor in statistics where tensor.name.hasPrefix(prefix) {
      let isSampleOff = samples.prefix(tensor.count).contains {
        abs($0 - $1) > Self.tolerance.absolute + Self.tolerance.relative * abs($0)
      }
      // Rounding changes a projection in proportion to the whole tensor, even if the projection is near 0.
      let pairs = projected.prefix(Self.projectionsPerTensor)
      let distance = pairs.reduce(0.0) { hypot($0, $1.0 - $1.1) }
      let norm = pairs.reduce(0.0) { hypot($0, $1.0) }
      if isSampleOff || distance > Self.tolerance.ofTinyTensors + Self.tolerance.relative * norm {
        return tensor.name.dropFirst(prefix.count)
      }
      samples = samples.dropFirst(tensor.count)
      projected = projected.dropFirst(Self.projectionsPerTensor)
    }
    return nil
  }
}
