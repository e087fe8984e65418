import ByzProtocol
import ByzSystem
import Foundation

/// A file with what a node must not forget of a run: its `CrossGenerationState.Durable`, and up to which position it
/// may have signed vectors, so that it never signs two for one step. There is one file for each run. It is beside the
/// secret key if vectors are signed, and else in the node's directory.
///
/// - Line 1: the node's incarnation, 256 random bits. They stay the same when the node is restarted. The line begins
///   with `recreated` in place of `beginning` if the file may replace a lost one.
/// - Line 2: the generation that the node has entered, and that for which it is ready.
/// - Line 3: a generation and a step. The node has signed nothing from this position on. Without the line it has signed
///   nothing.
/// - Line 4: the host's boot ID, and how far the node has really signed. It is not synced to the disk, so it is valid
///   until the next boot. With it, a process that is restarted continues where the last one ended.
/// - At byte 496: the word `completed`, once the node has its result in a run without certificates.
/// - From byte 512 on: the first statement of each other node, as in messages. Nodes that have lost their own records
///   request it.
///
/// Lines 2 to 4 have their numbers twice, since a host can stop during a write. If line 2 or 3 is damaged, the node
/// draws a new incarnation, and its peers answer that they know another one.
///
/// If peers have left the run, a second file with the suffix `.left` has a line such as `worker-3 120` for each.
package final class RestartRecord {
  private let path: String
  private let bootID: String?
  /// The node has signed nothing from this position on: line 4.
  private var signed = SigningPosition()
  /// Never closed, since that would release the lock on the file.
  private let descriptor: Int32
  /// The node's incarnation: random bits that identify its part in this run.
  package let incarnation: Statement.Hash
  /// What the node's previous process has promised; nil if it had none, or its record is damaged.
  package let previous: CrossGenerationState.Durable?
  /// Whether the node may have had another record of this run, which was lost or damaged.
  package let isReplacement: Bool
  private var writtenDepartures: [NodeID: Int] = [:]

  /// Opens the record of a run, or creates it.
  ///
  /// - Parameters:
  ///   - directory: the directory of the node's records; created if missing.
  ///   - run: the digest of the run's topology, in hexadecimal digits.
  ///   - mayBeLost: whether a missing record may be a lost one. Otherwise the node is new in this run.
  ///   - locks: whether to lock the record for this process. The node's directory has a lock of its own.
  ///   - uptime: the host's boot ID.
  /// - Throws: if it cannot be written, or another process has locked it.
  package init(
    in directory: String, run: String, mayBeLost: Bool = false, locks: Bool = true,
    uptime: String? = try? String(contentsOfFile: "/proc/sys/kernel/random/boot_id", encoding: .utf8)
  ) throws {
    path = "\(directory)/\(run)"
    bootID = uptime?.trimmingCharacters(in: .whitespacesAndNewlines)
    guard mkdir(directory, 0o700) == 0 || Errno.last == .fileExists else { throw Self.failure(at: directory) }
    let lock = FileLock(path: path)
    // A killed process holds the lock until the kernel has removed it.
    guard try !locks || lock.take(timeout: .seconds(2)) else {
      let process =
        lock.holder.flatMap { $0 > 0 ? "process \($0)" : nil } ?? "a process on another host or in a container"
      throw Failure(
        description:
          "\(path) is in use by \(process). Stop it first: if two processes sign with one key, the other nodes reject "
          + "both",
        nodeStatus: ExitStatus.temporary
      )
    }
    descriptor = open(path, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0o600)
    guard descriptor >= 0 else { throw Self.failure(at: path) }
    let lines = Self.lines(of: descriptor)
    let isDamaged = !lines[2].isEmpty && Self.pair(in: lines[2], of: Self.reserving) == nil
    let opening = lines[0].hasPrefix(Self.reopening) ? Self.reopening : Self.opening
    if !isDamaged, let words = Self.numbers(in: lines[0], of: opening, count: 4),
      let (entered, ready) = Self.pair(in: lines[1], of: Self.promising)
    {
      incarnation = Statement.Hash(SIMD4(words[0], words[1], words[2], words[3]))
      var state = CrossGenerationState.Durable(generations: GenerationRecord(entered: entered, ready: ready))
      state.hasCompleted = Self.hasCompleted(descriptor)
      state.departures = Self.departures(at: path + Self.departuresSuffix)
      writtenDepartures = state.departures
      previous = state
      isReplacement = opening == Self.reopening
    } else {
      var generator = SystemRandomNumberGenerator()
      let words = (0..<4).map { _ in generator.next() as UInt64 }
      incarnation = Statement.Hash(SIMD4(words[0], words[1], words[2], words[3]))
      previous = nil
      isReplacement = mayBeLost || lseek(descriptor, 0, SEEK_END) != 0
      unlink(path + Self.departuresSuffix)
      // The incarnation must be on the disk before the first message contains it, and never beside an old reservation.
      guard ftruncate(descriptor, 0) == 0, fdatasync(descriptor) == 0 else { throw Self.failure(at: path) }
      let first = Self.line(words, of: isReplacement ? Self.reopening : Self.opening)
      try Self.write(first + Self.line([0, 0, 0, 0], of: Self.promising), at: 0, to: descriptor, path)
      guard fdatasync(descriptor) == 0 else { throw Self.failure(at: path) }
    }
  }

  /// The position from which on the node has signed nothing of this run; nil if unknown.
  package var reserved: SigningPosition? {
    let lines = Self.lines(of: descriptor)
    guard let reserved = Self.pair(in: lines[2], of: Self.reserving).map(SigningPosition.init) else { return nil }
    guard let bootID, let signed = Self.pair(in: lines[3], of: bootID).map(SigningPosition.init) else {
      return reserved
    }
    return min(reserved, signed)
  }

  /// Whether the record of a run shows that its node may have signed a vector. The parameters are those of `init`.
  package static func mayHaveSigned(in directory: String, run: String) -> Bool {
    guard let file = try? OwnedDescriptor("\(directory)/\(run)", options: .noFollow) else { return false }
    let line = lines(of: file.rawValue)[2]
    return !line.isEmpty && pair(in: line, of: reserving).map(SigningPosition.init) != SigningPosition()
  }

  /// Records which peers have left. Unlike a promise, this needs free space.
  package func note(departures: [NodeID: Int]) throws {
    guard departures != writtenDepartures else { return }
    let lines = departures.map { "\($0.key) \($0.value)\n" }.sorted()
    try replaceFile(at: path + Self.departuresSuffix, with: Data(lines.joined().utf8))
    writtenDepartures = departures
  }

  /// Records the node's generations. They are on the disk when this returns.
  package func persistGenerations(_ generations: GenerationRecord) throws {
    try write(generations.entered, generations.ready, of: Self.promising, at: Self.promisingOffset)
    try synchronize()
  }

  /// Records that the node has its result, which is never withdrawn. The record is on the disk when this returns.
  package func persistCompletion() throws {
    try Self.write(Self.completed, at: Self.completedOffset, to: descriptor, path)
    try synchronize()
  }

  private func synchronize() throws { guard fdatasync(descriptor) == 0 else { throw Self.failure(at: path) } }

  /// Records that the node may sign vectors below `position`. The record is on the disk when this returns.
  package func persistSigningLimit(below position: SigningPosition) throws {
    try write(position.generation, position.step, of: Self.reserving, at: Self.reservingOffset)
    try synchronize()
  }

  /// Records that the node signs a vector of `position` now.
  package func note(signing position: SigningPosition) throws {
    guard position >= signed, let bootID else { return }
    signed = SigningPosition(generation: position.generation, step: position.step + 1)
    try write(signed.generation, signed.step, of: bootID, at: Self.signingOffset)
  }

  /// Records `statement`, the first statement of another node in this run. The record is on the disk when this returns.
  package func persistStatement(_ statement: SignedStatement) throws {
    var status = stat()
    guard fstat(descriptor, &status) == 0 else { throw Self.failure(at: path) }
    // An incomplete statement at the end is overwritten.
    let count = max(0, Int(status.st_size) - Self.memoryOffset) / SignedStatement.length
    try Self.write(statement.bytes, at: Self.memoryOffset + count * SignedStatement.length, to: descriptor, path)
    try synchronize()
  }

  /// The recorded first statements of other nodes.
  ///
  /// - Parameters:
  ///   - quorums: the nodes of the run.
  ///   - steps: how many it has.
  package func persistedStatements(in quorums: Quorums, steps: Int) -> [SignedStatement] {
    var bytes = [UInt8](repeating: 0, count: SignedStatement.length * (quorums.nodeIDs.count + 1))
    let count = pread(descriptor, &bytes, bytes.count, off_t(Self.memoryOffset))
    return bytes.withUnsafeBytes { bytes in
      stride(from: 0, through: count - SignedStatement.length, by: SignedStatement.length).compactMap { offset in
        SignedStatement(
          at: UnsafeRawBufferPointer(rebasing: bytes[offset..<offset + SignedStatement.length]), in: quorums,
          steps: steps
        )
      }
    }
  }

  private func write(_ first: Int, _ second: Int, of name: String, at offset: Int) throws {
    try Self.write(
      Self.line([first, second, first, second].map(UInt64.init), of: name), at: offset, to: descriptor, path)
  }
}

