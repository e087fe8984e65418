import ByzSystem
import Foundation

/// The resource usage of a node's process and its child processes up to a step.
package struct ResourceUsage: Codable, Sendable, Equatable {
  /// The first, the middle or the last step of the run.
  package var step: Int
  /// Resident memory (VmRSS), with shared libraries.
  package var residentBytes: Int
  /// Memory with each shared page divided among its processes (PSS).
  package var proportionalBytes: Int
  /// Since the process started.
  package var cpu: CPUTime
}

extension ResourceUsage {
  /// Measures a process and its children, such as a Python program.
  ///
  /// - Parameters:
  ///   - root: the parent process.
  ///   - processor: returns the CPU time of all of them.
  package init(of root: pid_t = getpid(), at step: Int, cpu: () -> CPUTime) {
    // Measuring memory takes milliseconds, which must not count as a part of the steps.
    let before = cpu()
    let processes = [root] + Descendants.identifiers(of: root)
    func bytes(_ field: String, _ file: String) -> Int {
      processes.reduce(0) { $0 + 1024 * Self.kilobytes(of: field, in: "/proc/\($1)/\(file)") }
    }
    let resident = bytes("VmRSS:", "status")
    let proportional = bytes("Pss:", "smaps_rollup")
    self.init(
      step: step, residentBytes: resident, proportionalBytes: proportional, cpu: step == 1 ? cpu() : before)
  }

  package static func milestones(of steps: Int) -> [Int] { Set([1, steps / 2, steps]).filter { $0 > 0 }.sorted() }

  private static func kilobytes(of field: String, in file: String) -> Int {
    guard let text = try? String(contentsOfFile: file, encoding: .utf8),
      let line = text.split(separator: "\n").first(where: { $0.hasPrefix(field) })
    else { return 0 }
    return line.split(separator: " ").dropFirst().first.flatMap { Int($0) } ?? 0
  }
}
