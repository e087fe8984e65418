import ByzFields
import ByzText

/// What the numbers in a program's examples mean. Each site's program compares its own data with these names.
struct DataNames: Hashable, Sendable, Codable {
  /// For each table in an example, the names of its columns, in the order in which the model gets them.
  var columns: [[String]] = []
  /// The names of the classes, in the order of their numbers.
  var classes: [String] = []

  /// The fields of the section `model` that are not empty, as `key: value`.
  var yaml: [String] {
    let tables = columns.map(\.yamlList).joined(separator: ", ")
    return (columns.isEmpty ? [] : ["columns: [\(tables)]"]) + (classes.isEmpty ? [] : ["classes: \(classes.yamlList)"])
  }
}

extension DataNames {
  /// Reads the two fields, and reports their errors.
  init(columns: Field, classes: Field) {
    func names(in field: Field) -> [String] {
      (field.items() ?? []).compactMap { $0.required("a name, in quotes if it is empty or null").text() }
    }
    self.init(columns: (columns.items() ?? []).map(names), classes: names(in: classes))
    if Set(self.classes).count < self.classes.count { classes.report("must not have a name twice") }
  }
}