// MARK: - The file

/// Each line is a name and numbers of a fixed width, so that it can be overwritten in place.
extension RestartRecord {
  private static let opening = "beginning"
  /// It has the length of `opening`, so the other lines keep their offsets.
  private static let reopening = "recreated"
  private static let promising = "generation"
  private static let reserving = "reserved"
  private static let completed = Array("completed\n".utf8)
  private static let completedOffset = 496
  private static let departuresSuffix = ".left"
  private static let digits = 20
  private static let memoryOffset = 512
  private static let promisingOffset = line([0, 0, 0, 0], of: opening).count
  private static let reservingOffset = promisingOffset + line([0, 0, 0, 0], of: promising).count
  private static let signingOffset = reservingOffset + line([0, 0, 0, 0], of: reserving).count

  private static func line(_ numbers: [UInt64], of name: String) -> [UInt8] {
    let words = numbers.map { String(repeating: "0", count: digits - String($0).count) + String($0) }
    return Array("\(name) \(words.joined(separator: " "))\n".utf8)
  }

  private static func lines(of descriptor: Int32) -> [Substring] {
    var bytes = [UInt8](repeating: 0, count: memoryOffset)
    let count = pread(descriptor, &bytes, bytes.count, 0)
    // Zeros take the place of lines that are not written yet.
    return String(decoding: bytes.prefix(max(count, 0)).prefix { $0 != 0 }, as: UTF8.self)
      .split(separator: "\n", omittingEmptySubsequences: false) + ["", "", ""]
  }

