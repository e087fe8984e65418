import Foundation
import Testing

private let environment = ProcessInfo.processInfo.environment

/// The Python that nodes start.
package enum Python {
  /// A path, or a name to look for in PATH.
  package static let interpreter =
    environment["BYZSGD_PYTHON"] ?? environment["VIRTUAL_ENV"].map { "\($0)/bin/python3" } ?? "python3"

  fileprivate static let hasNumPy: Bool = {
    let process = Process()
    process.executableURL = URL(filePath: "/usr/bin/env")
    process.arguments = [interpreter, "-c", "import numpy"]
    process.standardError = FileHandle.nullDevice
    guard (try? process.run()) != nil else { return false }
    process.waitUntilExit()
    return process.terminationStatus == 0
  }()
}

extension Trait where Self == ConditionTrait {
  /// Skips a test where there is no NumPy, unless BYZSGD_PYTHON names a Python. `scripts/test` does.
  package static var needsNumPy: Self {
    .enabled(if: environment["BYZSGD_PYTHON"] != nil || Python.hasNumPy, "it needs NumPy; scripts/test installs that")
  }
}
