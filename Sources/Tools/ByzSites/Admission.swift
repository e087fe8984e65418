// ByzSites has what organisations that do not trust each other agree on, and what each site permits. A `Proposal` is
// the file that they exchange, `Terms` are what their nodes compare, and `Membership` is a site's record of what it has
// accepted. `Admission` applies these to a command: it checks the keys and the terms, and confines the program.
//
// A proposal, a run directory and a file of public keys may come from an attacker. So none of them decides which keys
// are used, or what a program can reach. Only the command line and the account's own records (`AccountRecord`) do.

import ByzPrograms
import ByzCrypto
import ByzModels
import ByzProtocol
import ByzPythonBridge
import ByzRunStore
import ByzSystem
import ByzText
import ByzTopology
import Foundation

/// Decides for every command whether and how a program runs, before any of its code does.
///
/// A program is *proposed* if `byzsgd accept` has unpacked it, or if the command has `--sandbox` or finds a site's
/// keys. So is one that came in loose files, with a topology that names other hosts or sites and of which this account
/// has no `Authorship`. It then runs from a sealed copy, in a sandbox. Any other program is the user's own, and runs as
/// it is.
///
/// | command | calls | which checks |
/// | --- | --- | --- |
/// | `accept --launch`, `node`; at a site `export`, `evaluate` | `admit` | keys, terms, paths, sandbox |
/// | `manifests` | `termsForPods` | keys, terms |
/// | all that also work before sites have agreed, such as `try` | `confine` | paths, sandbox |
package struct Admission {
  /// The topology, or the program if there is none.
  private let path: String
  private let choice: SandboxChoice
  private let site: String?
  private let namedKeys: String?
  private let run: RunDirectory?
  /// Absolute paths that the user has named for the program, as with `--data`. They need no grant.
  package var namedPaths: [String] = []
  /// Those of a host that has not recorded them yet. Default: those that are recorded with its keys.
  package var choices: HostChoices?
  /// Whether another command has started this one. It has judged the topology, and passes any sandbox on.
  package var hasLauncher = false
  /// Whether the program writes files for others. It then reads no path that this command has not granted.
  package var isForExport = false

  /// - Parameters:
  ///   - site: the value of `--site`; by default, the site of `run`.
  ///   - keys: the value of `--keys`.
  package init(
    _ path: String, choice: SandboxChoice, site: String? = nil, keys: String? = nil, run: RunDirectory? = nil
  ) throws {
    try require(keys?.isEmpty != true, "--keys is empty; name a directory")
    self.path = path
    self.choice = choice
    self.site = site ?? run?.site
    // A link to them in a run directory is removed before nodes start.
    namedKeys = keys.map { realPath(RunDirectory.absolute($0)) }
    self.run = run
  }

  // MARK: - Keys and terms

  /// - Throws: if the topology is in a run directory whose keys are unknown.
  package func keys() throws -> KeyDirectory {
    if let namedKeys { return KeyDirectory(path: namedKeys) }
    return try checkingUsage { try .find(for: path, resuming: TopologyFile(path: path).isInRun ? nil : run) }
  }

  /// For a run that may need no keys.
  package var presumedKeys: KeyDirectory { (try? keys()) ?? .beside(topology: path) }

  /// Checks the keys and the terms, and confines the program of `nodes`.
  ///
  /// - Parameters:
  ///   - continued: the directory of a run that may go on with the terms that it had.
  ///   - advice: what else to do after accepting a proposal, as a sentence without its full stop.
  ///   - data: the directories that the program reads; by default, those of `nodes`.
  @discardableResult package func admit(
    _ topology: Topology, for nodes: [NodeID], by consent: CodeConsent, continuing continued: String?, advice: String?,
    reading data: [String]? = nil
  ) throws -> AdmittedTopology {
    let terms = try terms(of: topology, for: nodes, by: consent, continuing: continued, advice: advice)
    let permitted = try checkingUsage { try consent.permit(topology, for: nodes, from: path) }
    let isConfined = try confine(permitted, for: nodes, reading: data, as: terms?.program)
    return AdmittedTopology(path: path, topology: topology, consent: consent, terms: terms, isConfined: isConfined)
  }

  /// As `admit`, for nodes that will run in pods.
  package func termsForPods(of topology: Topology, for nodes: [NodeID], by consent: CodeConsent) throws -> Terms? {
    let keys = presumedKeys
    try require(site != nil || !keys.isOfSite, "\(keys.path) has the keys of one site; name it with --site")
    let advice = "Then create the Secret again, since it has the terms"
    let terms = try site == nil ? nil : terms(of: topology, for: nodes, by: consent, advice: advice)
    for node in terms == nil ? [] : nodes {
      _ = try checkingUsage { try keys.secretKey(of: node, matching: topology.nodes[node]?.publicKey, in: path) }
    }
    try require(
      topology.code().isEmpty || !(choice.sandbox ?? (site != nil || isReceived(topology, at: path))),
      "pods cannot make a sandbox, so the program can read its node's key and use the network; only for a program "
        + "that you trust, accept that with --no-sandbox")
    try require(choice.grants == Grants(), "pods have no sandbox; leave out the options that begin with --allow")
    return terms
  }

  /// The checked terms; nil if the keys are those of one person. The parameters are those of `admit`.
  private func terms(
    of topology: Topology, for nodes: [NodeID], by consent: CodeConsent, continuing continued: String? = nil,
    advice: String? = nil
  ) throws -> Terms? {
    // With `security: none`, nodes need no keys, but those of a site still demand their terms.
    let keys = try topology.security == .curve ? keys() : presumedKeys
    guard keys.isOfSite else {
      try require(
        topology.security != .curve || nodes.contains { keys.holdsSecretKey(of: "\($0)") },
        "\(keys.path) has no key of your site, so its terms cannot be checked; name their directory with --keys")
      return nil
    }
    return try checkingUsage {
      let terms = try Terms(of: consent.permit(topology, from: path), at: path)
      try terms.admit(by: keys, continuing: continued, advice: advice)
      return terms
    }
  }

  // MARK: - The sandbox

  /// The grants of the command line, and those beside the site's own keys.
  ///
  /// - Throws: if the program must not read one of their paths.
  package func allGrants() throws -> Grants {
    let keys = try keys()
    let grants = try grants(beside: keys)
    try checkingUsage { try SiteDirectories(keys: [keys.path]).check(grants.paths.sorted()) }
    return grants
  }

  /// Stores and prints `allGrants`.
  package func storeGrants() throws {
    let keys = try keys()
    let grants = try allGrants()
    if grants == Grants() { return }
    try grants.store(in: keys)
    note("the program may also use \(grants.text); to revoke that, delete \(RunDirectory.shown(Grants.file(in: keys)))")
  }

  private func grants(beside keys: KeyDirectory?) throws -> Grants {
    var grants = choice.grants
    if let keys { try checkingUsage { try grants.add(Grants(storedIn: keys, isNamed: keys.path == namedKeys)) } }
    if isForExport { grants.paths = choice.grants.paths }
    return grants
  }

  /// Whether a partner may have written `topology`, or the file that proposes the program in `directory`.
  private func isReceived(_ topology: Topology, withProgramIn directory: String) -> Bool {
    // Options can remove the hosts from a topology, and a command can name a program without its topology.
    let files = [path, "\(parentDirectory(of: directory))/topology.yaml"].filter { $0.fileExtension != "py" }
    return isReceived(topology, at: path)
      || files.contains { file in
        guard let text = try? TopologyFile(path: file).text(isNamedInFile: true),
          let written = try? TopologyDraft(yaml: text, file: file).topology
        else { return false }
        return written.code().contains { $0.source.directory == directory } && isReceived(written, at: file)
      }
  }

  /// Whether a partner may have written `topology`, whose file is `path`.
  private func isReceived(_ topology: Topology, at path: String) -> Bool {
    guard topology.namesOtherHosts, !hasLauncher, !Authorship.hasWritten(path) else { return false }
    // For a run directory, the keys were made beside the program or above it.
    let programs = TopologyFile(path: path).isInRun ? topology.code().map(\.source.directory) : []
    let directories = [TopologyFile(path: path).directory] + programs + programs.map(parentDirectory)
    return !directories.contains { Authorship.hasMadeKeys(of: topology, in: $0) }
  }

  /// As `confine(_:for:)`, for all nodes and the Python files of `consent`.
  package func confine(_ topology: Topology, by consent: CodeConsent) throws -> AdmittedTopology {
    let permitted = try checkingUsage { try consent.permit(topology, from: path) }
    let isConfined = try confine(permitted, for: topology.quorums.nodeIDs)
    return AdmittedTopology(path: path, topology: topology, consent: consent, terms: nil, isConfined: isConfined)
  }

  /// Makes this process run a proposed program only from a sealed copy, and in a sandbox.
  ///
  /// - Parameters:
  ///   - topology: with the Python files that may run.
  ///   - nodes: those whose code runs here.
  ///   - data: the directories that it reads; by default, those of `nodes`.
  ///   - sealed: the copy, if the program has been sealed already.
  /// - Returns: false if there is no program, or it is the user's own.
  @discardableResult package func confine(
    _ topology: Topology, for nodes: [NodeID], reading data: [String]? = nil, as sealed: SealedProgram? = nil
  ) throws -> Bool {
    try checkSwiftModel(of: topology, for: nodes)
    let code = topology.code(of: nodes)
    guard let directory = code.first?.source.directory else { return false }
    // The proposer decides how deep the program lies.
    let ancestors = sequence(first: directory, next: parentDirectory).prefix(directory.pathNames.count)
    let allKeys = [presumedKeys] + ancestors.map { KeyDirectory(path: "\($0)/keys") }
    let siteKeys = allKeys.first(where: \.isOfSite)
    let isOfSite =
      site != nil || siteKeys != nil || run?.hasProposedProgram(in: topology) == true
      || ancestors.contains { ProgramFiles.isProposed($0) } || ProgramFiles.isProposed(realPath(directory))
    let isProposed = isOfSite || isReceived(topology, withProgramIn: directory)
    let wantsSandbox = choice.sandbox ?? isProposed
    if wantsSandbox, choice.sandbox == nil, !isOfSite {
      note(
        "note: the program's topology names other hosts or sites, so it counts as a partner's, and runs in a sandbox; "
          + "see Documentation/security.md#the-sandbox")
    }
    guard wantsSandbox || siteKeys != nil || sealed != nil else {
      try require(choice.grants == Grants(), "the options that begin with --allow need --sandbox")
      Authorship.isRunOwn.store(!isProposed && !hasLauncher, ordering: .relaxed)
      return false
    }
    let program = try sealed ?? checkingUsage { try SealedProgram(of: code, in: topology, at: path) }
    for warning in program.warnings where SandboxChoice.inherited == nil { note("warning: \(warning)") }
    let grants = try grants(beside: siteKeys)
    let choices = try choices ?? siteKeys.map { try HostChoices(recordedWith: $0) } ?? HostChoices()
    choices.selectLedger()
    // With a program that was sealed for a site, the initial model has the hash that the site has accepted.
    let accepted = choices.dataPaths + (sealed == nil ? [] : [topology.initialModel].compactMap(\.self))
    let own = SiteDirectories(keys: allKeys.map(\.path), run: run?.path, program: directory, chosen: accepted)
    var data = data ?? topology.programData(of: nodes)
    if isForExport, wantsSandbox {
      data.removeAll { path in !grants.paths.contains { realPath(path).isWithin(realPath($0)) } }
      let granted = grants.paths.isEmpty ? "" : ", except for \(shortList(grants.paths.sorted()))"
      note("note: the program can write all that it reads into the export, so it gets no data and no paths\(granted)")
    }
    let inputs = try own.inputs(data: data, of: topology, granted: grants.paths.sorted() + namedPaths)
    if namedPaths.contains(where: data.contains), !grants.paths.isEmpty {
      note("warning: --data has no effect on a program that finds its data in \(shortList(grants.paths.sorted()))")
    }
    var sandbox: Sandbox?
    if wantsSandbox {
      var mounts = try isForExport ? [:] : Self.ledgerMounts(for: nodes, in: topology)
      for input in inputs + inputs.map(realPath) where !input.isWithin(directory) { mounts[input] = .readable }
      mounts[directory] = .replaced(by: program.copy)
      sandbox = try checkingUsage {
        try Sandbox(
          mounting: mounts, hiding: own.secrets, variables: grants.variables.sorted(), hasNetwork: grants.network)
      }
    }
    Confinement.current = Confinement(directory: directory, copy: program.copy, data: data, sandbox: sandbox)
    var passed = choice
    passed.sandbox = wantsSandbox
    passed.grants = grants
    try passed.passOn()
    return true
  }

  /// A Swift model is part of this executable, so it cannot be confined. But a partner may have chosen its data.
  ///
  /// - Throws: if the user expects a sandbox.
  package func checkSwiftModel(of topology: Topology, for nodes: [NodeID]) throws {
    guard let model = topology.model as? SwiftModel, !hasLauncher else { return }
    if choice.sandbox == true || choice.grants != Grants() {
      try require(
        !topology.code().isEmpty, "\(model.caveat); leave out --sandbox and the options that begin with --allow")
      note("warning: \(model.caveat)")
    }
    guard site != nil || TopologyFile(path: path).isInRun || isReceived(topology, at: path) else { return }
    let paths = nodes.filter(topology.hasData).map { realPath(topology.nodes[$0]?.dataPath ?? model.dataPath) }
    for path in Set(paths).sorted() { note("note: the model's data are in \(path.sanitized(atMost: .max))") }
  }

  /// A private worker can add charges to its ledger, but cannot change the limit.
  private static func ledgerMounts(for nodes: [NodeID], in topology: Topology) throws -> [String: Sandbox.Mount] {
    guard topology.training.privacy != nil, nodes.contains(where: { $0.role == .worker }) else { return [:] }
    let ledger = try Ledger.current()
    return try ledger.makeAccounts().reduce(into: [ledger.path: .readable]) { $0[$1] = .writable }
  }
}

/// A topology whose code may run. Only an `Admission` can make one, so `prepare` cannot come before its checks.
package struct AdmittedTopology {
  package let path: String
  package let topology: Topology
  package let consent: CodeConsent
  /// The terms that were checked; nil if the keys are those of one person.
  package let terms: Terms?
  /// Whether the program is a proposed one, and so runs from a sealed copy.
  package let isConfined: Bool
}
