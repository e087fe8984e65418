import ByzModels
import ByzPythonBridge
import ByzSchema

/// The kinds of model that a topology can name.
enum Workloads {
  /// The first kind is the default.
  private static let kinds: [any WorkloadKind.Type] = [
    NeuralNetwork.self, AnalyticProblem.self, PythonModel.self, SwiftModel.self,
  ]

  /// Reads the sections `model` and `data` of a topology. Returns nil after it has reported an error.
  static func read(
    _ model: Field, data: Field, directory: String
  ) -> (workload: any WorkloadKind, model: Section<String>)? {
    var seen: Set<String> = []
    let section = Section<String>(model, known: kinds.flatMap { $0.keys }.filter { seen.insert($0).inserted })
    let named = kinds.flatMap { kind in kind.identifyingKeys.map { (key: $0, kind: kind) } }
      .filter { section[$0.key].value != nil }
    if named.count > 1 {
      let fields = named.map { section[$0.key] }
      // The later field is more likely the wrong one, and an option comes last.
      let culprit = fields.first { $0.origin.isOption } ?? fields[fields.count - 1]
      culprit.report("give either \(named.map { $0.key }.listed(or: "or")), not both")
      return nil
    }
    let kind = named.first?.kind ?? kinds[0]
    var checked = Set(kind.keys)
    for other in kinds {
      for key in other.keys where checked.insert(key).inserted && section[key].value != nil {
        let owner = PythonModel.flowerKeys.contains(key) ? "flower" : other.keys[0]
        section[key].report("applies only to a model with '\(owner)'")
      }
    }
    if !kind.hasData && data.value != nil { reportUnusedData(data) }
    return kind.read(section, data: data, directory: directory).map { ($0, section) }
  }

  static func reportUnusedData(_ field: Field) { field.report("this model needs no data; leave it out") }

  static let schema: JSONValue = .mapping(kinds.flatMap { $0.schema.members })
}
