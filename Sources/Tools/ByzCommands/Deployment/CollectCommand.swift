import ByzHistory
import ArgumentParser
import ByzLaunch
import ByzOperations
import ByzRunStore
import ByzSystem
import ByzText
import ByzTopology
import Foundation

struct CollectCommand: Command {
  static let configuration = CommandConfiguration(
    commandName: "collect", abstract: "Gather the files of nodes into one run directory.",
    discussion: """
      If you have started the nodes with \(executableName) node, each host has only a part of the run. Copy their run \
      directories here, or unpack the archives of other sites, and combine them for report and export:

        \(executableName) collect topology.yaml alpha=from-alpha beta=from-beta --run-directory run

      Name the site that each directory comes from, and pass your own copy of the topology. Only that site's nodes are \
      taken from the directory. Nodes that are missing or did not reach the last step count as lost.

      A run directory is private: it contains your program's output, exceptions and files. Send partners an archive \
      instead. It has your nodes' protocol records, training losses and test metrics, and your servers' models:

        \(executableName) collect runs/joint --pack beta.tar

      With --kubernetes, kubectl copies the files from your nodes' PersistentVolumeClaims, during or after the run. \
      For a node that is not running, it starts a temporary pod. The copy includes your nodes' logs and models, so \
      keep it private. If the cluster has only your site's nodes, export and evaluate treat it as that site's run.

      Exit status: as for launch; with --pack or --kubernetes, 0 if all files were copied.
      """)

  @OptionGroup var options: TopologyOptions

  @Argument(
    help: "The run directories, each as SITE=DIRECTORY. If the topology gives a node no site, its host is its site.",
    completion: .directory)
  var directories: [String] = []

  @Flag(help: "Take any node, with its log, from directories without SITE=. Use this only if they are your own.")
  var trusted = false

  @Option(
    help: ArgumentHelp(
      "Write the archive NAME.tar or NAME.tar.gz. Pass a run directory instead of the topology.", valueName: "file"),
    completion: .file())
  var pack: String?

  @Flag(help: "Copy your nodes' models and files out of Kubernetes.")
  var kubernetes = false

  @Option(name: .shortAndLong, help: "With --kubernetes: the namespace. Default: that of kubectl's context.")
  var namespace: String?

  @OptionGroup var destination: RunDirectoryOption

  @OptionGroup var terminal: TerminalOptions

  func perform() throws -> Int32 {
    if let pack { return try archive(options.topology, to: pack) }
    try require(kubernetes == directories.isEmpty, "pass either the run directories of the hosts, or --kubernetes")
    try require(kubernetes || namespace == nil, "--namespace is only for --kubernetes")
    try require(!kubernetes || !terminal.json, "--json prints a summary, and --kubernetes makes none; omit --json")
    try require(!kubernetes || !trusted, "--trusted is only for run directories")
    let topology = try readTopology()
    let directory = try destination.choice.directory(for: topology)
    if kubernetes { return try copyFromCluster(topology, to: directory) }
    let display = terminal.output.display(for: topology)
    let sources = try directories.map { try source($0, in: topology) }
    let collection = try checkingUsage {
      try RunCollection(topology, from: sources, into: directory, display: display)
    }
    let status = try terminal.output.report(collection.run(), directory)
    if topology.comparesData, directory.dataReports(in: topology).isEmpty {
      note(
        "warning: this summary cannot name a site whose data seem wrong, since archives leave that comparison out; "
          + "see the summary of your own run")
    }
    return status
  }

  /// The user's topology, in which omitted fields have the values with which the nodes ran.
  private func readTopology() throws -> Topology {
    // A partner must not choose any value, such as a bound. It can only vote on which release's defaults apply.
    let own = trusted ? directories.filter(isDirectory).map { RunDirectory(path: $0) } : []
    let kept = RunDirectory.keptFieldsOfNodes(in: own)
    return try options.overrides.readDescribed(options.topology, assuming: kept) { topology in
      RunCollection.haveRun(topology, in: directories.compactMap { try? source($0, in: topology) })
    }
  }

