import ByzSites
import ByzPrograms
import ArgumentParser
import ByzAdversary
import ByzCrypto
import ByzLaunch
import ByzModels
import ByzNode
import ByzNumerics
import ByzProtocol
import ByzPythonBridge
import ByzRunStore
import ByzSystem
import ByzText
import ByzTopology
import Foundation
import Logging

struct NodeCommand: Command {
  static let configuration = CommandConfiguration(
    commandName: "node", abstract: "Run a single node, for example under systemd.",
    discussion: """
      Use this instead of launch if you start the nodes yourself:

        \(executableName) node server-0 topology.yaml --run-directory run --resume

      The topology must have an address for every server; \(executableName) init writes these. Nodes can start in any \
      order. With --resume, any number of them can be restarted at any time.

      If its key comes from \(executableName) accept, the node runs only the terms (topology, keys and \
      program) that you have accepted, and runs the program in a sandbox. It needs the file terms.txt \
      beside its key.

      Exit status, if a restart may help:
        75   the host lacks something, such as disk space, data or a port
        130  the node was interrupted
        1    it failed for another reason, which may or may not recur
      Exit status, if a restart will not help:
        0    the node completed the run
        3    the run stopped early, because workers left
        4    the model diverged, or the privacy budget is spent
        8    it gave up waiting for the certificate of its final model
        64   wrong usage, an invalid topology, or missing or changed terms
        70   the injected fault 'crash' ended the node
      """)

  @Argument(help: "The node, such as server-0 or worker-3.", transform: { $0.lowercased() })
  var id: String

  @OptionGroup var options: TopologyOptions

  @OptionGroup var arguments: ProgramArguments

  @OptionGroup var code: CodeOption

  @Option(help: "The run directory. Default: runs/NAME-TIME.", completion: .directory)
  var runDirectory: String?

  @Option(help: "The directory of the node's secret key. Default: keys beside the topology.", completion: .directory)
  var keys: String?

  @Option(
    help: "Where the node records what it has signed. Never change this directory. Default: the directory of --keys.",
    completion: .directory)
  var signingRecords: String?

  @Flag(
    help:
      "Continue the run in the run directory, or begin it. Use this under a supervisor such as systemd.")
  var resume = false

  /// Whether all nodes were stopped and are resumed together.
  @Flag(help: .hidden)
  var withOthers = false

  @Option(help: "Serve /metrics for Prometheus, /health and /live at PORT, IPV4:PORT or [::]:PORT.")
  var metrics: WebAddress?

  @Flag(help: "Log only to the run directory, not to standard error.")
  var quiet = false

  @Flag(help: "Print the summary of the node as JSON.")
  var json = false

  @OptionGroup var launcher: LauncherOption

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

  func perform() throws -> Int32 {
    launcher.endWithParent()
    // A Python program may choose its device by this variable.
    setenv("BYZSGD_NODE", id, 1)
    PrivateRun.declareTerminal(of: quiet ? nil : "node")
    // A second process of a running node must not write to its events. A launcher starts none.
    var ownDirectory = launcher.launchedBy == nil ? nil : runDirectory.map { RunDirectory(path: $0) }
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
    let overrides = options.overrides
    try overrides.fields.checkForRealRun()
    var admission = try Admission(
      options.topology, code.sandbox, keys: keys,
      run: runDirectory.map { RunDirectory(path: RunDirectory.absolute($0)) })
    admission.hasLauncher = launcher.launchedBy != nil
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
    if let problem = topology.signatureProblem { throw UsageFailure(description: "\(options.topology): \(problem)") }
    let keyDirectory = admission.presumedKeys
    try require(signingRecords?.isEmpty != true, "--signing-records is empty; name a directory")
    let recordDirectory = signingRecords.map { KeyDirectory(path: $0) } ?? keyDirectory
    let signingRecord =
      try topology.areVectorsSigned
      ? RestartRecord(in: recordDirectory.signingRecords(of: "\(node)"), run: topology.digestText) : nil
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
      try code.read(
        options.topology, overriding: options.overrides.fields.assignments + arguments.assignments,
        faults: options.overrides.faults, assuming: defaults, preferring: isOfRun)
    }
    guard resume, launcher.launchedBy == nil, let node = NodeID(id),
      let directory = runDirectory.map({ RunDirectory(path: $0) }), access(directory.metrics(of: node), F_OK) == 0
    else { return try read(assuming: []) }
    if let own = try checkingUsage({ try directory.ownTopology(of: node) }) {
      // The terms of a site decide alone. A new proposal may have dropped an optional field.
      if keys.isOfSite { return try read(assuming: []) { $0.termLines == own.termLines } }
      let continued = try read(assuming: own.keptFields + ["format=\(own.format)"])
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
    if launcher.launchedBy == nil {
      let kept = try directory.keepResult(of: node, before: topology, isResumed: resume)
      if let kept, !quiet { note("the result so far is kept in \(RunDirectory.shown(kept))") }
      try directory.write(topology, of: node, isResumed: resume)
    }
    directory.recordStart(of: node)
    try record(plan.terms, of: node, in: directory, plan.keys)
    let logger = try openLog(of: node, in: directory, of: topology)
    // This is no error, since the node may have lost its files. A launcher has chosen or checked the id.
    if let advice = plan.reusedIDAdvice, launcher.launchedBy == nil { logger.warning("\(advice)") }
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
      return exitStatus(after: error)
    }
  }

  /// The name of the Secret with the keys; nil unless the node runs in a pod.
  private var secretName: String? { ProcessInfo.processInfo.environment[Pod.secretVariable] }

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
    return try keys.key(of: node, in: topology, at: options.topology)
  }

  private func admit(
    _ node: NodeID, to topology: Topology, by consent: CodeConsent, _ admission: Admission
  ) throws -> AdmittedTopology {
    let advice =
      secretName.map { "Then create the Secret \($0) again with --from-file=keys, and replace the Jobs" }
      ?? "If this node has a copy of its key, copy terms.txt beside it"
    let begun = runDirectory.flatMap { resume && !RunDirectory(path: $0).names(of: node).isEmpty ? $0 : nil }
    let continued = begun ?? parentDirectory(of: RunDirectory.absolute(options.topology))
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
    if launcher.launchedBy == nil, let problem = placement.problem(running: [node], in: directory.path) {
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
    guard launcher.launchedBy == nil, secretName == nil else { return }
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
      if launcher.launchedBy == nil, let warning = placement.warning(for: node, in: store) {
        logger.warning("\(warning)")
      }
    }
    logger.info("\(topology.toleranceLine)")
    for warning in topology.warnings { logger.warning("\(warning)") }
    return logger
  }

  func exitStatus(after error: any Error) -> Int32 { ExitStatus.ofNode(after: error) }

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
        description: "there is no node '\(id)' in \(options.topology); it has "
          + "\(topology.quorums.names(of: .server)) and \(topology.quorums.names(of: .worker))")
    }
    return node
  }

  private func checkAddresses(in topology: Topology) throws {
    let unplaced = topology.quorums.serverIDs.filter { topology.nodes[$0]?.address == nil }
    try require(
      unplaced.isEmpty,
      "\(options.topology) has no address for \(unplaced.map(\.description).joined(separator: ", ")); "
        + "add the servers with their addresses to servers.nodes, or use the topology.yaml that launch writes")
  }
}
