/// What a host is to run. It may contain secrets.
struct HostOrder: Codable {
  /// Identifies the launch, so that an order that is sent twice starts the nodes once.
  let launchedAt: Double
  /// The launch that this one resumes.
  let previousLaunch: Double?
  let nodeNames: [String]
  let policy: StartPolicy
  /// Whether the nodes continue without a launcher.
  let isDetached: Bool
  /// Absolute, or relative to the run's directory on the host.
  let workingDirectory: String
  let environment: [String: String]
  /// Nil if the nodes run no Python files.
  let python: PythonSearch?
}

/// Requests to a host. The names of the cases and their labels are part of the wire format.
///
/// | connection | requests |
/// | --- | --- |
/// | before a launch | `order`, `file`..., `preflight`, `keys`, `apply` |
/// | a launch | `order`, `keys`, `apply`; with `file` and `preflight` if the host was unreachable before |
/// | all later ones | `apply` |
enum HostRequest: Codable {
  /// Payload: the topology.
  case order(HostOrder)
  /// Payload: the next bytes of a file of the user's program. `path` is its absolute path on the launcher's host.
  case file(path: String, offset: Int, isExecutable: Bool)
  /// Check that the nodes can run.
  case preflight
  /// The secret keys of the order's nodes, by name.
  case keys([String: String])
  /// Bring the run to this state, and keep it there. Send the status, and the files of `nodes` from `lengths` on.
  case apply(DesiredHostState, nodes: [String], lengths: [String: Int])
  /// The launcher has the run's model of this step, and needs no older checkpoints.
  case model(step: Int)
  /// A heartbeat.
  case alive
}

/// Events from a host, which is not trusted.
enum HostEvent: Codable {
  /// Payload: the next bytes of a node's file.
  case piece(node: String, file: String, offset: Int)
  /// Sent when it changes, and as a heartbeat.
  case status(HostStatus)
  case refused(String)
}

/// Times in milliseconds.
enum KeepAlive {
  /// The interval between heartbeats.
  static let milliseconds = 5_000
  /// After this time without any, a host counts as unreachable.
  static let silence = 15_000
  /// The time for a login, and for a host whose nodes do not run yet.
  static let timeout = 60_000
}
