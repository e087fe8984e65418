import ByzHistory
import ByzProtocol
import ByzRunStore
import ByzSystem
import Foundation
import Synchronization

/// TensorBoard files of a run, also while it continues: a directory with one event file for each honest node.
package struct EventFiles: Sendable {
  private var run: RunHistory
  private let directory: String
  private var files: [NodeID: FileHandle] = [:]
  /// By node and name: the last step of a curve that was written.
  private var written: [NodeID: [String: Int]] = [:]

  /// - Parameters:
  ///   - run: the run, which is read again at each update.
  ///   - directory: gets a directory with the run's name, and a number if another run has that name.
  package init(of run: RunHistory, in directory: String) {
    self.run = run
    let name = run.name.pathNames.joined(separator: "-")
    // Names of a sweep's runs are untrusted.
    let usual = "\(directory)/\(["", ".", ".."].contains(name) ? "run" : name)"
    let candidates = [usual] + (2...1000).map { "\(usual)-\($0)" }
    self.directory = candidates.first { [nil, run.directory.path].contains(Self.owner(of: $0)) } ?? usual
  }

  /// A file that identifies a directory's run, since TensorBoard would join the curves of two runs.
  private static let ownerName = "run-directory.txt"

  /// The run directory whose events are at `path`; nil if there are none.
  private static func owner(of path: String) -> String? {
    try? String(contentsOfFile: "\(path)/\(ownerName)", encoding: .utf8)
  }

  /// Writes what the nodes have added since the last call.
  package mutating func update() throws {
    run.update()
    let metrics = run.metricNames.sorted()
    for (id, server) in run.honestServers {
      let began = server.processes.began ?? 0
      let evaluations = server.evaluations.sorted
      try add("accuracy", of: id, evaluations.map { ($0.step, began + $0.value.time, $0.value.accuracy) })
      try add("loss", of: id, evaluations.map { ($0.step, began + $0.value.time, $0.value.loss) })
      for name in metrics {
        try add("metrics/\(name)", of: id, evaluations.map { ($0.step, began + $0.value.time, $0.value.metrics[name]) })
      }
    }
    for (id, worker) in run.honestWorkers {
      let began = worker.processes.began ?? 0
      try add("training loss", of: id, worker.losses.sorted.map { ($0.step, began + $0.value.time, $0.value.value) })
    }
  }

  /// Calls `body`, and updates the files every two seconds until it returns, on another thread.
  ///
  /// - Parameters:
  ///   - body: the work to follow.
  ///   - failed: is called at the end if the files could not be written.
  package func following<Value>(_ body: () throws -> Value, failed: (any Error) -> Void) rethrows -> Value {
    let isOver = DispatchSemaphore(value: 0)
    let isWritten = DispatchSemaphore(value: 0)
    let failure = Mutex<(any Error)?>(nil)
    let thread = Thread {
      var files = self
      do {
        while isOver.wait(timeout: .now() + .seconds(2)) == .timedOut { try files.update() }
        try files.update()
      } catch {
        failure.withLock { $0 = error }
      }
      isWritten.signal()
    }
    thread.start()
    defer {
      isOver.signal()
      isWritten.wait()
      if let error = failure.withLock({ $0 }) { failed(error) }
    }
    return try body()
  }

  /// - Parameter points: sorted steps, seconds since 1970, and values.
  private mutating func add(_ name: String, of node: NodeID, _ points: [(step: Int, time: Double, value: Double?)])
    throws
  {
    let last = written[node]?[name] ?? -1
    var records = Data()
    for (step, time, value) in points where step > last {
      guard let value else { continue }
      records += Self.record(TensorFlowEvent.scalar(name, value, step: step, time: time))
      written[node, default: [:]][name] = step
    }
    if !records.isEmpty { try file(of: node).write(contentsOf: records) }
  }

  private mutating func file(of node: NodeID) throws -> FileHandle {
    if let file = files[node] { return file }
    let nodeDirectory = URL(filePath: "\(directory)/\(node)")
    if let reason = makePrivateDirectory(RunDirectory.absolute(directory)) ?? makeDirectories(nodeDirectory.path) {
      throw WriteFailure(path: directory, reason: reason)
    }
    try Data(run.directory.path.utf8).write(to: URL(filePath: "\(directory)/\(Self.ownerName)"))
    // TensorBoard reads a directory's files in the order of their names, which start with a time.
    let name = String(format: "events.out.tfevents.%010d.%d.byzsgd", Int(Date().timeIntervalSince1970), getpid())
    try Self.record(TensorFlowEvent.version).write(
      to: nodeDirectory.appending(path: name), options: .withoutOverwriting)
    let file = try FileHandle(forWritingTo: nodeDirectory.appending(path: name))
    try file.seekToEnd()
    files[node] = file
    return file
  }

  /// A record of TensorFlow's format: length, checksum, data, checksum.
  private static func record(_ event: Data) -> Data {
    let length = Data(little: UInt64(event.count))
    return length + Data(little: checksum(length)) + event + Data(little: checksum(event))
  }

  private static func checksum(_ bytes: Data) -> UInt32 {
    var crc = ~UInt32(0)
    for byte in bytes { crc = table[Int(UInt8(truncatingIfNeeded: crc) ^ byte)] ^ (crc >> 8) }
    crc = ~crc
    return ((crc >> 15) | (crc << 17)) &+ 0xA282_EAD8
  }

  private static let table = (UInt32(0)..<256).map { (byte: UInt32) -> UInt32 in
    var crc = byte
    for _ in 0..<8 { crc = crc & 1 == 1 ? (crc >> 1) ^ 0x82F6_3B78 : crc >> 1 }
    return crc
  }
}

/// `tensorflow.Event`, encoded for Protocol Buffers.
private enum TensorFlowEvent {
  static var version: Data {
    fixed(1, Date().timeIntervalSince1970.bitPattern) + text(3, Data("brain.Event:2".utf8))
  }

  static func scalar(_ name: String, _ value: Double, step: Int, time: Double) -> Data {
    let number = text(1, Data(name.utf8)) + fixed(2, Float(value).bitPattern)
    return fixed(1, time.bitPattern) + variable(2 << 3) + variable(step) + text(5, text(1, number))
  }

  /// A fixed-length field of 4 or 8 bytes.
  private static func fixed(_ field: Int, _ number: some FixedWidthInteger) -> Data {
    variable(field << 3 | (number.bitWidth == 64 ? 1 : 5)) + Data(little: number)
  }

  /// A length-delimited field: a string or a message.
  private static func text(_ field: Int, _ bytes: Data) -> Data {
    variable(field << 3 | 2) + variable(bytes.count) + bytes
  }

  /// A varint: seven bits per byte, the lowest first.
  private static func variable(_ number: Int) -> Data {
    number > 127 ? Data([UInt8(number & 127 | 128)]) + variable(number >> 7) : Data([UInt8(number)])
  }
}

extension Data {
  fileprivate init(little number: some FixedWidthInteger) {
    self = Swift.withUnsafeBytes(of: number.littleEndian) { Data($0) }
  }
}
