import ByzProtocol
import ByzSchema

/// A field's value from the command line or a grid, applied to the tree before all checks.
struct Assignment: Sendable {
  let path: [String]
  let value: Tree
}

extension Assignment {
  private static let maxPathDepth = 8

  /// Parses an argument of `--set`, `FIELD=VALUE`. The value is YAML. Errors name `source` as its origin.
  init(option assignment: String, from source: String = "--set") throws(TopologyError) {
    let origin = Origin.option(source, assignment)
    let parts = assignment.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
    guard parts.count == 2, let path = Assignment.path(spelled: parts[0]) else {
      throw origin.error("expected FIELD=VALUE, as in --set training.steps=200")
    }
    // A variable of the shell may have been unset.
    if parts[1].isEmpty { throw origin.error("the value is missing; to get the default, write null") }
    let nothing = Tree(content: .scalar("", isPlain: true), origin: origin)
    self.init(path: path, value: try Tree.parse(String(parts[1]), origin: { _ in origin }) ?? nothing)
  }

  /// Splits `text` at dots; nil if it is no valid path.
  static func path(spelled text: Substring) -> [String]? {
    let path = text.split(separator: ".", omittingEmptySubsequences: false).map(String.init)
    return path.contains("") || path.count > maxPathDepth ? nil : path
  }

  func apply(to tree: inout Tree) throws(TopologyError) { try tree.set(path[...], to: value) }

  /// Whether this assignment overwrites `earlier` completely.
  func replaces(_ earlier: Assignment) -> Bool {
    if earlier.path.starts(with: path) { return true }
    guard let nodes = faultyNodes, let others = earlier.faultyNodes else { return false }
    return nodes.isSuperset(of: others)
  }

  private var faultyNodes: Set<NodeID>? {
    guard path.count == 2, path[0] == "faults" else { return nil }
    return NodeID.all(called: path[1]).map(Set.init)
  }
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
