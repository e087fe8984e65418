import ByzFields
import ByzText

/// How a Python program is started: the fields `arguments` and `processes` of a model or of a node.
package struct ProgramOptions: Hashable, Sendable {
  /// The command-line arguments, which follow the program's path.
  package var arguments: [String] = []
  /// The number of ranks under torchrun, at least 1; nil if it is not stated.
  package var processes: Int?
  /// The absolute path of an exported file, from which the program takes its frozen and local tensors.
  package var initialModel: String?
  /// For a Flower app: the fields that become further arguments, and where it runs.
  package var settings: [FlowerSettings] = []
  package var site: FlowerSite?

  package static let processCounts = 1...1024

  package init(arguments: [String] = [], processes: Int? = nil, initialModel: String? = nil) {
    self.initialModel = initialModel
    self.arguments = arguments
    self.processes = processes
  }

  /// Reads the two fields, and reports their errors.
  package init(arguments: Field, processes: Field) {
    self.arguments = arguments.programArguments()
    self.processes = processes.value.map { _ in processes.integer(in: Self.processCounts, defaultValue: 1) }
  }

  /// The arguments with those for `settings`.
  package var allArguments: [String] { settings.flatMap(\.arguments) + arguments }

  /// The fields that are stated, as `key: value`.
  package var yaml: [String] {
    (arguments.isEmpty ? [] : ["arguments: \(arguments.yamlList)"]) + (processes.map { ["processes: \($0)"] } ?? [])
      + settings.map(\.yaml)
  }

  package static let argumentsSchema = JSONValue.items(.either(.anyText, .number(in: .finite)))
}

extension Field {
  /// Reads a list of command-line arguments. Numbers keep their spelling.
  func programArguments() -> [String] {
    (items() ?? []).compactMap { item in
      guard let text = item.required("an argument, in quotes if it is empty or null").text() else { return nil }
      return text.unicodeScalars.contains("\0") ? item.fail("an argument cannot contain the character NUL") : text
    }
  }
}
