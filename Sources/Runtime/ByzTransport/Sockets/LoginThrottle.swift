import ByzCrypto
import ByzSystem
import ByzText
import Foundation
import Synchronization

/// Limits how often this account sends a login to a proxy, since a few rejected ones can lock the user out.
///
/// One link tries the login while all others wait. The state is in a file, so that it holds for all nodes of the host,
/// and for their restarts. Times are in seconds since 1970.
struct LoginThrottle: Sendable {
  enum Turn { case granted, undecided, rejected }

  private struct Record: Codable, Equatable, Sendable {
    var acceptedAt = 0.0
    var triedAt = 0.0
    var isRejected = false
    /// The attempts since the first rejection.
    var retries = 0
  }

  /// The seconds before each retry of a rejected login. The last pause repeats, since the proxy may be at fault.
  private static let pauses: [Double] = [60, 300, 900, 3_600]
  /// After so many seconds without an answer, the next link may try.
  private static let answerSeconds = 5.0
  /// For so many seconds after an accepted login, all links may use it at once.
  private static let acceptedSeconds = 60.0
  /// By path, the records that could not be written. They hold only for this process.
  private static let unsaved = Mutex<[String: Record]>([:])

  private let directory: String
  private let path: String

  init(login: String, at url: String, in directory: String) {
    let hash = IncrementalHash()
    Array("\(url) \(login)".utf8).withUnsafeBytes { hash.append($0) }
    self.directory = directory
    // With two bytes, a corrected password gets another file, but the name cannot confirm a guessed one.
    path = "\(directory)/\(Array(hash.finish().prefix(2)).hexadecimal).json"
  }

  /// Whether the caller may send the login now. If so, it must `note` the answer.
  func takeTurn(at now: Double = Date().timeIntervalSince1970) -> Turn {
    var turn = Turn.granted
    update { record in
      // A time can be in the future, after the clock was set back.
      if abs(now - record.acceptedAt) < Self.acceptedSeconds { return }
      let pause = Self.pauses[max(0, min(record.retries, Self.pauses.count - 1))]
      guard abs(now - record.triedAt) >= (record.isRejected ? pause : Self.answerSeconds) else {
        turn = record.isRejected ? .rejected : .undecided
        return
      }
      record.triedAt = now
      if record.isRejected { record.retries += 1 }
    }
    return turn
  }

  func note(isRejected: Bool, at now: Double = Date().timeIntervalSince1970) {
    update { record in
      if isRejected {
        record = Record(triedAt: now, isRejected: true, retries: record.retries)
      } else if abs(now - record.acceptedAt) >= Self.acceptedSeconds {
        record = Record(acceptedAt: now)
      }
    }
  }

  private func update(_ change: (inout Record) -> Void) {
    _ = makeDirectories(parentDirectory(of: directory))
    mkdir(directory, 0o700)
    Self.unsaved.withLock { unsaved in
      let locked = PrivateDirectory(directory)
      defer { withExtendedLifetime(locked) {} }
      _ = locked?.lock(LOCK_EX)
      let saved = FileManager.default.contents(atPath: path).flatMap { try? JSON.value(Record.self, in: $0) }
      let old = unsaved[path] ?? saved ?? Record()
      var record = old
      change(&record)
      guard record != old else { return }
      let isSaved = (try? JSON.write(record, to: path)) != nil
      unsaved[path] = isSaved ? nil : record
    }
  }
}
