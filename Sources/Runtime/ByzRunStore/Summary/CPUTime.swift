/// CPU time of a node, user and system, in seconds.
package struct CPUTime: Codable, Sendable, Equatable {
  /// The protocol: checks of messages, medians, aggregation, updates, momentum.
  package var machine = 0.0
  /// The node's own thread: waiting for, receiving and sending messages, and timers.
  package var links = 0.0
  /// libzmq and the kernel's networking, in the process for links to other hosts; also all threads that are not listed
  /// here.
  package var network = 0.0
  /// A worker's gradients, a server's evaluations, and all Python programs.
  package var work = 0.0
  /// Measuring vectors for metrics, and writing these.
  package var records = 0.0

  package init() {}

  /// All parts with their names.
  package static var parts: [(path: WritableKeyPath<CPUTime, Double>, name: String)] {
    [
      (\.machine, "machine"), (\.links, "links"), (\.network, "network"), (\.work, "work"), (\.records, "records"),
    ]
  }

  package var total: Double { machine + links + network + work + records }

  package static func + (left: Self, right: Self) -> Self {
    parts.reduce(into: left) { sum, part in sum[keyPath: part.path] += right[keyPath: part.path] }
  }
}