  private static func hasCompleted(_ descriptor: Int32) -> Bool {
    var bytes = [UInt8](repeating: 0, count: completed.count)
    return pread(descriptor, &bytes, bytes.count, off_t(completedOffset)) > 0 && bytes == completed
  }

  private static func departures(at path: String) -> [NodeID: Int] {
    guard let data = try? readNamedFile(path, atMost: 1 << 20) else { return [:] }
    return String(decoding: data, as: UTF8.self).split(separator: "\n").reduce(into: [:]) { steps, line in
      let words = line.split(separator: " ")
      if words.count == 2, let peer = NodeID(words[0]) { steps[peer] = Int(words[1]) }
    }
  }

  /// Nil if `line` has another name, or is incomplete.
  private static func numbers(in line: Substring, of name: String, count: Int) -> [UInt64]? {
    let words = line.split(separator: " ")
    guard words.count == count + 1, words[0] == name else { return nil }
    let numbers = words.dropFirst().compactMap { $0.utf8.count == digits ? UInt64($0) : nil }
    return numbers.count == count ? numbers : nil
  }

  private static func pair(in line: Substring, of name: String) -> (Int, Int)? {
    guard let numbers = numbers(in: line, of: name, count: 4), numbers[..<2] == numbers[2...],
      numbers.allSatisfy({ $0 <= UInt32.max })
    else { return nil }
    return (Int(numbers[0]), Int(numbers[1]))
  }

  private static func write(_ line: [UInt8], at offset: Int, to descriptor: Int32, _ path: String) throws {
    let count = pwrite(descriptor, line, line.count, off_t(offset))
    guard count < 0 || count == line.count else { throw WriteFailure(path: path, reason: "the disk is full") }
    guard count > 0 else { throw failure(at: path) }
  }

  private static func failure(at path: String) -> WriteFailure {
    WriteFailure(path: path, Errno.last)
  }
}
