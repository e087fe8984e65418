import ByzAdversary
import ByzMetrics
import ByzProtocol
import ByzSystem
import ByzText
import ByzTransport
import Foundation

/// A line of a node's `events.jsonl`: something other than a usual step has happened to the node.
///
/// The node writes these lines, and so do the process that has started it and `byzsgd inject`. All run on the node's
/// host, so they share a clock, and the file is no more trustworthy than that host.
package struct StatusEvent: Codable, Equatable, Sendable {
  package enum Kind: String, CaseIterable, Codable, Sendable {
    // From the node:

    /// A process of the node has begun.
    case started
    /// It is ready, or makes steps at its usual pace again.
    case training
    /// Its program has been working on one request since `time`.
    case computing
    /// It has been waiting for `peers` since `time`.
    case waiting
    /// Its program has failed with `error`, and is started again.
    case programFailed = "program_failed"
    /// It has heard nothing from `peers` since `time`, or hears from them again.
    case silence, contact
    /// It cannot write its files because of `error`, or can write them again.
    case writeFailed = "write_failed", writeSucceeded = "write_succeeded"
    /// It ends with `outcome`, and perhaps with an `error`.
    case ended

    // From other processes:

    /// Its process has ended as `exit` says. If it has aborted, `error` is its fatal line.
    case exited
    /// A signal has paused its process, or has continued it.
    case paused, continued

    // From the node, or from `byzsgd inject`:

    /// An injected `failure` begins.
    case injected
  }

  /// In seconds since 1970.
  package var time: Double
  package var event: Kind
  package var peers: [NodeID]?
  package var error: String?
  package var outcome: Outcome?
  /// The text of a `NodeExit`.
  package var exit: String?
  /// Of `computing`: true if that takes far longer than usual; nil if the node does not know yet what is usual.
  package var isLate: Bool?
  /// Of `silence`: the state of the link when the node noticed it.
  package var link: LinkState?
  package var failure: InjectedFailure?
  /// Of `started`: the last heartbeat of the previous process.
  package var previousHeartbeat: Heartbeat?

  static let maxErrorLength = 400

  package init(
    _ event: Kind, at time: Double = Date().timeIntervalSince1970, peers: [NodeID]? = nil, error: String? = nil,
    outcome: Outcome? = nil, exit: NodeExit? = nil, isLate: Bool? = nil, failure: InjectedFailure? = nil,
    previousHeartbeat: Heartbeat? = nil
  ) {
    self.time = time
    self.event = event
    self.peers = peers
    self.error = error?.sanitized(atMost: Self.maxErrorLength)
    self.outcome = outcome
    self.exit = exit?.text?.trimmingCharacters(in: .newlines)
    self.isLate = isLate
    self.failure = failure
    self.previousHeartbeat = previousHeartbeat
  }

  /// Parses an untrusted line; nil if it is no event.
  package init?(line: some Collection<UInt8>) {
    // Millions of short lines would keep the decoder busy.
    guard line.count > #"{"event":"","time":0}"#.utf8.count else { return nil }
    guard let parsed = try? JSON.value(StatusEvent.self, in: Data(line)), Bounds.isTime(parsed.time),
      parsed.previousHeartbeat?.isPossible != false, parsed.failure?.isValid != false,
      (parsed.failure != nil) == (parsed.event == .injected)
    else { return nil }
    self = parsed
    error = error?.sanitized(atMost: Self.maxErrorLength)
    if nodeExit == nil { exit = nil }
  }

  package var nodeExit: NodeExit? { exit.flatMap { NodeExit("\($0)\n") } }
}

extension RunDirectory {
  /// Enough for the events of a full disk, with the restarts that follow.
  private static let reservedEventBytes = 1 << 15

  /// Appends `event` to the events of `node`. Returns whether it was written: a run continues without its events.
  @discardableResult package func record(_ event: StatusEvent, of node: NodeID) -> Bool {
    let path = path(of: .events, node)
    guard (try? refuseLink(to: node)) != nil, let file = try? LineFile(OwnedDescriptor.appending(to: path)),
      let line = try? JSON.line(of: event)
    else { return false }
    trimFile(at: path, above: NodeFile.trimmedSize, firstLine: "{\"trimmed\":\(event.time)}")
    file.reserve(bytes: Self.reservedEventBytes)
    return (try? file.append(line)) != nil
  }

  /// The file in which `byzsgd inject` leaves an `InjectedFailure` for `node`. The node reads it only at
  /// `injectionSignal`, which only its own account can send.
  package func injection(of node: NodeID) -> String { path(of: .injection, node) }

  /// A process ignores this signal until it watches for it.
  package static let injectionSignal = SIGURG

  /// A reader of the events of `node`. It skips all but the last `bytes`, by default a mebibyte.
  package func eventReader(of node: NodeID, last bytes: Int? = nil) -> TailReader {
    TailReader(path: path(of: .events, node), beneath: root, atMost: 2 * NodeFile.trimmedSize, last: bytes ?? 1 << 20)
  }
}
