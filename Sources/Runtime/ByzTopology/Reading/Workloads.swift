import ByzModels
import ByzPythonBridge
import ByzSchema

/// The kinds of model that a topology can name.
enum Workloads {
  /// The first kind is the default.
  private static let kinds: [any WorkloadKind.Type] = [
    NeuralNetwork.self, AnalyticProblem.self, PythonModel.self, SwiftModel.self,
  ]

  /// The keys of `model` that say what is trained.
  static var identifyingKeys: [String] { kinds.flatMap { $0.identifyingKeys } }

  static let needsNoData = "this model needs no data; leave it out"

  /// Of a key that several kinds have, the first declaration.
  private static let schemas: [JSONValue.Member] = {
    var seen: Set<String> = []
    return kinds.flatMap { $0.schemas }.filter { seen.insert($0.name).inserted }
  }()

  static let schema = JSONValue.mapping(schemas)

  /// Reads the sections `model` and `data` of a topology. Returns nil after it has reported an error.
  static func read(_ model: Field, data: Field) -> (any Workload)? {
    model.expect(keys: schemas.map(\.name))
    let named = kinds.flatMap { kind in kind.identifyingKeys.map { (key: $0, kind: kind) } }
      .filter { model[$0.key].value != nil }
    if named.count > 1 {
      let fields = named.map { model[$0.key] }
      // The later field is more likely the wrong one, and an option comes last.
      let culprit = fields.first { $0.origin.isOption } ?? fields[fields.count - 1]
      return culprit.fail("give either \(named.map { $0.key }.listed(or: "or")), not both")
    }
    let kind = named.first?.kind ?? kinds[0]
    var checked = Set(kind.keys)
    for other in kinds {
      for key in other.keys where checked.insert(key).inserted {
        model.refuse(
          [key], "applies only to a model with '\(PythonModel.flowerKeys.contains(key) ? "flower" : other.keys[0])'")
      }
    }
    if !kind.hasData && data.value != nil { data.report(needsNoData) }
    return kind.read(model, data: data)
  }
}
