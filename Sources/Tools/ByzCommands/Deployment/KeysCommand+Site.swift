import ByzCrypto
import ByzLaunch
import ByzModels
import ByzProtocol
import ByzReport
import ByzSystem
import ByzText
import ByzTopology
import Foundation

/// `--site` and `--import`.
extension KeysCommand {
  func exchangeKeys(in path: String, directory: KeyDirectory) throws {
    let exchange = try SiteKeys(site: site, topology: path, directory: directory)
    if site != nil {
      let file = try exchange.create(isAdopting: adopt)
      try say("send \(file) to the proposer, who passes it on; the secret keys in \(directory.path) stay here")
    }
    if !imports.isEmpty {
      let count = try exchange.importKeys(from: imports)
      try say("added \(count) public key\(count == 1 ? "" : "s") to \(path)")
    }
    try Admission(path, code.sandbox, keys: keys).storeGrants()
    let draft = try TopologyDraft(file: path).topology
    let own = try draft.nodes(ofSite: exchange.site)
    try say(draft.ownChoices(of: own))
    if case let hosts = draft.hostNames(of: own), hosts.count > 1 {
      note("note: these keys are for several hosts; each can make its own instead, with --site \(list(hosts))")
    }
    for warning in draft.toleranceWarnings { note("warning: \(warning)") }
    let missing = try exchange.missingSites()
    if missing.isEmpty { return try showTerms(of: path, for: exchange, savingIn: directory) }
    try say(
      "the keys of \(list(missing)) are missing; add them with: "
        + "\(executableName) keys \(path.shellQuoted) --import FILE..."
    )
  }

  private func showTerms(of path: String, for exchange: SiteKeys, savingIn directory: KeyDirectory) throws {
    let read = try TopologyFile(path: path).read()
    let consent = try code.consent(beside: path, assignments: [])
    try consent.checkNeed(in: [read], from: path)
    let topology = try consent.permit(read, from: path)
    let terms = try Terms(of: topology, at: path)
    let changes = try Terms(savedIn: directory.path).map(terms.changes) ?? []
    try exchange.save(terms)
    try say("\n\(TopologyReport(topology, file: path).protection)\n")
    // On standard error, so that a search for the value does not hide them.
    for warning in topology.warnings + warningsForSites(in: topology) + (terms.program?.warnings ?? []) {
      note("warning: \(warning)")
    }
    if let model = topology.model as? SwiftModel { note("warning: \(model.caveat)") }
    if !changes.isEmpty {
      note(
        (["warning: the terms have changed since they were last shown, among them:"] + changes).joined(
          separator: "\n  "))
    }
    let own = try topology.nodes(ofSite: exchange.site)
    let others = topology.hostNames(of: topology.quorums.nodeIDs.filter { !own.contains($0) })
    try say(
      """
      terms: \(terms.value)
      addresses: \(Terms.addressValue(of: topology))

      Before you launch, compare both whole values with every other site: \(list(others)).
      Use a channel on which you know the speaker, such as a call. A value that a third site passes on proves nothing.
      If the terms differ, do not launch: \(Terms.file(in: directory.path)) has the lines that they cover.
      If the addresses differ, as they do with tunnels, confirm each server's address with its own site.
      """)
  }

  /// Settings with which a proposer could harm a single site.
  private func warningsForSites(in topology: Topology) -> [String] {
    var warnings: [String] = []
    let linger = topology.settings.lingerMilliseconds
    if linger < 60_000 {
      warnings.append("quorum.linger_ms is only \(linger), so a site that reboots may not get the final model")
    }
    if let caveat = topology.equalWorkCaveat { warnings.append(caveat) }
    if !topology.agreesOnInputs {
      warnings.append("no certificate and no agreement on inputs: both need protocol: agreed and servers.byzantine > 0")
    }
    return warnings
  }

  private func list(_ sites: [String]) -> String { sites.map { $0.shown() }.joined(separator: ", ") }

  private func say(_ text: String) throws { try StandardOutput.write(Data("\(text)\n".utf8)) }
}
