import ByzText
import ByzTopology
import Foundation
import TestSupport
import Testing

/// A proposer and its partners on this host. Each works in a directory of its name, with its own account records.
struct Sites {
  let root = TemporaryDirectory()

  /// An address that no other test uses. A proposal may not have socket files.
  func address(_ index: Int) -> String { "ipc://@\(URL(filePath: root.path).lastPathComponent)-\(index)" }

  func start(at site: String, _ arguments: [String]) throws -> Running {
    try root.makeDirectory(site)
    let place = ["-C", root[site], "XDG_STATE_HOME=\(root["state/\(site)"])"]
    return try Running(place + [Program.path] + arguments, program: "/usr/bin/env")
  }

  func run(at site: String, _ arguments: String...) throws -> Program.Result {
    try start(at: site, arguments).wait()
  }

  /// The path of a proposal.
  func file(_ name: String) -> String { root["\(name).proposal"] }

  /// Proposes `proposer/topology.yaml`.
  func propose(_ name: String, _ options: [String] = []) throws {
    try start(at: "proposer", ["propose", "topology.yaml", file(name)] + options).succeed()
  }

  /// Starts `accept` with the proposal's fingerprint as the answer.
  func accept(_ name: String, at site: String, _ options: [String] = []) throws -> Running {
    let fingerprint = try sha256(ofFileAt: file(name)).hexadecimal
    return try start(at: site, ["accept", file(name), "--yes", fingerprint] + options)
  }

  /// Proposes `name`, lets `hosts` make their keys, and proposes it again with these.
  func exchangeKeys(for name: String, with hosts: [String], proposing: [String] = [], choosing: [String] = []) throws {
    try propose(name, proposing)
    for host in hosts { try accept(name, at: host, ["--site", host, "--no-trial"] + choosing).succeed() }
    let files = hosts.map { root["\($0)/\($0).pub"] }
    try propose(name, proposing + ["--import"] + files)
  }

  /// The whole way to an accepted proposal, without a trial of its program.
  func agree(on name: String, among hosts: [String], choosing: [String] = []) throws {
    try exchangeKeys(for: name, with: hosts, choosing: choosing)
    for host in hosts { try accept(name, at: host, ["--compared", "--no-trial"]).succeed() }
  }
}

extension Running {
  /// Waits for the end, and requires the status 0.
  @discardableResult func succeed() throws -> Program.Result {
    let result = try wait()
    try #require(result.status == 0, "\(result.errors)\(result.output)")
    return result
  }
}
