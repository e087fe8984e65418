import ByzSchema
import ByzText

/// What the numbers in a program's examples mean. Each site's program compares its own data with these names.
package struct DataNames: Hashable, Sendable, Codable {
  /// For each table in an example, the names of its columns, in the order in which the model gets them.
  package var columns: [[String]]
  /// The names of the classes, in the order of their numbers.
  package var classes: [String]

  package init(columns: [[String]] = [], classes: [String] = []) {
    self.columns = columns
    self.classes = classes
  }
}

/// The comparison with the names in an exported file.
extension DataNames {
  /// The first of these untrusted names, for a terminal.
  package static func shown(_ names: [String]) -> String {
    let first = names.prefix(12).map { "'\($0.shown())'" }
    return first.joined(separator: ", ") + (names.count > first.count ? " and \(names.count - first.count) more" : "")
  }

  /// These names, with those of `other` where they are unknown.
  package func completed(by other: DataNames) -> DataNames {
    DataNames(
      columns: columns + other.columns.dropFirst(columns.count), classes: classes.isEmpty ? other.classes : classes)
  }

  /// These names in the order of `file`, where data can be put into that order. Data may lack classes, but no columns.
  package func ordered(asIn file: DataNames) -> DataNames {
    let tables = zip(columns, file.columns).map { $0.sorted() == $1.sorted() ? $1 : $0 }
    let hasKnownClasses = !classes.isEmpty && Set(classes).isSubset(of: file.classes)
    return DataNames(columns: tables, classes: hasKnownClasses ? file.classes : classes).completed(by: self)
  }

  /// Whether both know the same kinds of names.
  package func isComparable(with other: DataNames) -> Bool {
    columns.count == other.columns.count && classes.isEmpty == other.classes.isEmpty
  }

  /// How the names that both know differ, as a sentence about the file; nil if they do not.
  package func difference(fromFile file: DataNames) -> String? {
    let lists = zip(columns, file.columns).map { ("columns", $0, $1) } + [("classes", classes, file.classes)]
    for (kind, own, theirs) in lists where own != theirs && !own.isEmpty && !theirs.isEmpty {
      let start = zip(own, theirs).prefix { $0 == $1 }.count
      return "its \(kind) are \(Self.shown(theirs)), but here they are \(Self.shown(own)), which differs from number "
        + "\(start) on; give your data the file's \(kind) in that order, pass them as \(kind)= in the program, and run "
        + "\(executableName) describe if the topology lists others"
    }
    return nil
  }
}

extension Form<[String]> {
  package static var names: Form { .list(of: .text { $0.text() }, "a name, in quotes if it is empty or null") }

  package static var classes: Form {
    names.omitting([]).checked { names, field in
      if Set(names).count < names.count { field.report("must not have a name twice") }
    }
  }
}
