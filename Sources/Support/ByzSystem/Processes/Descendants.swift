import Foundation

/// All descendants of this process, such as a Python program and its helpers.
package enum Descendants {
  package static func identifiers(of process: pid_t) -> [pid_t] {
    var family = [process]
    var next = 0
    // A process can get another parent meanwhile, and must not be counted twice.
    while next < family.count {
      for child in children(of: family[next]) where !family.contains(child) { family.append(child) }
      next += 1
    }
    return Array(family.dropFirst())
  }

  /// User and system time of all descendants in seconds, including those that have ended.
  package static var cpuSeconds: Double {
    var ended = rusage()
    getrusage(__rusage_who_t(RUSAGE_CHILDREN.rawValue), &ended)
    func seconds(_ time: timeval) -> Double { Double(time.tv_sec) + Double(time.tv_usec) * 1e-6 }
    return seconds(ended.ru_utime) + seconds(ended.ru_stime)
      + identifiers(of: getpid()).map(cpuSeconds).reduce(0, +)
  }

  private static func children(of process: pid_t) -> [pid_t] {
    let threads = (try? FileManager.default.contentsOfDirectory(atPath: "/proc/\(process)/task")) ?? []
    return threads.flatMap { thread in
      let list = try? String(contentsOfFile: "/proc/\(process)/task/\(thread)/children", encoding: .utf8)
      return (list ?? "").split(separator: " ").compactMap { pid_t($0) }
    }
  }

  /// User and system time of `process` and its ended children in seconds; 0 if it no longer exists.
  private static func cpuSeconds(of process: pid_t) -> Double {
    guard let text = try? String(contentsOfFile: "/proc/\(process)/stat", encoding: .utf8),
      // The program's name may contain anything, and ends at the last parenthesis. Fields 14 to 17 are times in
      // ticks.
      let name = text.lastIndex(of: ")")
    else { return 0 }
    let fields = text[text.index(after: name)...].split(separator: " ")
    guard fields.count > 14 else { return 0 }
    return fields[11...14].compactMap { Double($0) }.reduce(0, +) / Double(sysconf(Int32(_SC_CLK_TCK)))
  }
}
