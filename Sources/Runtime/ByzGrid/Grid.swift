// ByzGrid reads the file of a sweep. A `Grid` is a topology with values to vary, and each of its combinations is a
// `Topology` that has passed all checks. Like a topology, a grid may come from an attacker, so reading it executes no
// code.

import ByzSchema
import ByzTopology

/// Many runs of one topology, with every combination of some values.
///
/// ```swift
/// let grid = try Grid(file: "topologies/grids/quadratic.yaml")
/// for combination in try grid.combinations() { print(grid.text(of: combination.labels)) }
/// ```
package struct Grid: Sendable {
  /// One or more fields and their values.
  package struct Axis: Sendable {
    /// The fields as the grid spells them, or the name that the grid gives them.
    package let name: String
    /// The last component of each field's path, or `name`.
    let shortName: String
    /// At least one; labels are unique.
    package internal(set) var values: [Value]

    var assignments: [Assignment] { values.flatMap(\.assignments) }
  }

  /// A value of an axis.
  package struct Value: Sendable {
    /// The value's text, or the label in the grid.
    package let label: String
    let assignments: [Assignment]
  }

  /// The axis over which results are averaged.
  package static let seedName = "seed"

  /// The sweep's name, which is valid for a directory.
  package let name: String
  /// In the order of the file; at least one.
  package let axes: [Axis]
  /// The index of the axis across the table; nil if only the seed varies.
  package let columns: Int?
  /// The result in the table; nil for the accuracy, or the loss if there is none.
  package let metric: Metric?
  /// The index of the axis of which the table shows only the value with the worst result, such as the attack.
  package internal(set) var worstOver: Int?
  /// The same for the best of these worst results, such as that of the best learning rate.
  package internal(set) var bestOver: Int?

  /// A result of a run.
  package enum Metric: Equatable, Sendable {
    /// After the last step.
    case accuracy
    /// The highest of all evaluations, as many papers report it.
    case bestAccuracy
    /// After the last step.
    case loss
    /// The distance between honest servers' models after the last step.
    case modelSpread
    /// A metric of the user's program after the last step.
    case custom(String)

    /// The prefix of a metric's name in grids, results and figures.
    package static let metricPrefix = "metrics."

    /// All but the program's own metrics, with their names in grids.
    static let named: [(name: String, choice: Metric)] = [
      ("accuracy", .accuracy), ("best_accuracy", .bestAccuracy), ("loss", .loss), ("model_spread", .modelSpread),
    ]
  }

  let base: Tree
  /// The path of the topology's file.
  package let topologyPath: String

  /// Names of the axes for tables, in their order.
  package var shortNames: [String] { axes.shortNames }

  /// The first axis that varies only the section `simulation`.
  package var axisOfSimulation: Axis? {
    axes.first { axis in
      let fields = axis.assignments.map { $0.path.first }
      return !fields.isEmpty && fields.allSatisfy { $0 == "simulation" }
    }
  }

  /// The index of the axis `seed`.
  package var seedAxis: Int? { axes.firstIndex { $0.name == Grid.seedName } }
}

extension Grid {
  /// A value of each axis, and the resulting topology.
  package struct Combination: Sendable {
    /// In the order of the axes.
    package let labels: [String]
    /// Fails with `violations` if each field is valid, but the combination is not.
    package let topology: Result<Topology, TopologyError>
  }

  /// All combinations; later axes vary faster, and the seed fastest.
  ///
  /// - Parameters:
  ///   - permit: returns a topology with the Python files that may run.
  ///   - skipsErrors: whether to omit combinations with errors.
  /// - Throws: the errors in fields and faults, each once; also if every combination is invalid.
  package func combinations(
    permitting permit: (Topology) throws(TopologyError) -> Topology = { $0 }, skippingErrors skipsErrors: Bool = false
  ) throws(TopologyError) -> [Combination] {
    var found: [Combination] = []
    var errors = CombinationErrors(total: choices.count)
    var violations = CombinationErrors(total: choices.count)
    for choice in choices {
      let labels = zip(axes, choice).map { axis, index in axis.values[index].label }
      do {
        let topology = try permit(topology(of: choice))
        found.append(Combination(labels: labels, topology: .success(topology)))
      } catch {
        if error.violations.isEmpty {
          errors.add(error, in: text(of: labels))
        } else {
          violations.add(error, in: text(of: labels))
          found.append(Combination(labels: labels, topology: .failure(error)))
        }
      }
    }
    if skipsErrors { return found }
    try errors.throwIfAny()
    // If no combination is valid, the grid itself is wrong.
    if !found.contains(where: { (try? $0.topology.get()) != nil }) { try violations.throwIfAny() }
    return found
  }

  /// Names a combination by its labels: `aggregation mda, seed 2`.
  package func text(of labels: [String]) -> String {
    zip(shortNames, labels).map { name, label in "\(name) \(label)" }.joined(separator: ", ")
  }

  /// The index of each axis' value, for every combination.
  private var choices: [[Int]] {
    let order = axes.indices.filter { $0 != seedAxis } + [seedAxis].compactMap(\.self)
    return order.reduce(into: [axes.map { _ in 0 }]) { choices, axis in
      choices = choices.flatMap { choice in
        axes[axis].values.indices.map { index in
          var next = choice
          next[axis] = index
          return next
        }
      }
    }
  }

  private func topology(of choice: [Int]) throws(TopologyError) -> Topology {
    var tree = base
    let problems = Problems()
    for (axis, index) in zip(axes, choice) {
      for assignment in axis.values[index].assignments {
        do { try assignment.apply(to: &tree) } catch { problems.add(error) }
      }
    }
    try problems.throwIfAny()
    return try Topology(tree, file: topologyPath)
  }
}

extension [Grid.Axis] {
  var shortNames: [String] {
    let names = map(\.shortName)
    return Set(names).count == count ? names : map(\.name)
  }
}

/// Errors in combinations: each line once, with the combinations that have it.
private struct CombinationErrors {
  let total: Int
  var lines: [(line: String, first: String, count: Int)] = []

  mutating func add(_ error: TopologyError, in combination: String) {
    for line in error.problems {
      if let index = lines.firstIndex(where: { $0.line == line }) {
        lines[index].count += 1
      } else {
        lines.append((line, combination, 1))
      }
    }
  }

  func throwIfAny() throws(TopologyError) {
    guard !lines.isEmpty else { return }
    throw TopologyError(
      problems: lines.map { line, first, count in
        if count == total { return line }
        return "\(line) (in \(count) of \(total) combinations\(count == 1 ? "" : ", first"): \(first))"
      })
  }
}
