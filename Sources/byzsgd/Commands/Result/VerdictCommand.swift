import ArgumentParser
import ByzCommandLine
import ByzLaunch
import ByzProtocol
import ByzRecord
import ByzReport
import ByzSystem
import ByzText
import ByzTopology
import ByzWorkload
import Foundation

struct VerdictCommand: Command {
  static let configuration = CommandConfiguration(
    commandName: "verdict", abstract: "Judge the final model for your site, and save it.",
    discussion: """
      Use this after your site's nodes have ended, no matter how you started them. Pass your own copy of the topology, \
      and the run directory of your nodes:

        byzsgd verdict topology.yaml model.safetensors --site beta \\
            --run-directory run --require 'recall[ill]>=0.8'

      It reports whether the model meets your requirements on your workers' validation data, and writes the model \
      either way. It needs no files from partners, and sends nothing. The program runs only for evaluations that the \
      workers have not already done. It then runs in its sandbox, and only under the terms (topology, keys and \
      program) that you compared with the other sites. Afterwards, export, evaluate and report treat the directory as \
      your site's run.

      With --kubernetes, kubectl first copies your nodes' files into the run directory.

      Exit status: 0 if you gave requirements and all hold, allowing for sampling error; 5 if one clearly fails, or if \
      you gave none and the model is plainly useless; 6 if the model is not judged; 1 if an evaluation failed; 64 for \
      wrong usage or changed terms, or if there is no final model.
      """)

  @Argument(help: "Your copy of the topology.", completion: .file(extensions: ["yaml", "yml"]))
  var topology: String

  @Argument(help: "The file for the model, NAME.safetensors. Default: none is written.", completion: .file())
  var file: String?

  @Option(help: "Your site or host in the topology. Default: the one recorded in the run directory.")
  var site: String?

  @Option(help: "The run directory of your nodes. Default: runs/NAME, as for launch --site.", completion: .directory)
  var runDirectory: String?

  @Flag(help: "First copy your nodes' files out of Kubernetes.")
  var kubernetes = false

  @Option(name: .shortAndLong, help: "With --kubernetes: the namespace. Default: that of kubectl's context.")
  var namespace: String?

  @Flag(help: "Train a baseline on this site's data alone, and compare.")
  var compareAlone = false

  @Option(help: "Evaluate again, on the worker's data in this directory.", completion: .directory)
  var data: String?

  @Option(
    help: "The directory of your keys and terms. Default: that of the run, or keys beside the topology.",
    completion: .directory)
  var keys: String?

  @Flag(help: "Print the verdict as JSON.")
  var json = false

  @OptionGroup var needs: RequirementOption

  @OptionGroup var fields: FieldOverrides

  @OptionGroup var arguments: ProgramArguments

  @OptionGroup var code: CodeOption

  private var assignments: [String] { fields.assignments + arguments.assignments }

  func perform() throws -> Int32 {
    try require(kubernetes || namespace == nil, "--namespace is only for --kubernetes")
    if let file { try require(file.fileExtension == "safetensors", "\(file): the name must end in .safetensors") }
    try require(data.map(isDirectory) != false, "--data: there is no directory \(data ?? "")")
    var topology = try readTopology()
    let directory = RunDirectory(path: RunDirectory.absolute(runDirectory ?? "runs/\(topology.runName)"))
    let site = try unwrap(site ?? directory.site, "name your site with --site")
    let nodes = try checkingUsage { try topology.nodes(ofSite: site) }
    try require(
      data == nil || nodes.count { $0.role == .worker } == 1,
      "--data is for a site with one worker; write the path of each worker into its field data in the topology")
    if !topology.isDescribed {
      topology = try code.prepare(
        self.topology, overriding: assignments, admitting: { try admit($0, site: site, in: directory, $1) })
    }
    if kubernetes, try !copyFromCluster(nodes, of: topology, to: directory) { return ExitStatus.interrupted }
    let own = try directory.finalModel(ofEnded: nodes, in: topology)
    try directory.adopt(asOfSite: site, in: topology)
    let model = ModelChoice.Model(own, ofSite: site, in: topology)
    let hash = topology.hash(ofModel: model.parameters)
    let export = ModelExport(model: model, directory: directory, topology: topology)
    let lines = try file.map { try export.write(toFile: $0) } ?? "\(model.origin)\nmodel hash: \(hash)\n"

    let isMeasured = try measure(nodes, ofSite: site, of: topology, in: directory)
    let verdict = SiteVerdict(site: site, nodes: nodes, of: topology, in: directory, requirements: needs.requirements)
    // The measurement that has failed might have shown that the model is poor.
    guard isMeasured || data == nil && verdict.outcome == .poor else {
      throw Failure(description: "there is no verdict, since a measurement has failed")
    }
    if json { note(lines) }
    try StandardOutput.write(
      json ? JSON.text(of: verdict.json(modelHash: hash)) : Data("\(verdict.text)\n\n\(lines)".utf8))
    return verdict.outcome.exitStatus
  }

