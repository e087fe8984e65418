import ByzSchema
import ByzTopology

extension Grid {
  /// A grid whose axes only label combinations that the caller makes. The first axis is across the table.
  ///
  /// - Parameters:
  ///   - name: the sweep's name.
  ///   - path: the file of the topology.
  ///   - axes: at least one, each with unique labels.
  ///   - metric: the result in the table; nil for the default.
  package init(name: String, topology path: String, labelling axes: [(name: String, labels: [String])], metric: Metric?)
  {
    self.init(
      name: name,
      axes: axes.map { name, labels in
        Axis(name: name, shortName: name, values: labels.map { Value(label: $0, assignments: []) })
      }, columns: 0, metric: metric, base: Tree(content: .mapping([]), origin: .line(1, of: path)), topologyPath: path)
  }
}

extension Grid.Combination {
  package init(_ topology: Topology, labels: [String]) { self.init(labels: labels, topology: .success(topology)) }
}
