import ByzSchema
import ByzText
import ByzTopology

extension Field {
  func assignments() -> [Assignment] {
    entries(wanted: "a mapping from fields to values, such as {training.steps: 500}").compactMap { entry in
      guard let path = Assignment.path(spelled: Substring(entry.key)) else {
        member(entry).report("'\(entry.key.shown())' is not a field, such as training.steps")
        return nil
      }
      return Assignment(path: path, value: entry.value)
    }
  }

  func axes() -> [Grid.Axis] {
    let example = "training.aggregation: [mda, median]"
    let entries = required("the fields that vary, such as {\(example)}").entries(
      wanted: "a mapping from fields to their values, such as {\(example)}")
    if value?.entries?.isEmpty == true { report("must have at least one axis") }
    return entries.compactMap { entry in
      let field = member(entry)
      guard let axis = field.axis(named: entry.key) else { return nil }
      var seen: Set<String> = []
      for label in axis.values.map(\.label) where !seen.insert(label).inserted {
        field.report("'\(label)' is given twice")
      }
      return axis
    }
  }

  /// Reads a list of values for the fields in `name`, or a mapping from labels to fields and values; nil after an
  /// error.
  private func axis(named name: String) -> Grid.Axis? {
    let shown = name.shown(atMost: Tree.maxFlowLength)
    switch value?.content {
    case .sequence(let items)? where !items.isEmpty:
      guard let paths = paths(in: name) else { return nil }
      return Grid.Axis(
        name: shown, shortName: paths.compactMap { $0.last?.shown() }.joined(separator: ", "),
        values: items.map { item in
          Grid.Value(label: item.flow, assignments: paths.map { Assignment(path: $0, value: item) })
        })
    case .mapping(let labels)? where !labels.isEmpty:
      return Grid.Axis(
        name: shown, shortName: shown,
        values: labels.map { label in
          Grid.Value(label: label.key.shown(atMost: Tree.maxFlowLength), assignments: member(label).assignments())
        })
    default:
      return fail(
        "must be a list of values, such as [1, 2], or a mapping from labels to what they set, such as "
          + "{none: {training.momentum.at: none}}")
    }
  }

  /// The field paths in `name`, separated by commas; nil after an error.
  private func paths(in name: String) -> [[String]]? {
    var paths: [[String]] = []
    for part in name.split(separator: ",", omittingEmptySubsequences: false) {
      guard let path = Assignment.path(spelled: part.drop { $0 == " " }) else {
        return fail("'\(String(part).shown())' is not a field, such as training.steps; several are separated by ', '")
      }
      paths.append(path)
    }
    return paths
  }
}
