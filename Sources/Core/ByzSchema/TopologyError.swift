import ByzText

/// The errors in a topology, one line each.
///
/// A line reads `topologies/mnist.yaml:9: training.momentom: unknown key; did you mean 'momentum'?`. For values from
/// the command line, the option replaces file and line: `--set training.steps=0: ...`.
package struct TopologyError: Error, Hashable, Sendable {
  /// In the order in which they were found; never empty.
  package let problems: [String]
  /// A sentence for each violated condition on several fields, such as the minimum number of servers for a given f.
  /// Empty if there is also any other kind of error.
  package let violations: [String]
  /// The problems of single fields, without file, line and field.
  package let messages: [String]

  package init(problems: [String], violations: [String] = [], messages: [String] = []) {
    self.problems = problems
    self.violations = violations
    self.messages = messages
  }

  /// Ignores `messages`, which only repeats parts of `problems`.
  package static func == (left: Self, right: Self) -> Bool {
    left.problems == right.problems && left.violations == right.violations
  }

  package func hash(into hasher: inout Hasher) { hasher.combine(problems) }
}

extension TopologyError: CustomStringConvertible {
  static let maxShown = 20

  /// The first problems, a line each, and the number of others.
  package var description: String {
    let shown = problems.prefix(Self.maxShown)
    let more = problems.count - shown.count
    return (shown + (more > 0 ? ["and \(more) more problems"] : [])).joined(separator: "\n")
  }
}

/// Where a value was written.
package struct Origin: Hashable {
  /// `file:line` or `--set training.steps=0`.
  package let text: String
  /// Whether it came from the command line.
  package let isOption: Bool

  package static func line(_ line: Int, of file: String) -> Origin { Origin(text: "\(file):\(line)", isOption: false) }

  package static func option(_ name: String, _ argument: String) -> Origin {
    Origin(text: "\(name) \(argument.shown(atMost: 120))", isOption: true)
  }

  package func error(_ message: String) -> TopologyError { TopologyError(problems: ["\(text): \(message)"]) }
}

/// Collects the errors in a document, so that the user sees all independent errors at once.
package final class Problems {
  package private(set) var lines: [String] = []
  private var violations: [String] = []
  private var messages: [String] = []

  private let fields: () -> [String]

  /// - Parameter fields: returns the paths of the document's fields, such as `training.steps`.
  package init(fields: @escaping () -> [String] = { [] }) { self.fields = fields }

  /// A "did you mean" hint with the fields of any section whose name resembles `key`; nil if there are none.
  func misplacement(of key: String) -> String? {
    let paths = Dictionary(grouping: fields()) { String($0.split(separator: ".").last ?? "") }
    guard let name = NearestName.nearest(to: key, among: paths.keys.sorted()), let meant = paths[name] else {
      return nil
    }
    return "did you mean \(meant.map { "'\($0)'" }.listed(or: "or"))?"
  }

  /// - Parameter violation: the violated inequality, in a sentence, if the line is about one.
  package func add(_ line: String, violation: String? = nil) {
    lines.append(line)
    if let violation { violations.append(violation) }
  }

  /// - Parameter message: `line` without file, line and field.
  func add(_ line: String, message: String) {
    lines.append(line)
    messages.append(message)
  }

  package func add(_ error: TopologyError) { lines += error.problems }

  package func throwIfAny() throws(TopologyError) {
    guard lines.isEmpty else {
      throw TopologyError(
        problems: lines, violations: violations.count == lines.count ? violations : [], messages: messages)
    }
  }
}
