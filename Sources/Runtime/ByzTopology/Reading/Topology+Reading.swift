import ByzAggregation
import ByzModels
import ByzProtocol
import ByzSchema
import ByzText

extension Topology {
  /// Parses the text of a topology. `TopologyFile` reads one from its file.
  ///
  /// - Parameters:
  ///   - text: the YAML.
  ///   - path: the file or pipe that it comes from, for relative paths, the default name and error messages.
  ///   - assignments: arguments of `--set`, such as `training.steps=200`, applied in order. A field is the keys from
  ///     the root joined by dots, with indices for the items of lists. The value is YAML, and `null` removes a field.
  ///     A mapping changes only the keys that it names. Paths in values are relative to the file.
  ///   - faults: arguments of `--fault`, such as `worker-3=little-is-enough`, applied after all assignments.
  ///   - defaults: assignments to fields that are not set otherwise, and that `assignments` do not remove.
  ///   - isDraft: whether nodes may still lack their keys. The result then has `security: none`.
  package init(
    yaml text: String, file path: String, overriding assignments: [String] = [], faults: [String] = [],
    assuming defaults: [String] = [], isDraft: Bool = false
  ) throws(TopologyError) {
    var tree = try Topology.tree(in: text, of: path)
    let problems = Problems()
    var assigned: [[String]] = []
    func assumeDefaults() throws(TopologyError) {
      for assignment in defaults {
        let assumed = try Assignment(option: assignment, from: "the run's field")
        if !tree.holds(assumed.path[...]), !assigned.contains(assumed.path) { try assumed.apply(to: &tree) }
      }
    }
    // A mapping among the assignments may change a part of an assumed field, and `null` may remove its section.
    try assumeDefaults()
    for option in assignments {
      do {
        let assignment = try Assignment(option: option)
        try assignment.apply(to: &tree)
        assigned += assignment.namedPaths
      } catch {
        problems.add(error)
      }
    }
    var faultOptions: [Tree.Entry] = []
    for fault in faults {
      do { faultOptions.append(try Tree.Entry(fault: fault)) } catch { problems.add(error) }
    }
    try problems.throwIfAny()
    try assumeDefaults()
    try tree.upgradeStoredFaults()
    let hasStoredLength = tree.storedFormat != nil && !assigned.contains(ProgramDefault.steps.path)
    try self.init(tree, file: path, faultOptions: faultOptions, hasStoredLength: hasStoredLength, isDraft: isDraft)
  }

  package static func tree(in text: String, of path: String) throws(TopologyError) -> Tree {
    guard let tree = try Tree.parse(text, origin: { .line($0, of: path) }), !tree.isNull else {
      throw Origin.line(1, of: path).error(
        "the file is empty; see Documentation/reference/topology.md for an example")
    }
    guard let entries = tree.entries else {
      throw tree.origin.error("a topology is a mapping with keys such as name, model and training, not \(tree.shown)")
    }
    if let axes = entries.first(where: { $0.key == "axes" }) {
      throw axes.origin.error("this is a grid and not a topology; run it with \(executableName) sweep")
    }
    return tree
  }

  /// Reads a topology from its tree. `path` resolves relative paths.
  ///
  /// - Parameter hasStoredLength: whether a run has had these steps. Its faults may then lie beyond its end.
  package init(
    _ tree: Tree, file path: String, faultOptions: [Tree.Entry] = [], hasStoredLength: Bool = false,
    isDraft: Bool = false
  )
    throws(TopologyError)
  {
    let problems = Problems { Topology.fieldPaths }
    let file = TopologyFile(path: path)
    let root = Field(origin: .line(1, of: path), value: tree, problems: problems, directory: file.directory)
    self = Self.defaults
    name = file.defaultName
    Self.fields.read(root, into: &self)
    try complete(from: root, faultOptions: faultOptions, hasStoredLength: hasStoredLength, isDraft: isDraft)
  }
}
