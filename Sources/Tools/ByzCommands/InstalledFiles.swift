import ByzSystem
import Foundation

/// `path`, or the example of this name that was installed with the program if there is no such file here.
@Sendable package func pathOrExample(_ path: String) throws -> String {
  guard !FileManager.default.fileExists(atPath: path), let example = try installedExample(path) else { return path }
  note("using the installed example \(example)")
  return example
}

/// The file `path` that was installed with the program, if it is an example topology or its data.
package func installedExample(_ path: String) throws -> String? {
  guard path.hasPrefix("topologies/") || path.hasPrefix("Datasets/") else { return nil }
  let example = try URL(filePath: runningProgram()).deletingLastPathComponent().appending(path: path).path
  return FileManager.default.fileExists(atPath: example) ? example : nil
}
