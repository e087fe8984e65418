/// What a host has found out before a launch.
struct PreflightReport: Codable, Equatable {
  /// How long a preflight may take. A program that loads its data for longer is assumed to work.
  static let maxMilliseconds = 120_000

  /// The Python that its nodes use; nil if they need none.
  var python: String?
  /// Why its nodes cannot run, a sentence each.
  var problems: [String] = []
  /// Ports of its servers at which another program listens.
  var busyPorts: [Int] = []
  /// False if the time was up before.
  var isComplete = false

  var allProblems: [String] { problems + busyPorts.map { "port \($0) is in use by another program" } }
}
