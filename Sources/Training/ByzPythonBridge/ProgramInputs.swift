import ByzSystem
import ByzText
import Foundation
import Synchronization

/// The files that the Python programs of this process have read. `inputs.py` says which of them count.
package enum ProgramInputs {
  /// The environment variable that names a file, to which each process of a run appends its `Input`s as lines of JSON.
  package static let variable = "BYZSGD_INPUTS"

  /// A file or a directory, as it was when a program read it.
  package struct Input: Codable, Equatable {
    package let path: String
    /// Its size and date; nil if it was missing.
    package let stamp: String?

    package init(at path: String) {
      var status = stat()
      self.path = path
      stamp = stat(path, &status) == 0 ? "\(status.st_size) \(status.st_mtim.tv_sec) \(status.st_mtim.tv_nsec)" : nil
    }
  }

  private static let list = ProcessInfo.processInfo.environment[variable]
  /// Nil unless programs list their inputs, which slows them down a little.
  private static let paths = Mutex<Set<String>?>(list == nil ? nil : [])

  static var areListed: Bool { paths.withLock { $0 != nil } }

  /// Lets all programs that start from now on list their inputs.
  package static func startListing() { paths.withLock { $0 = $0 ?? [] } }

  /// Takes the inputs from any answer of a program.
  static func note(answer: Data) throws {
    struct Answer: Decodable { let inputs: [String] }
    guard areListed, let new = try? JSONDecoder().decode(Answer.self, from: answer).inputs else { return }
    paths.withLock { $0?.formUnion(new) }
    guard let list else { return }
    let file = try LineFile(OwnedDescriptor.appending(to: list))
    for path in new { try file.append(JSON.line(of: Input(at: path))) }
  }

  /// Checks that the program of `model` has asked for the `directory` of a command's `option`, or has read from it.
  ///
  /// A Flower app cannot ask. A confined program needs the option even if it generates its data, so it is refused only
  /// if it has read other files instead.
  package static func requireUse(of directory: String?, from option: String, by model: PythonModel?) throws {
    guard let directory, model?.isFlowerApp == false, let all = paths.withLock({ $0 }) else { return }
    let read = all.filter { !$0.hasSuffix(".py") }
    if Confinement.current != nil, !read.contains(where: { access($0, F_OK) == 0 }) { return }
    // A working directory shows the data beneath another root.
    let part = realPath(directory) + "/"
    try require(
      read.contains { $0.contains(part) || (realPath(parentDirectory(of: $0)) + "/").contains(part) },
      "\(option): the program has neither asked for worker.path or server.path nor read a file in "
        + "\(directory.sanitized), so its results would be of other data; let it read from there, or omit the option")
  }
}
