import ByzOperations
import ByzSystem
import ByzSites
import ByzPrograms
import ArgumentParser
import ByzCrypto
import ByzLaunch
import ByzModels
import ByzProtocol
import ByzRunStore
import ByzText
import ByzTopology

struct ManifestsCommand: Command {
  static let configuration = CommandConfiguration(
    commandName: "manifests", abstract: "Print the Kubernetes objects that run your nodes.",
    discussion: """
      Prints YAML for kubectl apply -f -: a Job for each node, a Service for each server, a ConfigMap with the \
      topology and its Python files, and a NetworkPolicy. The output contains no secret key; it refers to a Secret \
      that you create.

      The nodes keep their state on PersistentVolumeClaims. --claims prints these separately, so that you can delete \
      the other objects without losing the run. This command contacts no cluster, and does not execute your Python \
      files.

      If your keys come from \(executableName) accept, this command and each pod accept only the terms (topology, \
      keys and program) that you have reviewed there. Pods cannot create a sandbox, so a site's program \
      needs --no-sandbox.
      """)

  @OptionGroup var options: TopologyOptions

  @Option(help: "The container image, built with scripts/packaging/Dockerfile.")
  var image: String

  @Flag(help: "Print the nodes' volume claims instead, which hold their checkpoints, signing records and ledgers.")
  var claims = false

  @Option(help: "Only the nodes at this site or host. Default: all nodes.")
  var site: String?

  @Option(help: "The directory of your secret keys. Default: keys beside the topology.", completion: .directory)
  var keys: String?

  @Option(
    name: .customLong("data-claim"),
    help: ArgumentHelp(
      "A volume claim with the data, mounted read-only. Use worker-1=NAME for one node. Repeatable.", valueName: "name"
    ))
  var dataClaims: [String] = []

  @Option(help: ArgumentHelp("The directory of the data in the image, for nodes without a claim.", valueName: "path"))
  var data: String?

  @Option(help: "The storage class of the nodes' claims. Default: that of the cluster.")
  var storageClass: String?

  @Option(
    help: "The CPU request, CPU limit and thread count of each pod. Default: a request of 0.1 and a limit of 1.")
  var cpus: Int?

  @Option(
    help: "The memory request and limit of each pod, such as 4Gi. Default: a request based on the model's size.")
  var memory: String?

  @Option(help: "The number of NVIDIA GPUs for each worker.")
  var gpus = 0

  @OptionGroup var code: CodeOption

  func perform() throws -> Int32 {
    let path = options.topology
    let overrides = options.overrides
    try overrides.fields.checkForRealRun()
    let described = try overrides.readDescribed(path)
    let site = site.map(described.site(typed:))
    var settings = try settings()
    if let problem = described.signatureProblem ?? described.programProblem {
      throw UsageFailure(description: "\(path): \(problem)")
    }
    let consent = try code.choice().consent(
      beside: path, assignments: overrides.fields.assignments, faults: overrides.faults)
    try consent.checkNeed(in: [described], from: path)
    let nodes = try checkingUsage(of: path) { try described.nodes(ofSite: site) }
    let admission = try Admission(path, code.sandbox, site: site, keys: keys)
    settings.terms = try admission.termsForPods(of: described, for: nodes, by: consent)
    // The digest, which partners compare, does not cover faults.
    let attacking = nodes.filter { site != nil && overrides.faults.isEmpty && described.faults[$0] != nil }
    try require(
      attacking.isEmpty,
      "\(path): faults: your nodes would attack or fail: \(attacking.map(\.description).joined(separator: ", ")); "
        + "remove these faults, or confirm a test with --fault")
    try checkingUsage { try Ledger.admit(described.training.privacy) }
    try require(
      !Ledger.isCurrentLimited || nodes.allSatisfy { $0.role == .server },
      "this site's ledger has a limit, but a pod has its own ledger, so its worker could exceed that limit: start the "
        + "worker on this host, or for other data, name a ledger without a limit in \(Ledger.variable)")
    let topology = try checkingUsage { try consent.permit(described, for: nodes, from: path) }
    settings.programs = try checkingUsage(of: path) {
      if let sealed = settings.terms?.program { return [try ProgramFiles(directory: sealed.copy, in: topology)] }
      let programs = try ProgramFiles.read(topology.code(of: nodes), in: topology, at: path)
      for program in programs { try program.checkSending(in: topology) }
      return programs
    }
    let manifests = try checkingUsage(of: path) { try Manifests(topology, site: site, settings) }
    if claims { return try finish(printing: manifests.claimsYAML()) }
    for line in topology.argumentLines(of: nodes) + topology.warnings.map({ "warning: \($0)" }) { note(line) }
    if site != nil { for warning in topology.toleranceWarnings { note("warning: \(warning)") } }
    for line in manifests.notes(keysIn: admission.presumedKeys.path) { note("note: \(line)") }
    return try finish(printing: manifests.yaml())
  }

  private func settings() throws -> PodSettings {
    func checked(_ text: String, _ option: String, _ pattern: Regex<Substring>, like example: String) throws -> String {
      try require(text.wholeMatch(of: pattern) != nil, "\(option) '\(text.shown())': must be like \(example)")
      return text
    }
    let name = /[a-z0-9][a-z0-9.-]*/
    var settings = PodSettings(image: try checked(image, "--image", /[A-Za-z0-9][A-Za-z0-9._\/:@-]*/, like: "byzsgd:1"))
    settings.storageClass = try storageClass.map { try checked($0, "--storage-class", name, like: "standard") }
    settings.memory = try memory.map { try checked($0, "--memory", /[1-9][0-9]*[MGT]i?/, like: "4Gi or 500Mi") }
    settings.dataPath = try data.map { try checked($0, "--data", /\/.*/, like: "/opt/data, an absolute path") }
    try require(cpus ?? 1 > 0 && gpus >= 0, "--cpus must be at least 1, and --gpus at least 0")
    settings.processors = cpus
    settings.gpus = gpus
    for text in dataClaims {
      let parts = text.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false).map(String.init)
      let node = try parts.dropLast().first.map {
        try unwrap(NodeID($0.lowercased()), "--data-claim '\(text.shown())': must be NAME, or like worker-1=NAME")
      }
      try require(settings.dataClaims[node] == nil, "--data-claim '\(text.shown())': a node can have only one claim")
      settings.dataClaims[node] = try checked(parts[parts.count - 1], "--data-claim", name, like: "my-data")
    }
    return settings
  }
}
