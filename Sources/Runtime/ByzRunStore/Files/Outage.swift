import ByzText
import Foundation

/// A time in which the launcher of a run did not see hosts. Their nodes may have continued.
package struct Outage: Codable, Equatable, Sendable {
  /// The hosts that were unreachable; empty if the launcher itself was not running.
  package var hosts: [String]
  /// In seconds since 1970.
  package var beganAt: Double
  /// How long it lasted, or has lasted when the run ended.
  package var seconds: Double
  /// Whether the launcher saw the hosts again.
  package var hasEnded: Bool
  /// Whether the nodes had died with their host, and were started again.
  package var hasRestarted: Bool

  package init(hosts: [String], beganAt: Double, seconds: Double, hasEnded: Bool = true, hasRestarted: Bool = false) {
    self.hosts = hosts
    self.beganAt = beganAt
    self.seconds = seconds
    self.hasEnded = hasEnded
    self.hasRestarted = hasRestarted
  }

  /// For example `2026-03-01 14:02:11  alpha was unreachable for 93 s`, in local time.
  package var sentence: String {
    // A summary from another person may have any number.
    let began = localTime(time_t(min(max(beganAt, 0), 1e11)), format: "%Y-%m-%d %H:%M:%S")
    let what =
      hosts.isEmpty
      ? "the launcher was not running"
      : "\(shortList(hosts)) \(hosts.count == 1 ? "was" : "were") unreachable"
    return "\(began)  \(what) for \(String(format: "%.0f", seconds)) s"
      + (hasRestarted ? "; the nodes there were started again" : hasEnded ? "" : ", until the end")
  }
}

/// `seconds` since 1970 as local time, in a `format` of `strftime`.
package func localTime(_ seconds: time_t, format: String) -> String {
  var seconds = seconds
  var local = tm()
  localtime_r(&seconds, &local)
  var text = [CChar](repeating: 0, count: 32)
  let length = strftime(&text, text.count, format, &local)
  return String(decoding: text.prefix(length).map(UInt8.init(bitPattern:)), as: UTF8.self)
}
