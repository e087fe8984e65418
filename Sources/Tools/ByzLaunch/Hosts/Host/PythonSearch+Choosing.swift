import ByzPythonBridge
import ByzSystem
import ByzText
import Foundation

extension PythonSearch {
  /// The Pythons that the variables of this process name, followed by those in its PATH.
  static var local: [String] { active + inPath }

  private static var active: [String] {
    let variables = ProcessInfo.processInfo.environment
    return [variables["BYZSGD_PYTHON"]].compactMap(\.self)
      + ["VIRTUAL_ENV", "CONDA_PREFIX"].compactMap { variables[$0].map { "\($0)/bin/python3" } }
  }

  private static var inPath: [String] {
    let directories = (ProcessInfo.processInfo.environment["PATH"] ?? "").split(separator: ":")
    return directories.map { "\($0)/python3" }.filter { $0.isAbsolutePath && access($0, X_OK) == 0 }
  }

  /// The Python that the topology names, or else the first that can run the package `byzsgd`.
  func choose() throws(Failure) -> String {
    if let named {
      let python = named.hasPrefix("~/") ? homeDirectory + named.dropFirst() : named
      if PythonInstallation.isSufficient(python) { return python }
      throw Failure(description: "launch.python: \(python) is missing, or is not Python 3.9 or later with NumPy")
    }
    let candidates = Self.active + [ofLauncher].compactMap(\.self).filter(isTrusted) + Self.inPath
    if let python = candidates.first(where: PythonInstallation.isSufficient) { return python }
    throw Failure(description: "found no Python 3.9 or later with NumPy; install one, or name it in launch.python")
  }

  /// Whether `python` and all directories above it belong to this user or to root.
  private func isTrusted(_ python: String) -> Bool {
    let parts = python.pathNames
    return parts.indices.allSatisfy { last in
      var status = stat()
      return stat("/" + parts[...last].joined(separator: "/"), &status) == 0 && [0, geteuid()].contains(status.st_uid)
    }
  }
}
