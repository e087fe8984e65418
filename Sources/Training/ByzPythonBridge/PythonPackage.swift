import ByzSystem
import ByzText
import Foundation

/// The copy of the Python package that nodes run. The build puts it beside the executable.
package struct PythonPackage {
  /// SwiftPM names this directory after the package and the module.
  package static let resources = "byzsgd_ByzPythonBridge.resources"

  /// The directory with its `__init__.py`.
  package let path: String

  /// - Throws: if there is none beside `executable`.
  package init(beside executable: String) throws {
    path = "\(parentDirectory(of: executable))/\(Self.resources)/Python/byzsgd"
    guard FileManager.default.fileExists(atPath: path) else {
      throw PythonError(
        program: path, problem: "is missing; copy the directory \(Self.resources) together with the program")
    }
  }

  /// The one beside this executable.
  package static func own() throws -> PythonPackage { try PythonPackage(beside: runningProgram()) }

  /// The paths of its source files, sorted. Compiled files are left out, since they change without a new version.
  package func modules() throws -> [String] {
    try FileManager.default.subpathsOfDirectory(atPath: path).filter { $0.hasSuffix(".py") }.sorted()
      .map { "\(path)/\($0)" }
  }
}
