import ByzAggregation
import ByzModels
import ByzProtocol
import ByzPythonBridge
import ByzSchema
import ByzText

/// The text of a new topology on several hosts, without faults and keys: for MNIST, or for the user's model.
///
/// ```swift
/// let text = try TopologyTemplate(hosts: ["alpha", "beta"], servers: 5, workers: 7).yaml(file: "topology.yaml")
/// ```
package struct TopologyTemplate: Sendable {
  /// Each as `[SITE/][USER@]HOST`. Node k of each role runs on host k modulo their number.
  package var hosts: [String]
  /// Hosts, as `SITE/HOST`, that run the servers of their sites and have no data.
  package var serverHosts: [String] = []
  /// Whether all nodes are pods of one namespace, and the servers' addresses are Services. There are no hosts then.
  package var usesServices = false
  package var servers: Int
  package var workers: Int
  /// The hosts that run a given number of the workers. The other hosts share the rest.
  package var workersOfHosts: [String: Int] = [:]
  /// The bound f_ps.
  package var byzantineServers: Int
  /// The bound f_w.
  package var byzantineWorkers: Int
  /// The port of server-0; the following servers have the following ports.
  package var port = 7000
  /// Whether all servers have `port` instead.
  package var hasOnePort = false
  /// The path of the user's program or of an app's `pyproject.toml`, relative to the file; nil for MNIST.
  package var program: String?
  /// Whether `program` is the directory of a Flower app, and the scripts of that app.
  package var isFlowerApp = false
  package var scripts: FlowerScripts?
  /// The name of a Swift model, in place of `program`.
  package var swiftModel: String?
  /// The data directory, relative to the file.
  package var dataPath = "Datasets/mnist"
  package var name = "mnist"

  /// - Parameters:
  ///   - hosts: the hosts as ssh knows them, `HOST` or `USER@HOST`.
  ///   - servers: n_ps; nil for the number that suits the hosts.
  ///   - workers: n_w.
  ///   - byzantineServers: nil for the most that the default protocol permits.
  ///   - byzantineWorkers: nil for the most that the default rule permits.
  package init(
    hosts: [String], servers: Int? = nil, workers: Int, byzantineServers: Int? = nil, byzantineWorkers: Int? = nil
  ) {
    let declared = byzantineServers.map { min(max($0, 0), Population.counts.upperBound) }
    let minServers = declared.map { Self.kind(tolerating: $0).minServers(tolerating: $0) } ?? 0
    let servers = servers ?? max(minServers, Self.serverCount(forHosts: hosts.count))
    let maxCount = Population.counts.upperBound
    let rule = GuardedMinimumDiameterAveraging()
    self.hosts = hosts
    self.servers = servers
    self.workers = workers
    self.byzantineServers = byzantineServers ?? Quorums.maxByzantine(ofServers: min(servers, maxCount), in: .agreed)
    self.byzantineWorkers =
      byzantineWorkers ?? Quorums.maxByzantine(ofWorkers: min(workers, maxCount), under: rule, awaitingAll: false)
  }

  /// One server for each host, and five for a single one. More than eight would tolerate no further Byzantine server.
  private static func serverCount(forHosts count: Int) -> Int { count <= 1 ? 5 : min(count, 8) }

  private static func kind(tolerating byzantineServers: Int) -> ProtocolKind {
    byzantineServers > Quorums.maxByzantineForAgreement ? .paper : .agreed
  }

  /// The topology's text. It can be read once every node has a key.
  ///
  /// - Parameter path: the path of the new file.
  /// - Throws: invalid values, with the option of `byzsgd init` that sets them.
  package func yaml(file path: String) throws(TopologyError) -> String {
    if let optionError { throw TopologyError(problems: [optionError]) }
    let own = try hosts.map { host throws(TopologyError) in try TemplateHost(host) }
    let separate = try serverHosts.map { host throws(TopologyError) in try TemplateHost(host, option: "--server-at") }
    for (text, host) in zip(serverHosts, separate) {
      let hasServer = own.prefix(servers).contains { $0.siteName == host.site }
      if hasServer, separate.count(where: { $0.site == host.site }) == 1 { continue }
      throw TopologyError(problems: [
        "--server-at \(text.shown()): must be SITE/HOST, once for a site that --host names, and that has a server"
      ])
    }
    let text = text(for: own, serversAt: separate)
    do {
      _ = try TopologyDraft(yaml: text, file: path)
    } catch {
      // Every field is valid by now, so only their combination can fail.
      let sentences = error.violations.isEmpty ? error.problems : error.violations
      throw TopologyError(problems: sentences.map { "--servers \(servers) --workers \(workers): \($0)" })
    }
    return text
  }
}

