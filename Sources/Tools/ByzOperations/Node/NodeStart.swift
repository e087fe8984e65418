import ByzAdversary
import ByzCrypto
import ByzLaunch
import ByzModels
import ByzNode
import ByzNumerics
import ByzPrograms
import ByzProtocol
import ByzPythonBridge
import ByzRunStore
import ByzSites
import ByzSystem
import ByzText
import ByzTopology
import Foundation
import Logging

/// Checks, admits and runs a single node in this process. The help of `node` explains the properties.
package struct NodeStart {
  let id: String
  let topologyPath: String
  /// It may fail, which the node must record like any other error.
  let code: () throws -> CodeChoice
  package var assignments: [String] = []
  package var faults: [String] = []
  package var runDirectory: String?
  package var keys: String?
  package var signingRecords: String?
  package var resume = false
  /// Whether all nodes were stopped and are resumed together.
  package var withOthers = false
  package var metrics: WebAddress?
  package var quiet = false
  package var json = false
  /// Whether a launcher has started this process, and has made its checks.
  package var hasLauncher = false

  package init(_ id: String, in topologyPath: String, code: @escaping () throws -> CodeChoice) {
    self.id = id
    self.topologyPath = topologyPath
    self.code = code
  }

  /// A node whose key, terms and program have passed their checks.
  private struct Plan {
    let node: NodeID
    let topology: Topology
    let directory: RunDirectory
    let keys: KeyDirectory
    let secretKey: SecretKey?
    let terms: Terms?
    /// Records what the node has signed, also across restarts. This process has locked it.
    let signingRecord: RestartRecord?
    /// What to do if the node has already signed under the run's id.
    let reusedIDAdvice: String?
  }

  /// Runs the node, and returns its exit status.
  package func run() throws -> Int32 {
    // A Python program may choose its device by this variable.
    setenv("BYZSGD_NODE", id, 1)
    PrivateRun.declareTerminal(of: quiet ? nil : "node")
    // A second process of a running node must not write to its events. A launcher starts none.
    var ownDirectory = hasLauncher ? runDirectory.map { RunDirectory(path: $0) } : nil
    do {
      let plan = try makePlan()
      // A service is started again with its host. It must not replace the results of a completed run.
      if resume && !withOthers && plan.directory.hasCompleted(plan.node, in: plan.topology) {
        let path = RunDirectory.shown(plan.directory.path)
        return try finish(printing: "\(plan.node) has completed the run in \(path); there is nothing to resume\n")
      }
      try claim(plan.node, in: plan.directory, of: plan.topology)
      ownDirectory = plan.directory
      return try execute(plan)
    } catch {
      if let ownDirectory { recordFailure(error, in: ownDirectory) }
      throw error
    }
  }

  private func recordFailure(_ error: any Error, in directory: RunDirectory) {
    guard let node = NodeID(id) else { return }
    directory.record(StatusEvent(.ended, error: error.inWords, outcome: .failed), of: node)
  }

  /// Checks the key and the terms before any code of the topology runs, and then what the node has signed.
  private func makePlan() throws -> Plan {
    var admission = try Admission(
      topologyPath, choice: code().sandbox, keys: keys,
      run: runDirectory.map { RunDirectory(path: RunDirectory.absolute($0)) })
    admission.hasLauncher = hasLauncher
    let (read, consent) = try readTopology(with: admission.presumedKeys)
    let node = try findNode(in: read)
    // A site's host runs only its own nodes, also if the topology does not name it.
    let site = admission.presumedKeys.isOfSite ? read.nodes[node]?.resolvedSite : nil
    let peers = try Set(read.neighbours(of: node)).intersection(read.nodes(ofSite: site))
    setenv("BYZSGD_LOCAL_INDEX", "\(peers.count { $0.role == node.role && $0 < node })", 1)
    let secretKey = try readKey(of: node, in: read, admission)
    let admitted = try admit(node, to: read, by: consent, admission)
    let topology = try admitted.prepare(running: [node])
    try checkAddresses(in: topology)
    if let problem = topology.signatureProblem { throw UsageFailure(description: "\(topologyPath): \(problem)") }
    let keyDirectory = admission.presumedKeys
    try require(signingRecords?.isEmpty != true, "--signing-records is empty; name a directory")
    let recordDirectory = signingRecords.map { KeyDirectory(path: $0) } ?? keyDirectory
    let signingRecord =
      try topology.areVectorsSigned
      ? openSigningRecord(of: topology, in: recordDirectory, for: keyDirectory, isOfSite: admitted.terms != nil) : nil
    let directory = RunDirectory(path: runDirectory ?? RunDirectory.newPath(for: topology.name))
    let hasSigned = signingRecord?.reserved ?? SigningPosition() != SigningPosition()
    let reusedID =
      hasSigned && !directory.isUnfinished(for: node, in: topology)
      ? adviceOnReusedID(of: topology, by: node, recordsIn: recordDirectory) : nil
    if let reusedID, !resume { throw UsageFailure(description: reusedID) }
    return Plan(
      node: node, topology: topology, directory: directory, keys: keyDirectory, secretKey: secretKey,
      terms: admitted.terms, signingRecord: signingRecord, reusedIDAdvice: reusedID)
  }

  /// If the node continues a run, the fields that the file omits have the values with which it began.
  private func readTopology(with keys: KeyDirectory) throws -> (topology: Topology, consent: CodeConsent) {
    func read(assuming defaults: [String], preferring isOfRun: ((Topology) -> Bool)? = nil) throws -> (
      Topology, CodeConsent
    ) {
      try code().read(
        topologyPath, overriding: assignments, faults: faults, assuming: defaults, preferring: isOfRun)
    }
    guard resume, !hasLauncher, let node = NodeID(id),
      let directory = runDirectory.map({ RunDirectory(path: $0) }), access(directory.metrics(of: node), F_OK) == 0
    else { return try read(assuming: []) }
    if let own = try checkingUsage({ try directory.ownTopology(of: node) }) {
      // The terms of a site decide alone. A new proposal may have dropped an optional field.
      if keys.isOfSite { return try read(assuming: []) { $0.termLines == own.termLines } }
      let continued = try read(assuming: ["format=\(own.format)"] + own.keptFields)
      if let fresh = try? read(assuming: []).0, fresh.digest != continued.0.digest, !quiet {
        let options = continued.0.assignments(beyond: fresh).map { "--set \($0.shellQuoted)" }.joined(separator: " ")
        note("omitted fields keep the values with which the run began; a node without its files needs \(options)")
      }
      return continued
    }
    let signed = (signingRecords.map { KeyDirectory(path: $0) } ?? keys).signingRecords(of: id)
    return try read(assuming: EarlierReleases.assumptionsOfUnmarkedNodes) { topology in
      let hasRecord = [signed, directory.generations(of: node)].contains {
        access("\($0)/\(topology.digestText)", F_OK) == 0
      }
      return hasRecord && directory.hasTerms(of: topology, at: node)
    }
  }

  /// - Precondition: this process has locked the node's directory.
  private func execute(_ plan: Plan) throws -> Int32 {
    let node = plan.node
    let topology = plan.topology
    let directory = plan.directory
    if directory.readAccount(of: node, in: topology).injectedEnd?.losesCheckpoints == true {
      directory.removeCheckpoints(of: node, in: topology)
    }
    if !hasLauncher {
      let kept = try directory.keepResult(of: node, before: topology, isResumed: resume)
      if let kept, !quiet { note("the result so far is kept in \(RunDirectory.shown(kept))") }
      try directory.write(topology, of: node, isResumed: resume)
    }
    directory.recordStart(of: node)
    try record(plan.terms, of: node, in: directory, plan.keys)
    let logger = try openLog(of: node, in: directory, of: topology)
    // This is no error, since the node may have lost its files. A launcher has chosen or checked the id.
    if let advice = plan.reusedIDAdvice, !hasLauncher { logger.warning("\(advice)") }
    if plan.signingRecord?.isReplacement == true { logger.warning("\(Self.warningOfLostRecord)") }
    ProgramEvent.listener.withLock { $0 = { if let warning = $0.warning { logger.warning("\(warning)") } } }
    do {
      let process = try Node(
        node, in: topology, directory: directory, logger: logger, secretKey: plan.secretKey,
        signingRecord: plan.signingRecord, resumption: !resume ? .none : withOthers ? .ofAll : .ofOne, metrics: metrics)
      let summary = try run(process)
      if json { try StandardOutput.write(JSON.text(of: summary)) }
      return process.exitStatus
    } catch  where !quiet {
      logger.error("\(error)")
      recordFailure(error, in: directory)
      return ExitStatus.ofNode(after: error)
    }
  }

  /// The name of the Secret with the keys; nil unless the node runs in a pod.
  var secretName: String? { ProcessInfo.processInfo.environment[Pod.secretVariable] }

  /// Nil if links are not protected.
  private func readKey(of node: NodeID, in topology: Topology, _ admission: Admission) throws -> SecretKey? {
    guard topology.security == .curve else { return nil }
    let keys = try admission.keys()
    // In a pod, a missing key is no wrong usage: the next pod finds the Secret once it exists.
    if let secretName, !keys.holdsSecretKey(of: "\(node)") {
      throw Failure(
        description: "the Secret \(secretName) is missing, or has no \(node).secret; create it in this namespace with: "
          + "kubectl create secret generic \(secretName) --from-file=keys", nodeStatus: ExitStatus.temporary)
    }
    return try keys.key(of: node, in: topology, at: topologyPath)
  }

  private func admit(
    _ node: NodeID, to topology: Topology, by consent: CodeConsent, _ admission: Admission
  ) throws -> AdmittedTopology {
    let advice =
      secretName.map { "Then create the Secret \($0) again with --from-file=keys, and replace the Jobs" }
      ?? "If this node has a copy of its key, copy terms.txt beside it"
    let begun = runDirectory.flatMap { resume && !RunDirectory(path: $0).names(of: node).isEmpty ? $0 : nil }
    let continued = begun ?? parentDirectory(of: RunDirectory.absolute(topologyPath))
    let admitted = try admission.admit(topology, for: [node], by: consent, continuing: continued, advice: advice)
    // Other users of the host must not read what the node writes.
    if admitted.terms != nil { umask(0o077) }
    if let terms = admitted.terms, !quiet { announce(terms, of: topology, for: [node]) }
    return admitted
  }

  /// Locks the node's directory, if it can run there.
  private func claim(_ node: NodeID, in directory: RunDirectory, of topology: Topology) throws {
    let placement = VectorPlacement(topology)
    // Without nodes, only the environment variables can be wrong.
    if let problem = placement.problem(running: [], in: directory.path) { throw UsageFailure(description: problem) }
    // A launcher has checked for all nodes of the host, which may have begun to fill the disk.
    if !hasLauncher, let problem = placement.problem(running: [node], in: directory.path) {
      throw Failure(description: problem, nodeStatus: ExitStatus.temporary)
    }
    try directory.claim(node)
    if resume { try checkingUsage { try directory.checkNoLaterCheckpoints(of: node, in: topology) } }
    try require(
      withOthers || !directory.isOver(topology),
      "the other nodes have already completed the run; to train for more steps: \(executableName) resume "
        + "\(RunDirectory.shown(directory.path)) --set training.steps=...")
  }

  /// Lets a server sign `terms`, and lets the node restart with them after its site has accepted those of the next run.
  private func record(_ terms: Terms?, of node: NodeID, in directory: RunDirectory, _ keys: KeyDirectory) throws {
    guard let terms else {
      unlink(Terms.file(in: directory.nodeDirectory(of: node)))
      return
    }
    try terms.save(in: directory.nodeDirectory(of: node))
    // A launcher has done so, and a pod has its own copy of the terms.
    guard !hasLauncher, secretName == nil else { return }
    do { try KeyDirectory(path: RunDirectory.absolute(keys.path)).remember(for: directory, terms: terms) } catch {
      note("warning: this node can only restart while \(Terms.file(in: keys.path)) stays as it is: \(error)")
    }
  }

  private func openLog(of node: NodeID, in directory: RunDirectory, of topology: Topology) throws -> Logger {
    let placement = VectorPlacement(topology)
    let handler = try FileLogHandler(path: directory.log(of: node), alsoToStandardError: !quiet)
    let logger = Logger(label: "byzsgd") { _ in handler }
    if let store = placement.storeSettings(of: node, in: directory) {
      let budget = byteSize(Double(store.memoryBytes))
      logger.info("keeps up to \(budget) of vectors in memory, and any others in \(store.directory)")
      if !hasLauncher, let warning = placement.warning(for: node, in: store) {
        logger.warning("\(warning)")
      }
    }
    logger.info("\(topology.toleranceLine)")
    for warning in topology.warnings { logger.warning("\(warning)") }
    return logger
  }

  /// An error while the node writes its last files must not hide why it has ended.
  private func run(_ node: Node) throws -> NodeSummary {
    do {
      return try node.run()
    } catch {
      if [ExitStatus.completed, ExitStatus.failed].contains(node.exitStatus) { throw error }
      throw Failure(description: error.inWords, nodeStatus: node.exitStatus)
    }
  }

  private func findNode(in topology: Topology) throws -> NodeID {
    guard let node = NodeID(id), topology.quorums.contains(node) else {
      throw UsageFailure(
        description: "there is no node '\(id)' in \(topologyPath); it has "
          + "\(topology.quorums.names(of: .server)) and \(topology.quorums.names(of: .worker))")
    }
    return node
  }

  private func checkAddresses(in topology: Topology) throws {
    let unplaced = topology.quorums.serverIDs.filter { topology.nodes[$0]?.address == nil }
    try require(
      unplaced.isEmpty,
      "\(topologyPath) has no address for \(unplaced.map(\.description).joined(separator: ", ")); "
        + "add the servers with their addresses to servers.nodes, or use the topology.yaml that launch writes")
  }
}
