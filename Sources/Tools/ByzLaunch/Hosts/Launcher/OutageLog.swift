import ByzRunStore
import ByzSystem
import Foundation

/// The outages that the launchers of a run have seen: `hosts/outages.json` in the run directory.
struct OutageLog {
  private struct Contents: Codable {
    var outages: [Outage] = []
    /// When a launcher last wrote the file; nil if it has left on purpose.
    var watchedAt: Double?
  }

  private let path: String
  private var ended: [Outage] = []
  /// When each unreachable host was last seen.
  private var open: [String: Double] = [:]
  private var savedAt = -Double.infinity

  private static let maxCount = 1_000
  private static let saveSeconds = 5.0

  /// Continues the log. If the last launcher was killed, the time since then is an outage.
  init(in directory: RunDirectory, now: Double) {
    path = "\(directory.path)/hosts/outages.json"
    let previous = directory.read(path, atMost: RunDirectory.maxBytes).flatMap {
      try? JSON.value(Contents.self, in: $0)
    }
    for var outage in previous?.outages ?? [] {
      outage.hasEnded = true
      Self.add(outage, to: &ended)
    }
    if let last = previous?.watchedAt, last < now {
      ended.append(Outage(hosts: [], beganAt: last, seconds: now - last))
    }
  }

  mutating func begin(of host: String, at time: Double) { open[host] = time }

  /// Returns the duration of the outage in seconds.
  mutating func end(of host: String, hasRestarted: Bool, now: Double) -> Double {
    guard let began = open.removeValue(forKey: host) else { return 0 }
    Self.add(Outage(hosts: [host], beganAt: began, seconds: now - began, hasRestarted: hasRestarted), to: &ended)
    return now - began
  }

  /// All outages in the order of their beginning.
  func outages(now: Double) -> [Outage] {
    var all = ended
    for (host, began) in open.sorted(by: { $0.key < $1.key }) {
      Self.add(Outage(hosts: [host], beganAt: began, seconds: now - began, hasEnded: false), to: &all)
    }
    return all.sorted { $0.beganAt < $1.beganAt }
  }

  /// Outages of different hosts are one if they overlap for more than half of their time.
  private static func add(_ outage: Outage, to outages: inout [Outage]) {
    if let last = outages.last, !last.hosts.isEmpty, Set(last.hosts).isDisjoint(with: outage.hosts),
      (last.hasEnded, last.hasRestarted) == (outage.hasEnded, outage.hasRestarted),
      case let end = min(last.beganAt + last.seconds, outage.beganAt + outage.seconds),
      2 * (end - max(last.beganAt, outage.beganAt)) > max(last.seconds, outage.seconds)
    {
      outages[outages.count - 1].hosts = (last.hosts + outage.hosts).sorted()
    } else {
      outages = outages.suffix(maxCount - 1) + [outage]
    }
  }

  /// Writes the log every few seconds. A full disk must not end a run, so errors are ignored.
  ///
  /// - Parameter isLeaving: whether the launcher ends on purpose.
  mutating func save(now: Double, isLeaving: Bool = false) {
    guard isLeaving || abs(now - savedAt) >= Self.saveSeconds else { return }
    savedAt = now
    try? JSON.write(Contents(outages: outages(now: now), watchedAt: isLeaving ? nil : now), to: path)
  }
}
