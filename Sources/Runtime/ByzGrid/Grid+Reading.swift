import ByzSchema
import ByzText
import ByzTopology

extension Grid {
  /// Reading and checking so many combinations takes seconds.
  package static let maxCombinations = 10_000

  /// Reads the grid at `path`.
  ///
  /// - Parameters:
  ///   - text: the file's text; nil to read the file.
  ///   - path: the file, also for error messages; paths in it are relative to it.
  ///   - varied: the text of the grid's topology; nil to read it.
  ///   - assignments: arguments of `--set`, such as `training.steps=50`, applied after the grid's own settings.
  ///   - restrictions: arguments of `--only`, such as `training.aggregation=mda,median`: an axis and the values to
  ///     keep.
  package init(
    yaml text: String? = nil, file path: String, varying varied: String? = nil, overriding assignments: [String] = [],
    only restrictions: [String] = []
  ) throws(TopologyError) {
    let start = Origin.line(1, of: path)
    let file = TopologyFile(path: path)
    guard let tree = try Tree.parse(file.text(given: text), origin: { .line($0, of: path) }), !tree.isNull else {
      throw start.error("the file is empty; a grid needs the keys topology and axes")
    }
    guard tree.entries != nil else {
      throw tree.origin.error("a grid is a mapping with the keys topology and axes, not \(tree.shown)")
    }
    let problems = Problems()
    let root = Field(origin: start, value: tree, problems: problems, directory: file.directory)
    root.expect(keys: Self.schema["properties"]?.members.map(\.name) ?? [])
    let name = Form.runName.read(root["name"]) ?? file.defaultName
    let topology = root["topology"].topologyTree(given: varied)
    let settings = root["set"].assignments()
    var options: [Assignment] = []
    for assignment in assignments {
      do { options.append(try Assignment(option: assignment)) } catch { problems.add(error) }
    }
    let axes = root["axes"].axes()
    try problems.throwIfAny()
    guard let topology else { throw start.error("the grid has no topology") }

    axes.reportOverwritten(settings, options: options, to: problems)
    let metric = root["metric"].metric()
    let worst = root["worst_over"].rankedAxis(of: axes, besides: [], by: metric)
    let best = root["best_over"].rankedAxis(of: axes, besides: [worst], by: metric)
    let columns = root["columns"].chosenAxis(of: axes, besides: [worst, best])
    var base = topology.tree
    var restricted = axes
    for assignment in settings + options {
      do { try assignment.apply(to: &base) } catch { problems.add(error) }
    }
    do { restricted = try axes.restricted(by: restrictions) } catch { problems.add(error) }
    if restricted.reduce(1.0, { $0 * Double($1.values.count) }) > Double(Grid.maxCombinations) {
      root["axes"].report("too many combinations; at most \(Grid.maxCombinations) are permitted")
    }
    try problems.throwIfAny()
    self.init(
      name: name, axes: restricted, columns: columns, metric: metric, worstOver: worst, bestOver: best, base: base,
      topologyPath: topology.path)
  }
}

// MARK: - Fields of a grid

extension Field {
  fileprivate func topologyTree(given text: String?) -> (tree: Tree, path: String)? {
    guard let path = required("the file of the topology that varies").filePath() else { return nil }
    let yaml: String
    do { yaml = try TopologyFile(path: path).text(given: text, isNamedInFile: true) } catch {
      return fail("\(error)")
    }
    do { return (try Topology.tree(in: yaml, of: path), path) } catch {
      // This error cites the topology's file and line, and needs no other location.
      problems.add(error)
      return nil
    }
  }

  fileprivate func metric() -> Grid.Metric? {
    if let name = value?.text, name.hasPrefix(Grid.Metric.metricPrefix) {
      return .custom(String(name.dropFirst(Grid.Metric.metricPrefix.count)))
    }
    let own = (name: "\(Grid.Metric.metricPrefix)NAME", choice: Grid.Metric.custom("NAME"))
    return choice(of: Grid.Metric.named + [own])
  }

  /// The index of the named axis, whose values are compared by `metric`; nil if the field is missing.
  fileprivate func rankedAxis(of axes: [Grid.Axis], besides taken: [Int?], by metric: Grid.Metric?) -> Int? {
    guard value != nil else { return nil }
    if case .custom = metric {
      return fail("it is unknown whether a high value of your own metric is good; leave one of the two fields out")
    }
    return chosenAxis(of: axes, besides: taken)
  }

  /// The index of the named axis, or by default of the first one. The seed and the `taken` axes are not permitted.
  fileprivate func chosenAxis(of axes: [Grid.Axis], besides taken: [Int?]) -> Int? {
    let candidates = axes.indices.filter { axes[$0].name != Grid.seedName && !taken.contains($0) }
    guard value != nil else { return candidates.first }
    guard let name = text() else { return nil }
    if let index = candidates.first(where: { axes[$0].name == name }) { return index }
    let others = taken.contains { $0 != nil } ? "other " : ""
    return fail(
      candidates.isEmpty
        ? "there is no \(others)axis but the seed, over which results are averaged; leave it out"
        : "must be \(candidates.map { "'\(axes[$0].name)'" }.listed(or: "or")), not '\(name.shown())'")
  }
}
