import ByzPrograms
import ByzCrypto
import ByzProtocol
import ByzRunStore
import ByzSystem
import ByzText
import ByzTopology
import Foundation

/// One host's part in a consortium: its directory, and this account's record of what it has accepted there.
///
/// ```
/// accepted.proposal    the proposal that was accepted last
/// topology.yaml        its topology with this host's choices
/// program-1/ ...       each accepted program, so that earlier runs can still be evaluated
/// keys/                the secret keys of this host's nodes, the terms and the grants
/// runs/ID/             a directory for each run
/// ```
///
/// The record is kept elsewhere, so no file that a partner sends can claim to have been accepted.
package struct Membership {
  /// An absolute path.
  package let directory: String
  private var record: OwnKeys
  /// Whether the user vouches for the keys and runs that are already in the directory.
  private let isAdopting: Bool

  package static let acceptedFile = "accepted.\(Proposal.fileExtension)"

  /// - Throws: if the directory has a topology or keys that this account has not put there.
  package init(in directory: String, isAdopting: Bool = false) throws(Failure) {
    self.directory = directory
    self.isAdopting = isAdopting
    // Without the keys, the user has begun again.
    let saved = try isDirectory("\(directory)/keys") ? OwnKeys.saved(for: "\(directory)/keys") : nil
    record = saved ?? OwnKeys()
    guard saved == nil, !isAdopting else { return }
    if !keys.entries.isEmpty || isLink(keys.path) { throw Self.refusal(of: keys.path) }
    if access(topologyPath, F_OK) == 0 { throw Self.refusal(of: topologyPath) }
  }

  package var keys: KeyDirectory { KeyDirectory(path: "\(directory)/keys") }

  package var topologyPath: String { "\(directory)/topology.yaml" }

  package var choices: HostChoices {
    get { record.choices }
    set { record.choices = newValue }
  }

  package func run(of proposal: Proposal) -> RunDirectory { RunDirectory(path: "\(directory)/runs/\(proposal.runID)") }

  private static func refusal(of path: String) -> Failure {
    Failure(
      description: "this account has no record that \(executableName) accept made \(RunDirectory.shown(path)). Accept "
        + "proposals in a directory of their own. Never use keys that you have received, since their sender could act "
        + "in your name. Only if you have moved this directory yourself, add --adopt")
  }

  // MARK: - Before the user's answer

  /// Whether `proposal` is the one that was accepted last. It then needs no review.
  package func isCurrent(_ proposal: Proposal) -> Bool { record.accepted.last == proposal.fingerprint }

  /// The proposal that was accepted last; nil if there is none, or its copy was changed.
  package var current: Proposal? {
    (try? Proposal(at: "\(directory)/\(Self.acceptedFile)")).flatMap { isCurrent($0) ? $0 : nil }
  }

  package var hasAcceptedAny: Bool { !record.accepted.isEmpty }

  /// The sites, hosts, addresses and keys of the last call that the user has confirmed, as in `Proposal.memberLines`.
  package var confirmedMembers: [String] { record.confirmedMembers }

  /// - Throws: if `proposal` must not be accepted here, whatever the user answers.
  package func check(_ proposal: Proposal) throws {
    let topology = proposal.topology
    let own = try topology.nodes(ofSite: choices.site)
    for node in own { try checkKey(of: node, listed: topology.nodes[node]?.publicKey) }
    if let node = topology.quorums.nodeIDs.first(where: { !own.contains($0) && keys.holdsSecretKey(of: "\($0)") }) {
      throw Failure(
        description: "\(RunDirectory.shown(keys.file(of: "\(node)"))) is here, but \(node) belongs to "
          + "\(topology.hostNames(of: [node]).joined()). If that is right, delete this key and any .pub file that "
          + "you have made for it, and tell the proposer if you have sent that")
    }
    if isCurrent(proposal) { return }
    guard !record.accepted.contains(proposal.fingerprint) else {
      throw Failure(
        description: "you have accepted this proposal before, and then a later one; only the last counts, which is "
          + Self.acceptedFile)
    }
    if record.runs.contains(proposal.runID) {
      // The review shows the difference from the last proposal, which says nothing about an earlier run.
      guard record.runs.last == proposal.runID else {
        throw Failure(
          description: "you have accepted later runs since \(proposal.runID), so it cannot continue. The proposer must "
            + "give a new run another name, and can start it from an exported model with initial_model")
      }
      if proposal.continuesRun { return }
      throw Failure(
        description: "you have accepted another proposal for the run \(proposal.runID). The proposer must give a new "
          + "run another name, or declare with --continue that this one continues it")
    }
    guard try isAdopting || RunDirectory.isUnused(run(of: proposal).path) else {
      throw Failure(description: "runs/\(proposal.runID) has another run than the proposed one; move it away")
    }
  }

  /// The run that this host has begun and could resume, and whose terms `proposal` would replace; nil if there is none.
  package func unfinishedRun(endedBy proposal: Proposal) -> String? {
    guard let id = record.runs.last, id != proposal.runID, proposal.keylessNodes.isEmpty else { return nil }
    let run = RunDirectory(path: "\(directory)/runs/\(id)")
    let isOver = [.completed, .diverged].contains(run.readSummary()?.outcome)
    return isOver || run.presentNodes.isEmpty ? nil : id
  }

  private func checkKey(of node: NodeID, listed: PublicKey?) throws {
    let own = try keys.holdsSecretKey(of: "\(node)") ? keys.secretKey(of: "\(node)").publicKey : nil
    if let own, !isAdopting, !record.publicKeys.contains("\(own)") { throw Self.refusal(of: keys.file(of: "\(node)")) }
    guard let listed, listed != own else { return }
    throw Failure(
      description: "the proposal has a key for your node \(node) whose secret key is not in \(keys.path). If you made "
        + "it in another directory, go there, or ask for a proposal without it. Otherwise another party could act in "
        + "your name: warn the other sites")
  }

  /// The topology of `proposal` with this host's choices and paths. Nothing is written yet.
  package func topology(of proposal: Proposal) throws -> Topology {
    var moved = proposal.topology.movingProgram(to: programDirectory(for: proposal))
    moved.initialModel = proposal.initialModelHash.map { "\(directory)/\(Terms.name(ofInitialModel: $0))" }
    let text = try choices.applied(to: moved, unusedData: "\(directory)/data").yaml
    let origin = "the topology with this host's options"
    do {
      let topology = try TopologyDraft(yaml: text, file: origin).topology.placing([:], security: .curve)
      try Terms.checkUseBySites(of: topology, at: origin)
      return topology
    } catch {
      throw Failure(description: "\(error)\nTo take back an earlier option, repeat it with the value none")
    }
  }

  /// The first directory that has exactly the proposed program, or does not exist.
  private func programDirectory(for proposal: Proposal) -> String {
    func isUsable(_ path: String) -> Bool {
      if isLink(path) { return false }
      guard let files = try? ProgramFiles(directory: path, in: proposal.topology).files else {
        return access(path, F_OK) != 0
      }
      return Dictionary(files.map { ($0.name, ArraySlice($0.contents)) }) { first, _ in first } == proposal.program
    }
    var number = 1
    while !isUsable("\(directory)/program-\(number)") { number += 1 }
    return "\(directory)/program-\(number)"
  }

  // MARK: - After the user's answer

  /// Writes the program and the initial model to their paths in `topology`, unless they are there.
  package func unpack(_ proposal: Proposal, for topology: Topology) throws {
    if let program = topology.code().first?.source.directory {
      let isThere = access(program, F_OK) == 0
      try ProgramFiles.markAsProposed(program)
      if !isThere { try proposal.unpackProgram(into: program) }
    }
    guard let path = topology.initialModel else { return }
    if access(path, F_OK) != 0, let model = proposal.initialModel { try replaceFile(at: path, with: Data(model)) }
    guard try access(path, F_OK) != 0 || sha256(ofFileAt: path).hexadecimal == proposal.initialModelHash else {
      throw Failure(description: "\(path) is not the proposed initial model, since it has another SHA-256; delete it")
    }
  }

  /// Records that the user has accepted `proposal`, and creates the keys that this host's nodes lack.
  ///
  /// One that lacks keys cannot be launched, so it does not replace one that can.
  ///
  /// - Parameter topology: the result of `topology(of:)`.
  /// - Returns: the file with this host's public keys; nil if the proposal has them.
  /// - Precondition: if the proposal has all keys, the user has confirmed its members in a call.
  package mutating func accept(_ proposal: Proposal, as topology: Topology) throws -> String? {
    let nodes = try topology.nodes(ofSite: choices.site)
    let publicKeys = try makeKeys(of: nodes)
    if proposal.keylessNodes.isEmpty || record.runs.isEmpty {
      try makeCurrent(proposal, as: topology)
    } else {
      try record.save(for: keys.path)
    }
    guard let site = choices.site, nodes.contains(where: proposal.keylessNodes.contains) else { return nil }
    let path = "\(directory)/\(site.pathNames.joined(separator: "-")).pub"
    try replaceFile(at: path, with: Data(PublicKeyFile(site: site, keys: publicKeys).text.utf8))
    return path
  }

  private mutating func makeCurrent(_ proposal: Proposal, as topology: Topology) throws {
    let terms = try proposal.keylessNodes.isEmpty ? Terms(of: topology, at: topologyPath) : nil
    if !isCurrent(proposal) { record.accepted.append(proposal.fingerprint) }
    if let terms {
      record.terms = terms.value
      if record.runs.last != proposal.runID { record.runs.append(proposal.runID) }
      record.confirmedMembers = try proposal.memberLines()
    }
    // The record comes first: after a crash, repeating the command then writes the rest without a question.
    try record.save(for: keys.path)
    try replaceFile(at: "\(directory)/\(Self.acceptedFile)", with: Data(proposal.bytes))
    try replaceFile(at: topologyPath, with: Data(topology.yaml.utf8))
    try terms?.save(in: keys.path)
  }

  private mutating func makeKeys(of nodes: [NodeID]) throws -> [NodeID: PublicKey] {
    var publicKeys: [NodeID: PublicKey] = [:]
    for node in nodes {
      let isNew = !keys.holdsSecretKey(of: "\(node)")
      let key = try isNew ? SecretKey() : keys.secretKey(of: "\(node)")
      // After a crash at any point, the record has every key of the directory.
      if record.publicKeys.insert("\(key.publicKey)").inserted { try record.save(for: keys.path) }
      if isNew { try keys.write(key, of: "\(node)") }
      try keys.markForSite("\(node)")
      publicKeys[node] = key.publicKey
    }
    // No other user may replace a key or the terms, even if the directory already existed.
    chmod(keys.path, 0o700)
    return publicKeys
  }

  // MARK: - Launching

  /// Whether this host has started its nodes for the accepted `proposal` before.
  package func hasStarted(_ proposal: Proposal) throws -> Bool {
    try OwnRun.saved(for: run(of: proposal).path).map { $0.terms == record.terms } ?? false
  }

  /// The processes of this host's nodes that only serve a result.
  ///
  /// - Throws: if a node still trains.
  package func servingProcesses() throws -> [ProcessHandle] {
    try UntrustedDirectory.names(at: "\(directory)/runs", beneath: directory).flatMap { name -> [ProcessHandle] in
      let run = RunDirectory(path: "\(directory)/runs/\(name)")
      let running = run.presentNodes.filter { run.lock(of: $0).isHeld }
      guard run.site != nil, !running.isEmpty else { return [] }
      try run.checkEnded(running, in: run.readTopology())
      return try running.compactMap(run.process)
    }
  }

  /// Ends `processes`, and makes this process the only launcher in the directory.
  ///
  /// - Throws: if another launcher stays.
  package func claim(ending processes: [ProcessHandle]) throws {
    // A node may end by itself meanwhile.
    for process in processes { try? process.send(signal: SIGTERM) }
    for process in processes { _ = process.waitForEnd(milliseconds: Int32(ChildProcess.saveTimeout)) }
    guard try FileLock(path: "\(directory)/.launcher").take(timeout: .seconds(processes.isEmpty ? 3 : 60)) else {
      throw Failure(description: "another \(executableName) accept --launch runs in this directory; stop it first")
    }
  }
}

extension HostChoices {
  /// Those that were recorded with `keys`; none for a copy of these keys.
  package init(recordedWith keys: KeyDirectory) throws {
    self = try OwnKeys.saved(for: keys.path)?.choices ?? HostChoices()
  }
}

extension KeyDirectory {
  /// Whether `byzsgd accept` has made keys here, so that nodes may only run the terms that the site has accepted.
  ///
  /// No topology has a say in this, not even by the names of its nodes.
  package var isOfSite: Bool {
    access(Terms.file(in: path), F_OK) == 0 || entries.contains { isMarkedForSite(String($0.prefix { $0 != "." })) }
  }
}
