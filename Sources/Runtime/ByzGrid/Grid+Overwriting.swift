import ByzSchema
import ByzText
import ByzTopology

extension [Grid.Axis] {
  /// Reports settings and options without an effect, since an axis sets the same field later.
  func reportOverwritten(_ settings: [Assignment], options: [Assignment], to problems: Problems) {
    for (number, axis) in enumerated() {
      let earlier = settings + self[..<number].flatMap(\.assignments)
      let later = axis.assignments
      let reasons = [
        (earlier, "set by the axis '\(axis.name)', too"),
        (options, "varied by the axis '\(axis.name)'; choose its values with --only"),
      ]
      for (assignments, reason) in reasons {
        var reported: Set<[String]> = []
        for assignment in assignments where later.contains(where: { $0.replaces(assignment) }) {
          guard reported.insert(assignment.path).inserted else { continue }
          let field = assignment.path.joined(separator: ".").shown()
          problems.add("\(assignment.value.origin.text): \(field) is \(reason)")
        }
      }
    }
  }
}
