import ByzSystem
import CProcess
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
  ///   - sources: the absolute paths of the Python files.
  ///   - patterns: of further files in their directories, as in `launch.files`.
  package init(of sources: [String], patterns: [String]) throws {
    self = try Self.ask("files", about: ["sources": sources, "patterns": patterns])
  }

  /// The files and directories that `errors` name, and that exist beside `sources` but are not among their `files`.
  ///
  /// - Parameter data: the absolute paths of the data directories, which each host has for itself.
  /// - Returns: paths as `launch.files` takes them.
  package static func unsentFiles(
    namedIn errors: [String], of sources: [String], patterns: [String], data: [String]
  ) throws -> [String] {
    try ask("unsent", about: ["errors": errors, "sources": sources, "patterns": patterns, "data": data])
  }

  /// The Python file `program`, and the files that it imports from its directory, also through links. None is executed.
  ///
  /// - Parameters:
  ///   - others: further files that run in its process. They are included with their imports.
  ///   - withPossible: whether to include all modules in its directory and below, since it may import them by computed
  ///     names or paths.
  package static func modules(of program: String, and others: [String] = [], withPossible: Bool = false) throws
    -> [String]
  {
    try ask(PythonProcess.interpreter, [withPossible ? "possible" : "modules", program] + others)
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

  private static func ask<Answer: Decodable>(_ python: String, _ arguments: [String]) throws -> Answer {
    let output = FileHandle(fileDescriptor: byz_open_memory(), closeOnDealloc: true)
    let process = try ChildProcess(
      python,
      PythonProcess.withoutOwnLibraries + [python, try PythonProcess.package() + "/_node/needs.py"] + arguments,
      output: output.fileDescriptor)
    process.wait(atMostMilliseconds: 60_000)
    guard process.exitReason == .exited(0) else {
      let problem = process.exitReason == .exited(127) ? "cannot be started" : "\(process)"
      if process.isRunning { process.kill() }
      throw Failure(description: "\(python) \(problem)")
    }
    try output.seek(toOffset: 0)
    // Site-specific modules may print before the answer.
    let line = (try output.readToEnd() ?? Data()).split(separator: UInt8(ascii: "\n")).last
    return try PythonProcess.answer(in: line ?? Data(), of: python)
  }
}
