import ByzText
import Synchronization

/// The Python files that this process may execute.
///
/// The bridge asks here whenever it passes a file to Python, and a file is refused unless it was permitted. So no
/// mistake about which node needs which file can execute code without consent.
package enum PermittedCode {
  /// Throws if the user may have seen other code in the file at a path than Python does.
  package typealias Inspection = @Sendable (String) throws -> Void

  /// Paths as bytes: equal strings can name different files.
  private static let paths = Mutex<[[UInt8]: Inspection]>([:])
  /// Those in which no hidden code was found. A rule is checked at each call, and is read only once.
  private static let inspected = Mutex<Set<[UInt8]>>([])

  /// Records that the user has consented to the files at `paths`, which are absolute. Never pass a path merely because
  /// a topology names it: `CodeConsent.permit(_:for:from:)` decides on those.
  package static func add(_ paths: some Sequence<String>, inspectedBy inspect: @escaping Inspection) {
    for path in paths { Self.paths.withLock { $0[Array(path.utf8)] = inspect } }
  }

  /// - Throws: if `source` was not permitted, or if the user may have seen other code in it than Python does.
  static func check(_ source: ProgramSource) throws(PythonError) {
    let path = source.path
    let bytes = Array(path.utf8)
    if !source.isFlowerApp, inspected.withLock({ $0.contains(bytes) }) { return }
    let shown = path.shown(atMost: 1000)
    guard let inspect = paths.withLock({ $0[bytes] }) else {
      throw PythonError(program: shown, problem: "may not run without your consent: read it, then name it with --code")
    }
    guard Confinement.current?.covers(path) != false else {
      throw PythonError(program: shown, problem: "is not in the directory of the sealed program; move it there")
    }
    for file in source.mainFiles {
      do { try inspect(file) } catch {
        throw PythonError(program: file.shown(atMost: 1000), problem: "can hide code from a reader: \(error)")
      }
    }
    inspected.withLock { _ = $0.insert(bytes) }
  }
}
