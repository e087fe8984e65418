import ByzSystem
import Foundation

enum Processors {
  /// The number of idle processors and the calling thread's own: 1 on a busy host.
  ///
  /// The fourth field of `/proc/loadavg` is the number of runnable threads of the whole host, also in a container.
  static func free() -> Int {
    guard let load = try? String(contentsOfFile: "/proc/loadavg", encoding: .utf8),
      let running = load.split(separator: " ").dropFirst(3).first?.split(separator: "/").first.flatMap({ Int($0) })
    else { return 1 }
    return max(1, min(HostLimits.current.processors, sysconf(Int32(_SC_NPROCESSORS_ONLN)) - (running - 1)))
  }
}
