import ByzProtocol
import ByzSystem
import ByzText
import Foundation

/// The directory in which a site records the private gradients that it has computed on one data set.
///
/// Only the site's environment chooses it, never a topology. The Python package keeps the accounts in it.
package struct Ledger: Sendable, Equatable {
  /// What all runs on the data set may spend together.
  package struct Limit: Encodable {
    let epsilon: Double
    let delta: Double
    /// The size of the data set as the site declares it. The noise follows from it, and not from the true size.
    let examples: Int

    package init(epsilon: Double, delta: Double, examples: Int) {
      self.epsilon = epsilon
      self.delta = delta
      self.examples = examples
    }
  }

  package let name: String
  package let path: String

  package static let variable = "BYZSGD_LEDGER"
  /// The ledger of runs for which `variable` is not set.
  package static let defaultName = "default"

  private var limitPath: String { "\(path)/limit.json" }
  /// True also if that cannot be found out in a ledger that exists. The whole home directory may be
  /// another user's, as under `sudo -E -u`.
  private var hasLimit: Bool {
    access(limitPath, F_OK) == 0 || ![.noSuchFileOrDirectory, .notDirectory].contains(Errno.last) && exists
  }
  package var exists: Bool { access(path, F_OK) == 0 }

  private static var root: String { "\(stateDirectory)/ledgers" }

  /// - Throws: if `name` is invalid.
  package init(named name: String) throws(Failure) {
    guard name.wholeMatch(of: /[A-Za-z0-9][A-Za-z0-9._-]{0,99}/) != nil else {
      throw Failure(description: "the name of a ledger must be like x-rays-2025, not '\(name.shown())'")
    }
    self.name = name
    path = "\(Self.root)/\(name)"
  }

  /// Those of this user, by name.
  package static var all: [Ledger] {
    ((try? FileManager.default.contentsOfDirectory(atPath: root)) ?? []).sorted().compactMap { try? Ledger(named: $0) }
  }

  /// The ledger to which this process charges its gradients.
  ///
  /// - Throws: if a forgotten or mistyped variable could evade a limit.
  package static func current() throws(Failure) -> Ledger {
    guard let name = ProcessInfo.processInfo.environment[variable], !name.isEmpty else {
      guard let limited = all.first(where: { $0.hasLimit && $0.name != defaultName }) else {
        return try Ledger(named: defaultName)
      }
      throw Failure(
        description: "the ledger \(limited.name) has a limit, so each run must say which data it uses: set "
          + "\(variable)=\(limited.name), or make a ledger for other data with \(executableName) "
          + "ledger NAME --limit none"
      )
    }
    let ledger = try Ledger(named: name)
    guard ledger.exists || name == defaultName && !all.contains(where: \.hasLimit) else {
      let others = all.isEmpty ? "" : ", only \(all.map(\.name).joined(separator: ", "))"
      throw Failure(
        description: "\(variable): there is no ledger \(ledger.path)\(others); for data that have none yet, make it "
          + "with \(executableName) ledger \(name) --limit EPSILON --examples COUNT")
    }
    return ledger
  }

  /// Whether the data that this process may read are under a limit. True also if their ledger is unclear.
  package static var isCurrentLimited: Bool { (try? current())?.hasLimit ?? true }

  /// Checks that this site permits gradients with `privacy`.
  ///
  /// - Throws: if it has a limit, and `privacy` is nil.
  package static func admit(_ privacy: Privacy?) throws(Failure) {
    let ledger = try current()
    guard privacy == nil, ledger.hasLimit else { return }
    throw Failure(
      description: "the ledger \(ledger.name) has a limit, so this site computes only private gradients: the topology "
        + "needs training.privacy, which --set can add, and a program that calls byzsgd.train")
  }

  /// Makes the file and the directory that a program writes in this ledger, and returns their paths.
  package func makeAccounts() throws -> [String] {
    let charges = "\(path)/charges.jsonl"
    let plans = "\(path)/plans"
    for directory in [path, plans] {
      try FileManager.default.createDirectory(
        atPath: directory, withIntermediateDirectories: true, attributes: [.posixPermissions: 0o700])
    }
    _ = try OwnedDescriptor.appending(to: charges)
    return [charges, plans]
  }

  /// Makes the ledger if it is new, and replaces its limit.
  ///
  /// - Parameter limit: nil for none. Until a site has chosen either, `ledger.py` limits the default ledger to the
  ///   epsilon of its first run.
  package func setLimit(_ limit: Limit?) throws {
    try FileManager.default.createDirectory(
      atPath: path, withIntermediateDirectories: true, attributes: [.posixPermissions: 0o700])
    if let limit { return try JSON.write(limit, to: limitPath) }
    _ = try OwnedDescriptor.appending(to: "\(path)/unlimited")
    if hasLimit { try FileManager.default.removeItem(atPath: limitPath) }
  }
}

/// What a program needs to know of a private run.
package struct PrivateRun: Encodable, Sendable {
  /// What a node can tell of whether its worker has spent on this run before. The program then asks the ledger.
  package enum Start: String, Encodable, Sendable {
    case new, resumed
    /// For example under a supervisor, which passes `--resume` to a new node and to one that has lost its files.
    case unknown
  }

  /// Tells the programs of this process that only the site's operator reads their standard error.
  ///
  /// - Parameter command: the command that the operator has typed; nil if the output may go to a node's log.
  package static func declareTerminal(of command: String?) { setenv("BYZSGD_TERMINAL", command ?? "", 1) }

  package let settings: Privacy
  /// The run's name, for the ledger.
  let name: String
  /// Whether the gradient is only computed to find errors. The program then returns zeros, and charges nothing.
  package var isTrial = false
  /// The directory of the site's ledger.
  package var ledger: String?
  /// What identifies a simulation, whose workers have no state directory with a secret.
  package var session: String?
  package var start = Start.new
  /// The other nodes of this host, whose workers charge the same ledger for their own data.
  let neighbours: [String]

  package init(_ settings: Privacy, name: String, neighbours: [String] = []) {
    self.settings = settings
    self.name = name
    self.neighbours = neighbours
  }
}
