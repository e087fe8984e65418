import ByzText
import Synchronization

/// How this process runs a proposed program: from a sealed copy, and in a sandbox unless the site has turned that off.
///
/// Like `PermittedCode`, it applies wherever Python is started, so no command can forget it for some of its work.
package struct Confinement: Sendable {
  private let directory: String
  private let copy: String
  /// The data directories that the program may read.
  let data: [String]
  package let sandbox: (any Enclosure)?

  private static let shared = Mutex<Confinement?>(nil)

  /// Nil for the user's own program, which runs where it is, with all rights of the account.
  package static var current: Confinement? {
    get { shared.withLock { $0 } }
    set { shared.withLock { $0 = newValue } }
  }

  /// - Parameters:
  ///   - directory: that of the program, as the topology names it. `sandbox` must show `copy` there.
  ///   - copy: its sealed copy.
  package init(directory: String, copy: String, data: [String], sandbox: (any Enclosure)?) {
    self.directory = directory
    self.copy = copy
    self.data = data
    self.sandbox = sandbox
  }

  /// Whether the file at `path` is part of the sealed program.
  func covers(_ path: String) -> Bool { path.isWithin(directory) }

  /// Where Python finds the program's file at `path`.
  static func location(of path: String) -> String {
    guard let current, current.sandbox == nil, current.covers(path) else { return path }
    return current.copy + path.dropFirst(current.directory.count)
  }
}

/// What a process of Python needs to start in a sandbox.
package protocol Enclosure: Sendable {
  /// The environment variables of the process.
  var environment: [String: String] { get }
  /// The descriptor for its standard error.
  var errorOutput: Int32 { get }
  /// The command that starts Python, with access to `workspace` and to the directories `data`.
  func python(in workspace: Workspace?, data: [String]) throws -> [String]
}
