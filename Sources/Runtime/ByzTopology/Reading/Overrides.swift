import ByzProtocol
import ByzSchema

/// A field's value from the command line or a grid, applied to the tree before all checks.
package struct Assignment: Sendable {
  package let path: [String]
  package let value: Tree
  /// Whether a mapping changes only the keys that it names, as in `--set`. In a grid's file, it is the whole value.
  private let merges: Bool

  package init(path: [String], value: Tree, merges: Bool = false) {
    self.path = path
    self.value = value
    self.merges = merges
  }
}

extension Assignment {
  private static let maxPathDepth = 8

  /// The keys of which a mapping has only one, so that naming one removes the other.
  private static let alternatives = ["count": "nodes", "nodes": "count", "epsilon": "noise", "noise": "epsilon"]

  /// The fields whose value can be short for a mapping with one key, and that key.
  private static let shortForms = [
    "training.momentum": "coefficient", "training.learning_rate": "initial",
    "training.server_learning_rate": "initial", "training.aggregation": "rule",
  ]

  /// Parses an argument of `--set`, `FIELD=VALUE`. The value is YAML. Errors name `source` as its origin.
  package init(option assignment: String, from source: String = "--set") throws(TopologyError) {
    let origin = Origin.option(source, assignment)
    let parts = assignment.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
    guard parts.count == 2, let path = Assignment.path(spelled: parts[0]) else {
      throw origin.error("expected FIELD=VALUE, as in --set training.steps=200")
    }
    // A variable of the shell may have been unset.
    if parts[1].isEmpty { throw origin.error("the value is missing; to get the default, write null") }
    let nothing = Tree(content: .scalar("", isPlain: true), origin: origin)
    let value = try Tree.parse(String(parts[1]), origin: { _ in origin }) ?? nothing
    if value.entries?.isEmpty == true, path.count == 1, !["faults", "simulation"].contains(path[0]) {
      throw origin.error("this names no field; to get the defaults of the whole section, write null")
    }
    self.init(path: path, value: value, merges: true)
  }

  /// Splits `text` at dots; nil if it is no valid path.
  package static func path(spelled text: Substring) -> [String]? {
    let path = text.split(separator: ".", omittingEmptySubsequences: false).map(String.init)
    return path.contains("") || path.count > maxPathDepth ? nil : path
  }

  /// The paths of the innermost fields that this assignment names.
  var namedPaths: [[String]] { parts.isEmpty ? [path] : parts.flatMap(\.namedPaths) }

  /// An assignment for each key of a mapping.
  private var parts: [Assignment] {
    (value.entries ?? []).map { Assignment(path: path + [$0.key], value: $0.value, merges: merges) }
  }

  package func apply(to tree: inout Tree) throws(TopologyError) {
    let old = tree.value(at: path[...])
    guard merges, !parts.isEmpty, let old = old.map(longForm), old.entries != nil, !namesOtherThing(than: old) else {
      if path == ["training"], !merges, old?.holds(["privacy"]) == true,
        !parts.contains(where: { $0.path[1] == "privacy" })
      {
        throw value.origin.error(
          "this would replace the whole section training, with its privacy; set single fields, such as training.steps")
      }
      return try tree.set(path[...], to: value)
    }
    if tree.value(at: path[...])?.entries == nil { try tree.set(path[...], to: old) }
    let hasAlternatives = [["servers"], ["workers"], ["training", "privacy"]].contains(path)
    for (key, other) in Self.alternatives where hasAlternatives && value.holds([key]) && old.holds([other]) {
      try tree.set((path + [other])[...], to: Tree(content: .scalar("", isPlain: true), origin: value.origin))
    }
    for part in parts { try part.apply(to: &tree) }
  }

  private func longForm(of old: Tree) -> Tree {
    guard old.text != nil, let key = Self.shortForms[path.joined(separator: ".")] else { return old }
    return Tree(content: .mapping([Tree.Entry(key: key, origin: old.origin, value: old)]), origin: old.origin)
  }

  /// Whether the mapping names a model, its tensors, a rule, a partition or a fault to which the keys of `old` do
  /// not belong.
  private func namesOtherThing(than old: Tree) -> Bool {
    switch path.joined(separator: ".") {
    case "model":
      Workloads.identifyingKeys.contains {
        value.holds([$0]) && value.value(at: [$0])?.text != old.value(at: [$0])?.text
      }
    case "training.aggregation": !old.holds(["rule"]) || !(value.holds(["rule"]) || value.holds(["before"]))
    case "model.tensors", "model.statistics", "model.frozen", "data.partition": true
    default: path.count == 2 && path[0] == "faults"
    }
  }

  /// Whether this assignment overwrites `earlier` completely.
  package func replaces(_ earlier: Assignment) -> Bool {
    if earlier.path.starts(with: path) { return true }
    guard let nodes = faultyNodes, let others = earlier.faultyNodes else { return false }
    return nodes.isSuperset(of: others)
  }

  private var faultyNodes: Set<NodeID>? {
    guard path.count == 2, path[0] == "faults" else { return nil }
    return NodeID.all(called: path[1]).map(Set.init)
  }
}

/// The paths of the innermost fields that this argument of `--set` names; none if it is invalid.
package func fieldPaths(namedIn assignment: String) -> [[String]] {
  (try? Assignment(option: assignment))?.namedPaths ?? []
}

extension Tree.Entry {
  /// Parses an argument of `--fault`, `NODE=FAULT`, as an entry of the section `faults`.
  init(fault option: String) throws(TopologyError) {
    let origin = Origin.option("--fault", option)
    let parts = option.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false).map(String.init)
    guard parts.count == 2, !parts[0].isEmpty, !parts[1].isEmpty else {
      throw origin.error("expected NODE=FAULT, as in --fault worker-3=little-is-enough or server-1=reversed:scale=100")
    }
    self.init(key: parts[0], origin: origin, value: Tree(content: .scalar(parts[1], isPlain: false), origin: origin))
  }
}