  private func archive(_ run: String, to file: String) throws -> Int32 {
    let collects = !directories.isEmpty || kubernetes || trusted || destination.runDirectory != nil || terminal.json
    let changes = options.overrides.fields.assignments + options.overrides.faults
    try require(!collects && changes.isEmpty && namespace == nil, "--pack takes one run directory and no other option")
    try require([".tar", ".tar.gz"].contains(where: file.hasSuffix), "\(file): must end in .tar or .tar.gz")
    let directory = RunDirectory(path: RunDirectory.absolute(run))
    let files = directory.shareableFiles
    try require(!files.isEmpty, "\(run) has no files of nodes; name a run directory")
    let target = RunDirectory.absolute(file)
    try OutputFile(path: file).check()
    // The end of its name decides the compression.
    let new = "\(parentDirectory(of: target))/.new-\(target.pathNames.last ?? "")"
    defer { unlink(new) }
    let flags = ["--create", "--auto-compress", "--owner=0", "--group=0", "--file=\(new)"]
    let tar = try ChildProcess.run(["tar"] + flags + ["--directory=\(directory.path)"] + files)
    // Status 1 says that a running node has changed a file.
    guard [.exited(0), .exited(1)].contains(tar.exitReason) else {
      throw Failure(description: "cannot write \(file): \(tar.errors)")
    }
    guard rename(new, target) == 0 else { throw WriteFailure(path: file, Errno.last) }
    return try finish(
      printing: "\(file): \(files.count) files, without logs, validations, workers' state or the program's files\n")
  }

  /// Reads `SITE=DIRECTORY` or `DIRECTORY`.
  private func source(_ argument: String, in topology: Topology) throws -> RunCollection.Source {
    let sites = topology.sites.map(\.name)
    let parts = argument.split(separator: "=", maxSplits: 1).map(String.init)
    if parts.count == 2, case let site = topology.site(typed: parts[0]), (try? topology.nodes(ofSite: site)) != nil {
      return RunCollection.Source(path: parts[1], site: site)
    }
    let known = "the topology's sites are: \(sites.isEmpty ? "none" : sites.map { $0.shown() }.joined(separator: ", "))"
    // The name of a directory may contain an equals sign, too.
    try require(parts.count < 2 || isDirectory(argument), "\(argument): there is no such site; \(known)")
    try require(
      trusted || sites.count < 2,
      "\(argument): name the site that it comes from, as SITE=DIRECTORY, or pass --trusted if it is your own; \(known)")
    return RunCollection.Source(path: argument)
  }

  private func copyFromCluster(_ topology: Topology, to directory: RunDirectory) throws -> Int32 {
    let cluster = try ClusterFiles(of: topology, namespace: namespace)
    var failures: [String] = []
    for node in cluster.nodes {
      try directory.makeDirectory(of: node)
      do { try cluster.copy(node, to: directory) } catch { failures.append("\(node) was not copied: \(error)") }
      if cluster.isInterrupted { return ExitStatus.interrupted }
    }
    try directory.write(topology)
    for failure in failures { note(failure) }
    let shown = RunDirectory.shown(directory.path)
    let all = topology.quorums.nodeIDs
    let sites = Set(cluster.nodes.map { topology.nodes[$0]?.resolvedSite })
    if sites.count == 1, case let site?? = sites.first, try topology.nodes(ofSite: site) != all {
      try directory.mark(asOfSite: site)
    }
    let count = cluster.nodes.count - failures.count
    let status = try finish(
      printing:
        "\(shown): the files of \(count) nodes; for their newest model: \(executableName) export \(shown.shellQuoted) "
        + "model.safetensors\n")
    return failures.isEmpty ? status : ExitStatus.failed
  }
}