extension TopologyTemplate {
  private var optionError: String? {
    if usesServices && !hosts.isEmpty {
      return "--kubernetes is for one cluster, and takes no --host; if there are several sites, name only their hosts"
    }
    if hosts.isEmpty && !usesServices {
      return "--host: name at least one host, as in --host alpha --host ada@beta.example"
    }
    let counts = Population.counts
    let bounds = 0...Population.counts.upperBound
    for (option, number, range) in [
      ("--servers", servers, counts), ("--workers", workers, counts), ("--byzantine-servers", byzantineServers, bounds),
      ("--byzantine-workers", byzantineWorkers, bounds),
    ] where !range.contains(number) {
      return "\(option) must be from \(range.lowerBound) to \(range.upperBound), not \(number)"
    }
    if let unknown = workersOfHosts.keys.filter({ !hosts.contains($0) }).min() {
      return
        "--workers-of \(unknown.shown()): there is no such --host; the hosts are "
        + "\(hosts.map { $0.shown() }.joined(separator: ", "))"
    }
    if !usesServices, workerHosts.count != workers {
      return "--workers-of gives the hosts \(workerHosts.count) workers, but --workers is \(workers)"
    }
    if let idle = Set(hosts.indices.dropFirst(servers)).subtracting(workerHosts).min() {
      return "--host \(hosts[idle].shown()) would get no node; raise --servers or --workers, or omit it"
    }
    if !(1...65_535).contains(port) || port + servers - 1 > 65_535 {
      return "--port \(port): the \(servers) servers listen at ports from there on, which must be from 1 to 65535"
    }
    if hasOnePort, !usesServices, servers > hosts.count { return "--same-port needs a host for each server" }
    if let problem = RunName.problem(of: name) { return "--name \(problem)" }
    if let program, !program.hasSuffix(".py") && appDirectory == nil || program.unicodeScalars.contains("\0") {
      return
        "--model must be a Python program, whose name ends in .py, not '\(program.shown())'; or else the directory "
        + "of a Flower app, with its pyproject.toml or its scripts"
    }
    if dataPath.isEmpty || dataPath.unicodeScalars.contains("\0") {
      return "--data must be a path, not '\(dataPath.shown())'"
    }
    return nil
  }

  /// Nil unless the program is a Flower app.
  package var appDirectory: String? { isFlowerApp ? program : nil }

  private var trainingLines: String {
    let ofApp = """
        # One step for each round of the app. To train for fewer, write that number here.
        # steps: 10
        # The default. With workers.byzantine: 0, it is fedavg.
        # aggregation: guarded-mda
      """
    let comment = program == nil ? "" : "# "
    let ofOthers = """
        steps: 500
        batch: 32
        # A program with its own optimizer sets the next three there. This rate is the default.
        # learning_rate: {initial: 0.5, decay_steps: 300}
        \(comment)gradient_clip: 2
        \(comment)weight_decay: 1.0e-4
        aggregation: guarded-mda
      """
    return appDirectory == nil ? ofOthers : ofApp
  }

  /// The index of each worker's host. Hosts take turns until they have their number.
  private var workerHosts: [Int] {
    var rest = workers - hosts.reduce(0) { $0 + (workersOfHosts[$1] ?? 0) }
    return (0..<workersOfHosts.values.reduce(workers, max)).flatMap { turn in
      hosts.indices.filter { index in
        if let count = workersOfHosts[hosts[index]] { return turn < count }
        rest -= 1
        return rest >= 0
      }
    }
  }

  /// If no server may lie, the default quorums need all hosts. These lines lower them, so that any one host may crash.
  /// They stay above half, since two halves of a partition would otherwise train different models.
  private var crashQuorumLines: String? {
    guard byzantineServers == 0, !hosts.isEmpty else { return nil }
    let maxServersOfHost = (servers + hosts.count - 1) / hosts.count
    let maxWorkersOfHost = Dictionary(grouping: workerHosts, by: \.self).values.map(\.count).max() ?? 0
    let serverQuorum = servers - maxServersOfHost
    let workerQuorum = workers - max(byzantineWorkers, maxWorkersOfHost)
    guard 2 * serverQuorum > servers, 2 * workerQuorum > workers, workerQuorum > 2 * byzantineWorkers else {
      return nil
    }
    return """

        # A step needs only so many nodes, so that any one host may crash. A much slower host then misses steps.
        # With workers: all, no step leaves out a worker, but the run stops while one is silent.
        servers: \(serverQuorum)
        workers: \(workerQuorum)
      """
  }

  private static let awaitingAllLines = """

      # Attackers do far more harm if they can delay honest workers. With the next line, no step leaves out a worker.
      # In return, one that is silent stops the run until it is back, or you remove it.
      # workers: all
    """

