import ByzCrypto
import ByzProtocol
import ByzTopology
import Foundation
import TestSupport

@testable import ByzSites
@testable import ByzLaunch

/// A proposer and four sites, each with a directory of its name. The site with the index i has server-i and worker-i.
struct Consortium {
  static let sites = ["alpha", "beta", "gamma", "delta"]
  static let text = """
    model: {analytic: quadratic, dimension: 2}
    training: {steps: 5, aggregation: median}
    servers:
      byzantine: 1
      nodes:
        - {id: server-0, host: alpha, address: "tcp://alpha:7000"}
        - {id: server-1, host: beta, address: "tcp://beta:7000"}
        - {id: server-2, host: gamma, address: "tcp://gamma:7000"}
        - {id: server-3, host: delta, address: "tcp://delta:7000"}
    workers:
      byzantine: 1
      nodes:
        - {id: worker-0, host: alpha}
        - {id: worker-1, host: beta}  # a comment
        - {id: worker-2, host: gamma}
        - {id: worker-3, host: delta}
    """

  let root = TemporaryDirectory()
  /// The proposer's topology.
  var path: String { root["proposer/topology.yaml"] }

  init() throws {
    try root.write(Self.text, to: "proposer/topology.yaml")
  }

  // MARK: - The proposer

  func topology(setting assignments: [String] = []) throws -> Topology {
    try TopologyDraft(file: path, overriding: assignments).topology
  }

  func propose(
    _ id: String, setting assignments: [String] = [], changing change: (inout Topology) -> Void = { _ in }
  ) throws -> Proposal {
    try Proposal(of: topology(setting: ["run_id=\(id)"] + assignments).with(change), at: path)
  }

  /// Proposes a Python program, which is never executed.
  ///
  /// - Parameter files: the contents of its files by their names, beside or in place of an empty `model.py`.
  func proposeProgram(_ id: String, files: [String: String] = [:], setting assignments: [String] = []) throws
    -> Proposal
  {
    try root.write("", to: "proposer/\(id)/model.py")
    for (name, contents) in files { try root.write(contents, to: "proposer/\(id)/\(name)") }
    let program = [
      "model={python: \(id)/model.py, tensors: {w: [2], b: [1]}}", "data={path: data}", "launch.files=[.]",
    ]
    return try propose(id, setting: program + assignments)
  }

  /// A file with new keys for `nodes`, in the name of `site`.
  func keyFile(of site: String, _ nodes: NodeID...) throws -> String {
    let keys = Dictionary(uniqueKeysWithValues: nodes.map { ($0, SecretKey().publicKey) })
    return try root.write(PublicKeyFile(site: site, keys: keys).text, to: "mail/\(UUID().uuidString).pub")
  }

  /// Adds the keys of all sites to the proposer's topology. Only `hosts` get a directory.
  func exchangeKeys(with hosts: [String] = ["beta"]) throws {
    let keyless = try propose("first")
    var files: [String] = []
    for (index, site) in Self.sites.enumerated() {
      let own = try hosts.contains(site) ? accept(keyless, at: site) : nil
      files.append(try own ?? keyFile(of: site, .server(index), .worker(index)))
    }
    try PublicKeyFile.add(files, toTopologyAt: path)
  }

  // MARK: - A host

  func membership(of site: String = "beta", isAdopting: Bool = false) throws -> Membership {
    try root.makeDirectory(site)
    var host = try Membership(in: root[site], isAdopting: isAdopting)
    host.choices.site = site
    return host
  }

  /// What the user at beta would read.
  func review(_ proposal: Proposal) throws -> ProposalReview {
    let host = try membership()
    try host.check(proposal)
    return try ProposalReview(of: proposal, since: host.current, confirmed: host.confirmedMembers)
  }

  /// Does what `byzsgd accept` does if the user agrees.
  ///
  /// - Returns: the file with the host's public keys; nil if the proposal has them.
  @discardableResult func accept(
    _ proposal: Proposal, at site: String = "beta", choosing options: [HostChoices.Field: String] = [:],
    isAdopting: Bool = false
  ) throws -> String? {
    var host = try membership(of: site, isAdopting: isAdopting)
    for (field, argument) in options { try host.choices.set(field, to: argument, in: proposal.topology) }
    try host.check(proposal)
    let chosen = try host.topology(of: proposal)
    try host.unpack(proposal, for: chosen)
    return try host.accept(proposal, as: chosen)
  }

  /// The topology that `site` has accepted last, with its choices.
  func acceptedTopology(at site: String = "beta") throws -> Topology {
    try TopologyFile(path: root["\(site)/topology.yaml"]).read()
  }

  /// The terms that the nodes of `site` would run.
  func terms(at site: String = "beta") throws -> Terms {
    try Terms(of: acceptedTopology(at: site), at: root["\(site)/topology.yaml"])
  }
}

/// Reads a file that its author has written by hand, with a correct checksum.
///
/// - Parameter entries: their contents, by their names.
func forgedProposal(_ entries: [String: String]) throws -> Proposal {
  var body = Proposal.heading
  for (name, contents) in entries.sorted(by: { $0.key < $1.key }) {
    body += "\(contents.utf8.count) \(name)\n\(contents)\n"
  }
  return try Proposal(Proposal.addingChecksum(to: Array(body.utf8)), name: "forged.proposal")
}

/// The error of `body`, or `accepted` if it throws none.
func refusal<Value>(_ body: () throws -> Value) -> String {
  do {
    _ = try body()
    return "accepted"
  } catch {
    return "\(error)"
  }
}
