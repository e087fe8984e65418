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

  private enum CodingKeys: String, CodingKey {
    case launchedAt, nodeNames, policy, isDetached, workingDirectory, environment, python
    case previousLaunch = "formerLaunch"
  }
}

/// Requests to a host. The coding keys and the labels are part of the wire format.
///
/// | connection | requests |
/// | --- | --- |
/// | before a launch | `order`, `file`..., `preflight` |
/// | a launch | `order`, `start`; with `file` and `preflight` between them if the host was unreachable before |
/// | all later ones | `follow` |
enum HostRequest: Codable {
  /// Payload: the topology.
  case order(HostOrder)
  /// Payload: the next bytes of a file of the user's program. `path` is its absolute path on the launcher's host.
  case file(path: String, offset: Int, isExecutable: Bool)
  /// Check that the nodes can run.
  case preflight
  /// Start the nodes with these secret keys, and send their files from these lengths on.
  case start(keys: [String: String], lengths: [String: Int])
  /// Send the files of nodes that were started, from these lengths on. If the nodes of the launch at the time
  /// `restarting` have died with their supervisor, start them again. With `isStopping`, stop them first.
  case follow(nodes: [String], lengths: [String: Int], restarting: Double?, isStopping: Bool)
  /// The launcher has the run's model of this step, and needs no older checkpoints.
  case model(step: Int)
  case stop
  /// Remove the run's files. No other request follows.
  case remove
  /// A heartbeat.
  case alive

  private enum CodingKeys: String, CodingKey {
    case order, file, start, follow, model, stop, remove, alive
    case preflight = "trial"
  }
}

/// Events from a host, which is not trusted.
enum HostEvent: Codable {
  /// Payload: the next bytes of a node's file.
  case piece(node: String, file: String, offset: Int)
  case tried(PreflightReport)
  /// The nodes had died with their supervisor, and are started again.
  case restarted
  /// All nodes run, and their files so far were sent.
  case running
  case refused(String)
  /// The nodes have ended for good, and their files were sent.
  case over
  /// A heartbeat.
  case alive
}

/// Times in milliseconds.
enum Heartbeat {
  /// The interval between heartbeats.
  static let milliseconds = 5_000
  /// After this time without any, a host counts as unreachable.
  static let silence = 15_000
  /// After this time without any, the connection is closed.
  static let timeout = 60_000
}