  private func text(for hosts: [TemplateHost], serversAt separate: [TemplateHost]) -> String {
    let serverLines = (0..<servers).map { index in
      let service = KubernetesNames(run: name).name(of: .server(index))
      let home = usesServices ? nil : hosts[index % hosts.count]
      let away = separate.first { $0.site == home?.siteName }
      let server = ServerAddress(host: (away ?? home)?.bareHost ?? service, port: hasOnePort ? port : port + index)
      let bind = server.bind.map { ", bind: \"\($0)\"" } ?? ""
      let hostField =
        away.map { ", \($0.fields), data: \(NodePlacement.noData)" } ?? home.map { ", \($0.fields)" } ?? ""
      return "    - {id: server-\(index)\(hostField), address: \"\(server.address)\"\(bind)}"
    }
    let workerLines =
      usesServices
      ? (0..<workers).map { "    - {id: worker-\($0)}" }
      : workerHosts.enumerated().map { "    - {id: worker-\($0), \(hosts[$1].fields)}" }
    let subject = (program ?? swiftModel).map { "the model of \($0.shown())" } ?? "a small network on MNIST"
    let own =
      appDirectory.map { "flower: \($0.yamlScalar)" } ?? program.map { "python: \($0.yamlScalar)" }
      ?? swiftModel.map { "swift: \($0.yamlScalar)" }
    let model = ([own ?? "architecture: mlp"] + (scripts?.yaml ?? [])).joined(separator: ", ")
    let dataset = own == nil ? "dataset: mnist, " : ""
    return """
      # \(servers) servers and \(workers) workers train \(subject). Documentation/reference/topology.md explains every \
      field, and
      # \(executableName) check says what this topology guarantees. All nodes need the same file, keys included.
      name: \(name.yamlScalar)
      seed: 1
      protocol: \(Self.kind(tolerating: byzantineServers))
      model: {\(model)}
      # The data directory on every host, relative to this file. A node's entry below may name another one with data: \
      PATH.
      data: {\(dataset)path: \(dataPath.yamlScalar)}
      training:
      \(trainingLines)
      quorum:\(crashQuorumLines ?? Self.awaitingAllLines)
        # Once enough nodes for a step are there, they wait up to ten minutes for the people who start the others.
        start_grace_ms: 600000
        # At the end, nodes serve the final model for up to ten minutes to a site that lacks it. To change that:
        # linger_ms: 60000
      # If you start nodes by hand, each further run with the same keys needs a new id:
      # run_id: second-run
      servers:
        # f_ps, the number of servers that may be Byzantine: the agreed protocol needs at least 3 f_ps + 1 servers.
        byzantine: \(byzantineServers)
        # host: for ssh; address: where other nodes reach the server; bind: where it listens, if elsewhere.
        nodes:
      \(serverLines.joined(separator: "\n"))
      workers:
        # f_w, the number of workers that may be Byzantine: there must be at least 3 f_w + 1 workers.
        # The rule can exclude data that only f_w workers have, because it cannot distinguish these from Byzantine ones.
        byzantine: \(byzantineWorkers)
        # Workers only connect to servers, so they need no addresses.
        nodes:
      \(workerLines.joined(separator: "\n"))

      """
  }
}

private struct TemplateHost {
  /// The host as ssh knows it: `USER@HOST` or `HOST`.
  let name: String
  let bareHost: String
  let site: String?

  var siteName: String { site ?? name }
  var fields: String { (site.map { "site: \($0.yamlScalar), " } ?? "") + "host: \(name.yamlScalar)" }

  init(_ text: String, option: String = "--host") throws(TopologyError) {
    let refusal = TopologyError(problems: [
      "\(option) '\(text.shown())': must be HOST or USER@HOST, without a port, and perhaps after SITE/"
    ])
    site = text.contains("/") ? String(text.prefix { $0 != "/" }) : nil
    guard site.map(RunName.isGood) != false else { throw refusal }
    let parts = text.trimmingPrefix("\(site ?? "")/").split(separator: "@", omittingEmptySubsequences: false).map(
      String.init)
    guard parts.count <= 2, !parts.contains(""), var bareHost = parts.last else { throw refusal }
    if bareHost.hasPrefix("["), bareHost.hasSuffix("]") { bareHost = String(bareHost.dropFirst().dropLast()) }
    // The name may resolve to IPv6 only, and a server listens at one address.
    if bareHost == "localhost" { bareHost = "127.0.0.1" }
    self.bareHost = bareHost
    name = (parts.dropLast() + [bareHost]).joined(separator: "@")
    let address = ServerAddress(host: bareHost, port: 1).address
    guard AddressSyntax.isHostName(name), case .success = AddressSyntax.parse(address, directory: "/", binding: false)
    else { throw refusal }
  }
}
