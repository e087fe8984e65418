import ByzPython
import ByzTopology
import Foundation

/// Digests of the Python files that the runs of a sweep may import.
struct PythonSources {
  /// For each of the user's programs: all modules in its directory and below, and those of the package `byzsgd`, which
  /// nodes also execute.
  private var files: [ProgramSource: [String]] = [:]
  /// For each program: the digests of `files` when they were last read.
  private var known: [ProgramSource: String] = [:]

  /// - Parameter executable: the program `byzsgd`, which has the package beside it.
  /// - Throws: if a topology names a Python file, and no Python can be started.
  init(of topologies: [Topology], beside executable: String) throws {
    let package = "\((executable as NSString).deletingLastPathComponent)/byzsgd_ByzPython.resources/Python/byzsgd"
    let names = (try? FileManager.default.subpathsOfDirectory(atPath: package)) ?? []
    let library = names.filter { $0.hasSuffix(".py") }.sorted().map { "\(package)/\($0)" }
    for program in Set(topologies.flatMap { $0.code().map(\.source) }) {
      files[program] = try PythonNeeds.modules(of: program, withPossible: true) + library
    }
    self = reread()
  }

  /// The same files with their present contents.
  func reread() -> PythonSources {
    var sources = self
    sources.known = files.mapValues { paths in
      paths.map { digest(of: FileManager.default.contents(atPath: $0) ?? Data()) + "\n" }.joined()
    }
    return sources
  }

  /// A line for each file that nodes of `topology` may import; empty without Python files.
  func digests(for topology: Topology) -> String { topology.code().compactMap { known[$0.source] }.sorted().joined() }
}
