import ByzSystem
import Foundation

/// What a user's Python files need, for hosts, pods and sweeps. `Python/byzsgd/_node/needs.py` finds it.
package struct PythonNeeds: Decodable {
  package struct File: Decodable {
    /// An absolute path.
    package let path: String
    package let bytes: Int
  }

  /// The Python files themselves, the files that match the patterns, and what all these import from their directories.
  package let files: [File]
  /// The installed modules that they import when they start, and those that only their functions import.
  package let modules, laterModules: [String]
  /// The patterns that match no file.
  package let unmatched: [String]
  /// The absolute path of the Python here.
  package let python: String

  /// Reads the Python files, but does not execute them.
  ///
  /// - Parameters:
  ///   - sources: the program, and any rules and attacks.
  ///   - patterns: of further files in their directories, as in `launch.files`.
  package init(of sources: [ProgramSource], patterns: [String]) throws {
    self = try Self.ask("files", about: ["sources": sources.flatMap(Self.arguments), "patterns": patterns])
  }

  /// The files and directories that `errors` name, and that exist beside `sources` but are not among their `files`.
  ///
  /// - Parameter data: the absolute paths of the data directories, which each host has for itself.
  /// - Returns: paths as `launch.files` takes them.
  package static func unsentFiles(
    namedIn errors: [String], of sources: [ProgramSource], patterns: [String], data: [String]
  ) throws -> [String] {
    try ask(
      "unsent",
      about: ["errors": errors, "sources": sources.flatMap(Self.arguments), "patterns": patterns, "data": data])
  }

  /// The main files of `source`, and the files that they import from its directory, also through links.
  ///
  /// - Parameter withPossible: whether to include all modules in its directory and below, since it may import them by
  ///   computed names or paths.
  package static func modules(of source: ProgramSource, withPossible: Bool = false) throws -> [String] {
    try arguments(for: source).flatMap { file -> [String] in
      try ask(PythonProcess.interpreter, [withPossible ? "possible" : "modules", file])
    }
  }

  private static func arguments(for source: ProgramSource) -> [String] {
    source.isFlowerApp ? source.mainNames.map { "\(source.directory)/./\($0)" } : [source.path]
  }

  /// The absolute paths of Python, and of the files and directories that it needs.
  struct Installation: Decodable {
    let executable: String
    let paths: [String]
  }

  static func installation(withPythonPath: Bool) throws -> Installation {
    try ask(PythonProcess.interpreter, ["installation"], without: withPythonPath ? nil : "PYTHONPATH")
  }

  /// Those of `modules` that `python` lacks.
  ///
  /// - Throws: if it cannot be started, or is too old.
  package static func missing(_ modules: [String], in python: String) throws -> [String] {
    try ask(python, ["missing"] + modules)
  }

  private static func ask<Answer: Decodable>(_ question: String, about request: [String: [String]]) throws -> Answer {
    let text = String(decoding: try JSONEncoder().encode(request), as: UTF8.self)
    return try ask(PythonProcess.interpreter, [question, text])
  }

  private static func ask<Answer: Decodable>(_ python: String, _ arguments: [String], without variable: String? = nil)
    throws -> Answer
  {
    let command = ["env", python, try PythonProcess.package() + "/_node/needs.py"] + arguments
    let environment = PythonProcess.withoutOwnLibraries().filter { $0.key != variable }
    let result = try ChildProcess.run(command, environment: environment, timeout: 60_000)
    if let reason = result.exitReason, reason != .exited(0) {
      throw Failure(description: reason == .exited(127) ? "cannot start \(python)" : "\(python) \(reason)")
    }
    // Site-specific modules may print before the answer.
    return try PythonProcess.answer(in: Data((result.output.split(separator: "\n").last ?? "").utf8), of: python)
  }
}
