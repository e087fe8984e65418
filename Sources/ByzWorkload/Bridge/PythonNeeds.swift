import ByzSystem
import CProcess
import Foundation

/// What a user's Python files need, for hosts, pods and sweeps. `Python/byzsgd/_node/needs.py` finds it.
package struct PythonNeeds: Decodable {
  package struct File: Decodable {
    /// An absolute path.
    package let path: String
    package let bytes: Int
    /// Whether the program may read it from a node's data directory.
    package let isData: Bool
  }

  /// The Python files themselves, and what they import and open from their directories.
  package let files: [File]
  /// The installed modules that they import when they start, and those that only their functions import.
  package let modules, laterModules: [String]
  /// The patterns that match no file.
  package let unmatched: [String]
  /// The absolute path of the Python here.
  package let python: String

  package struct Request: Encodable {
    /// The absolute paths of the Python files.
    let sources: [String]
    /// Patterns of the files that they open; nil to find these files.
    let patterns: [String]?
    /// A file in which a program has listed what it opened, since `recordOpenedFiles` was called.
    let opened: String?
    /// Data directories, whose files stay here.
    let excluded: [String]
    /// Whether to include files that are read from a node's data directory.
    let withData: Bool

    package init(sources: [String], patterns: [String]?, opened: String?, excluded: [String], withData: Bool) {
      self.withData = withData
      self.sources = sources
      self.patterns = patterns
      self.opened = opened
      self.excluded = excluded
    }
  }

  /// Reads the Python files, but does not execute them.
  package init(_ request: Request) throws {
    let text = String(decoding: try JSONEncoder().encode(request), as: UTF8.self)
    self = try Self.ask(PythonProcess.interpreter, ["files", text])
  }

  /// The Python file `program`, and the files that it imports from its directory, also through links. None is executed.
  ///
  /// - Parameter withPossible: whether to include the modules that it may import by computed names or paths.
  package static func modules(of program: String, withPossible: Bool = false) throws -> [String] {
    try ask(PythonProcess.interpreter, [withPossible ? "possible" : "modules", program])
  }

  /// Makes programs that start from now on list the files that they open in the file at `path`; nil ends that.
  package static func recordOpenedFiles(in path: String?) {
    if let path { setenv("BYZSGD_OPENED", path, 1) } else { unsetenv("BYZSGD_OPENED") }
  }

  /// Those of `modules` that `python` lacks.
  ///
  /// - Throws: if it cannot be started, or is too old.
  package static func missing(_ modules: [String], in python: String) throws -> [String] {
    try ask(python, ["missing"] + modules)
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
