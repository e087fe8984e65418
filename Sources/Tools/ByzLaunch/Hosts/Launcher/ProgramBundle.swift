import ByzModels
import ByzPythonBridge
import ByzSystem
import ByzText
import ByzTopology
import CProcess
import Foundation

/// This program with its libraries, for hosts on which it is not installed.
///
/// Such a host needs only an account, /bin/sh, tar, gzip, base64, and a C library that is not older than the one here.
/// A host of another architecture must have its own `byzsgd` in its PATH.
package struct ProgramBundle: Sendable {
  /// A digest of the contents.
  let name: String
  /// A compressed tar archive.
  let archive: Data

  /// Libraries that are not copied, because they must match the host's kernel and settings.
  private static let systemLibraries: Set<String> = [
    "ld-linux-x86-64.so.2", "ld-linux-aarch64.so.1", "libc.so.6", "libdl.so.2", "libm.so.6", "libpthread.so.0",
    "libresolv.so.2", "librt.so.1", "libutil.so.1",
  ]

  /// - Parameter path: the running program.
  package static func make(of path: String) throws -> ProgramBundle {
    let libraries = loadedLibraries().filter { !systemLibraries.contains(URL(filePath: $0).lastPathComponent) }
    let resources = "\(parentDirectory(of: path))/\(PythonPackage.resources)"
    let python = try PythonPackage(beside: path).modules()
    var digests = Array(executableName.utf8)
    for file in [path] + libraries.sorted() + python where access(file, F_OK) == 0 && !isDirectory(file) {
      digests += sha256(of: Array(try Data(contentsOf: URL(filePath: file), options: .alwaysMapped)))
    }
    let name = String(sha256(of: digests).hexadecimal.prefix(16))
    let archive = HostPaths.cache.appending(path: "\(name).tar.gz")
    if !FileManager.default.fileExists(atPath: archive.path) {
      try pack([executableName: path, PythonPackage.resources: resources], libraries, into: archive)
    }
    return ProgramBundle(name: name, archive: try Data(contentsOf: archive, options: .alwaysMapped))
  }

  /// The libraries of this process, under the names by which programs request them.
  private static func loadedLibraries() -> [String] {
    var paths: [String] = []
    withUnsafeMutablePointer(to: &paths) { paths in
      byz_for_each_library(paths) { context, path in
        guard let path else { return }
        context?.assumingMemoryBound(to: [String].self).pointee.append(String(cString: path))
      }
    }
    return paths
  }

  private static func pack(_ files: [String: String], _ libraries: [String], into archive: URL) throws {
    let manager = FileManager.default
    let parent = archive.deletingLastPathComponent()
    let temporary = parent.appending(path: "\(archive.lastPathComponent).\(getpid())")
    try manager.createDirectory(at: temporary.appending(path: "lib"), withIntermediateDirectories: true)
    defer { try? manager.removeItem(at: temporary) }
    let entries =
      files.map { ($0.key, $0.value) } + libraries.map { ("lib/\(URL(filePath: $0).lastPathComponent)", $0) }
    for (relativePath, file) in entries {
      try manager.createSymbolicLink(
        at: temporary.appending(path: relativePath), withDestinationURL: URL(filePath: file).resolvingSymlinksInPath())
    }
    let packed = "\(temporary.path)/archive"
    let options = ["--create", "--dereference", "--owner=0", "--group=0", "--numeric-owner", "--mode=go-w"]
    let paths = ["--file=\(packed)", "--directory=\(temporary.path)", "lib"] + files.keys.sorted()
    let tar = try ChildProcess.run(["tar", "--use-compress-program=gzip -3"] + options + paths, timeout: 600_000)
    if tar.exitReason != .exited(0) { throw Failure(description: "cannot pack byzsgd for the hosts: \(tar.errors)") }
    // Another launcher may have written the same file.
    guard rename(packed, archive.path) == 0 else {
      throw Failure(description: "cannot write \(archive.path): \(Errno.last)")
    }
    // Other versions of the program may still be in use.
    try removeOldFiles(in: parent, withExtension: "gz", keeping: 3)
  }

  static func removeOldFiles(in directory: URL, withExtension pathExtension: String, keeping count: Int) throws {
    let manager = FileManager.default
    let files = try manager.contentsOfDirectory(
      at: directory, includingPropertiesForKeys: [.contentModificationDateKey]
    )
    .filter { $0.pathExtension == pathExtension }
    guard files.count > count else { return }
    func date(_ file: URL) -> Date {
      (try? file.resourceValues(forKeys: [.contentModificationDateKey]).contentModificationDate) ?? .distantPast
    }
    let dated = files.map { (file: $0, date: date($0)) }.sorted { $0.date > $1.date }
    for (file, _) in dated.dropFirst(count) { try? manager.removeItem(at: file) }
  }
}

extension ProgramBundle {
  /// Sent by a host that lacks the program.
  static let request = "\nbyzsgd wants its program\n"

  /// As `uname -m` prints it.
  #if arch(arm64)
    private static let architecture = "aarch64"
  #else
    private static let architecture = "x86_64"
  #endif

  /// The command that serves the run in `directory`. Requests the program first if the host lacks it.
  ///
  /// The program recognises its own libraries, and keeps them from Python, if LD_LIBRARY_PATH has no symbolic links.
  /// `touch` keeps the `ProgramCache` of another version from removing this one.
  /// With `tar -o` the files belong to the remote account, even to root: user IDs may differ between hosts.
  func command(serving directory: String) -> [String] {
    let howToBuild = SwiftModel.compiled == nil ? "scripts/package makes a Debian package" : "build it"
    let script = """
      executable=\(executableName.shellQuoted)
      machine=$(uname -m 2>/dev/null) || machine=\(Self.architecture)
      if [ "$machine" != \(Self.architecture) ]; then
        command -v "$executable" >/dev/null && exec "$executable" host "$0"
        echo "this host is $machine, and cannot run the launcher's $executable for \(Self.architecture)" >&2
        echo "install the same version in its PATH: \(howToBuild) on any $machine host" >&2
        exit 126
      fi
      installed=$HOME/\(HostPaths.cacheInHome)/\(name)
      touch -c "$installed" 2>/dev/null
      if ! [ -x "$installed/$executable" ]; then
        umask 022
        new=$installed.$$
        mkdir -p "$new" || exit
        printf '\(Self.request.replacing("\n", with: "\\n"))'
        head -c \(archive.count) | tar -xzof - -C "$new" && mv -T "$new" "$installed"
        rm -rf "$new"
        [ -x "$installed/$executable" ] || exit
      fi
      installed=$(cd "$installed" && pwd -P) || exit
      LD_LIBRARY_PATH=$installed/lib${LD_LIBRARY_PATH:+:$LD_LIBRARY_PATH} exec "$installed/$executable" host "$0"
      """
    return ["/bin/sh", "-c", script, directory]
  }
}