  private func readTopology() throws -> Topology {
    try require(
      access("\(topology)/nodes", F_OK) != 0,
      "\(topology) is a run directory; use: byzsgd verdict TOPOLOGY --run-directory \(topology.shellQuoted)"
    )
    return try checkingUsage { try TopologyFile(path: topology).read(overriding: assignments) }
  }

  /// Returns the topology with the path of `--data`.
  @discardableResult private func admit(
    _ read: Topology, site: String, in directory: RunDirectory, _ consent: CodeConsent
  ) throws -> Topology {
    let workers = try read.nodes(ofSite: site).filter { $0.role == .worker }
    let here = read.with { if let data { $0.nodes[workers[0]]?.dataPath = RunDirectory.absolute(data) } }
    if read.code().isEmpty { return here }
    var admission = try Admission(topology, code.sandbox, site: site, keys: keys, run: directory)
    admission.namedPaths = data.map { [RunDirectory.absolute($0)] } ?? []
    try admission.admit(
      here, for: workers.isEmpty ? read.nodes(ofSite: site) : workers, by: consent, continuing: directory.path,
      advice: "For the verdict of a run that has ended, restore the files that it had")
    return here
  }

  /// Returns false after an interruption.
  private func copyFromCluster(_ nodes: [NodeID], of topology: Topology, to directory: RunDirectory) throws -> Bool {
    try require(
      RunDirectory.isUnused(directory.path) || (try? directory.readTopology().digest) == topology.digest,
      "\(RunDirectory.shown(directory.path)) has other files than this run's; name a new one with --run-directory")
    let cluster = try ClusterFiles(of: topology, namespace: namespace, including: [.finalModel, .ownBest])
    try directory.makeDirectory(of: nodes[0])
    try directory.write(topology)
    for node in cluster.nodes where nodes.contains(node) {
      try directory.makeDirectory(of: node)
      do { try cluster.copy(node, to: directory) } catch {
        if cluster.isInterrupted { return false }
        if node.role == .worker { throw Failure(description: "\(node) was not copied: \(error)") }
        note("warning: \(node) was not copied: \(error)")
      }
    }
    return true
  }

  /// Measures what the workers' files lack. Returns whether that has succeeded.
  private func measure(_ nodes: [NodeID], ofSite site: String, of topology: Topology, in directory: RunDirectory) throws
    -> Bool
  {
    let workers = nodes.filter { $0.role == .worker }
    let results = workers.map { directory.finalResults(of: $0, in: topology) }
    let isComplete = results.allSatisfy {
      $0.namedData == nil && $0.global != nil && (!compareAlone || $0.alone != nil)
    }
    if isComplete && data == nil { return true }
    let consent = try code.consent(beside: self.topology, assignments: assignments)
    let here = try admit(topology, site: site, in: directory, consent)
    do {
      let namedData = data.map(RunDirectory.absolute)
      let permitted = try consent.prepare(self.topology, running: { _ in workers }, { here })
      let measurement = SiteMeasurement(
        topology: permitted, directory: directory, nodes: nodes, display: Display(isQuiet: json), namedData: namedData)
      if measurement.complete(comparesAlone: compareAlone) { return true }
    } catch {
      note("warning: \(error.inWords.sanitized(atMost: 4_000))")
    }
    if data == nil { note("note: if your worker's data have another path on this host, name it with --data") }
    return false
  }
}
