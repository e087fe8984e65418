import CProcess
import Foundation

/// A process that need not be a child of this one. A signal reaches this process or none, even if another one has got
/// its ID meanwhile.
package final class ProcessHandle {
  package let pid: pid_t
  private let file: OwnedDescriptor

  /// - Throws: if there is no such process, or Linux is older than 5.3.
  package init(_ pid: pid_t) throws(Failure) {
    self.pid = pid
    do { file = try OwnedDescriptor(result: byz_open_process(pid)) } catch {
      throw Failure(description: "cannot open process \(pid): \(error)")
    }
  }

  /// Its command line; empty if it has ended.
  package var arguments: [String] { commandLine(of: "\(pid)") ?? [] }

  /// The paths of the files that it has open; empty if it belongs to another user.
  package var openFiles: [String] {
    let directory = "/proc/\(pid)/fd"
    let descriptors = (try? FileManager.default.contentsOfDirectory(atPath: directory)) ?? []
    return descriptors.compactMap { try? FileManager.default.destinationOfSymbolicLink(atPath: "\(directory)/\($0)") }
  }

  /// - Throws: if the process has ended, or belongs to another user.
  package func send(signal: Int32) throws(Failure) {
    if byz_signal_process(file.rawValue, signal) == 0 { return }
    throw Failure(description: "cannot signal process \(pid): \(Errno.last)")
  }

  /// Returns whether the process has ended within this time.
  package func waitForEnd(milliseconds: Int32) -> Bool {
    var event = pollfd(fd: file.rawValue, events: Int16(POLLIN), revents: 0)
    return poll(&event, 1, milliseconds) > 0
  }
}

/// The command line of this process.
///
/// Swift's `CommandLine.arguments` is empty if a preloaded library has moved the environment.
package var programArguments: [String] { commandLine(of: "self") ?? CommandLine.arguments }

private func commandLine(of process: String) -> [String]? {
  guard let data = FileManager.default.contents(atPath: "/proc/\(process)/cmdline"), !data.isEmpty else { return nil }
  return data.dropLast().split(separator: 0, omittingEmptySubsequences: false).map {
    String(decoding: $0, as: UTF8.self)
  }
}

/// The name of this host. Foundation's `hostName` would ask the DNS, which can take long.
package let localHostName: String = {
  var name = [CChar](repeating: 0, count: 256)
  gethostname(&name, name.count - 1)
  return String(decoding: name.prefix { $0 != 0 }.map(UInt8.init(truncatingIfNeeded:)), as: UTF8.self)
}()

/// The path of this program, which is started again for each node.
package func runningProgram() throws -> String {
  try FileManager.default.destinationOfSymbolicLink(atPath: "/proc/self/exe")
}
