import ByzNumerics
import ByzSchema
import ByzText

extension ParameterShape {
  /// Such as `[10, 784]`. The description of an array looks the same, but is slow.
  package var shapeText: String { "[\(shape.map { String($0) }.joined(separator: ", "))]" }
}

extension [ParameterShape] {
  /// More elements than fit into any host's memory.
  package static let maxElements = 1e11

  /// About the maximum length of a key in YAML. The run's topology contains the names.
  package static let maxKeyLength = 1000

  /// Why no model can have these tensors, as the end of a sentence; nil if one can.
  ///
  /// - Parameter statistics: the number of tensors at the end that are not trained.
  package func problem(statistics: Int = 0) -> String? {
    let elements = reduce(0) { $0 + $1.shape.reduce(1.0) { $0 * Double($1) } }
    if count <= statistics || contains(where: { $0.shape.contains { $0 < 1 } }) {
      return "must include a trained tensor, and each needs at least one element"
    }
    if contains(where: { $0.shape.contains { $0 > Int32.max } }) {
      return "must have no dimension above \(Int32.max)"
    }
    var names: Set<String> = []
    if let second = first(where: { !names.insert($0.name).inserted }) {
      return "must have unique names, and two tensors are called '\(second.name.shown())'"
    }
    if let long = first(where: { $0.name.yamlScalar.unicodeScalars.count > Self.maxKeyLength }) {
      return "must have shorter names than '\(long.name.shown())'"
    }
    return elements <= Self.maxElements ? nil : "must fit into memory, and not have more than 1e11 elements"
  }
}

extension Form<[ParameterShape]> {
  /// Shapes by name, as in `{weight: [10, 784]}`.
  package static var tensors: Form {
    let lengths = Form<[Int]>.list(of: .integer(in: 1...Int(Int32.max)), "a length")
    return Form(
      .mapping(from: ".*", to: lengths.schema),
      yaml: { $0.map { "\($0.name.yamlScalar): \($0.shapeText)" }.yamlMapping },
      read: { field in
        field.entries(wanted: "shapes by name, such as {weight: [10, 784]}").map {
          ParameterShape($0.key, lengths.read(field.member($0)) ?? [], fanIn: 1)
        }
      })
  }
}
