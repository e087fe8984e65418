import ByzOperations
import ByzPrograms
import ArgumentParser
import ByzModels
import ByzPythonBridge
import ByzReport
import ByzRunStore
import ByzSystem
import ByzText
import ByzTopology
import Foundation

struct InitCommand: Command {
  static let configuration = CommandConfiguration(
    commandName: "init", abstract: "Create a topology for several hosts.",
    discussion: """
      Writes a topology, the YAML file that describes a run, for you to edit:

        \(executableName) init --host alpha --host beta --host gamma --host delta

      With three hosts, the run tolerates the crash of any one. With four or more, that host may also be Byzantine. \
      Two hosts tolerate neither.

      The nodes are assigned to the hosts round-robin. The topology trains \
      \(SwiftModel.compiled == nil ? "a small network on MNIST" : "the model in this executable"), unless you pass \
      --model. It has no keys yet; \(executableName) keys adds them. An existing file is never overwritten.
      """)

  @Option(
    name: .customLong("host"),
    help:
      "A host's name or address, as in alpha; ada@alpha if ssh needs a user; SITE/HOST to name its site. Repeatable.")
  var hosts: [String] = []

  @Option(help: ArgumentHelp("Run a site's server on another host, without data. Repeatable.", valueName: "site/host"))
  var serverAt: [String] = []

  @Flag(help: "Address the servers by their Service names in one Kubernetes namespace, instead of by hosts.")
  var kubernetes = false

  @Option(help: "The number of servers. Default: one per host, up to 8; but 5 for a single host.")
  var servers: Int?

  @Option(help: "The number of workers. Default: one per host, unless --workers-of sets a host's number.")
  var workers: Int?

  @Option(help: ArgumentHelp("Give a large site several workers, as in alpha=3. Repeatable.", valueName: "host=number"))
  var workersOf: [String] = []

  @Option(help: "How many servers may be Byzantine. Default: (servers - 1) / 3, but at most 2.")
  var byzantineServers: Int?

  @Option(help: "How many workers may be Byzantine. Default: the maximum, (workers - 1) / 3, but at most 64.")
  var byzantineWorkers: Int?

  @Option(help: "The port of server-0. Each further server uses the next one.")
  var port = 7000

  @Flag(help: "Give all servers the same port. Most proxies permit only --port 443.")
  var samePort = false

  @Option(
    help: ArgumentHelp(
      "Train the model of this Python program, or of the Flower app in this directory. The path is relative to the "
        + "output file.", valueName: "path"), completion: .file(extensions: ["py"]))
  var model: String?

  @Option(
    help: ArgumentHelp(
      "The data directory, relative to the output file. Default: Datasets/mnist, the directory of a Flower app, "
        + "or for a Swift model that of the output file.",
      valueName: "path"))
  var data: String?

  @Option(help: "The name of the run. Default: mnist, or the name of the program.")
  var name: String?

  @Option(help: "The file to write, NAME.yaml.", completion: .file(extensions: ["yaml", "yml"]))
  var output = "topology.yaml"

  func perform() throws -> Int32 {
    try require(
      ["yaml", "yml"].contains(output.fileExtension),
      "--output \(output): a topology is a YAML file, so the name must end in .yaml or .yml")
    let counts = try workersOfHosts()
    try require(!kubernetes || workers != nil, "--kubernetes needs --workers")
    let workers = workers ?? hosts.reduce(0) { $0 + (counts[$1] ?? 1) }
    var template = TopologyTemplate(
      hosts: hosts, servers: servers, workers: workers, byzantineServers: byzantineServers,
      byzantineWorkers: byzantineWorkers)
    template.port = port
    template.hasOnePort = samePort
    template.serverHosts = serverAt
    if let model {
      setProgram(model, in: &template)
    } else if let compiled = SwiftModel.compiled {
      template.swiftModel = compiled.name
      template.dataPath = "."
    }
    template.workersOfHosts = counts
    template.usesServices = kubernetes
    let own = besideOutput(template.dataPath)
    let installed = FileManager.default.fileExists(atPath: own) ? nil : try installedExample(template.dataPath)
    template.dataPath = data ?? template.appDirectory ?? installed ?? template.dataPath
    let named =
      template.swiftModel ?? template.program.map { runName(ofProgram: RunDirectory.absolute(besideOutput($0))) }
    template.name = name ?? named.flatMap { RunName.isGood($0) ? $0 : nil } ?? template.name
    let text = try checkingUsage { try template.yaml(file: output) }
    try write(text)
    Authorship.record(fileAt: output)
    let topology = try TopologyDraft(yaml: text, file: output).topology
    if topology.protocolKind == .paper {
      note("warning: so many Byzantine servers need protocol: paper, in which each can do far more harm")
    }
    return try finish(printing: report(template, TopologyReport(topology, file: output)))
  }

  private func setProgram(_ path: String, in template: inout TopologyTemplate) {
    let source = ProgramSource(named: RunDirectory.absolute(besideOutput(path)))
    template.scripts = source.presumedScripts
    template.isFlowerApp = template.scripts != nil || source.isFlowerApp && access(source.mainFiles[0], F_OK) == 0
    let parent = (path as NSString).deletingLastPathComponent
    let isFileOfApp = template.isFlowerApp && !isDirectory(besideOutput(path))
    template.program = isFileOfApp ? (parent.isEmpty ? "." : parent) : path
  }

  private func besideOutput(_ path: String) -> String { URL(filePath: path, relativeTo: URL(filePath: output)).path }

  private func workersOfHosts() throws -> [String: Int] {
    try workersOf.reduce(into: [:]) { counts, text in
      let parts = text.split(separator: "=").map(String.init)
      guard parts.count == 2, let count = Int(parts[1]), 0...1000 ~= count else {
        throw UsageFailure(
          description: "--workers-of \(text): must be a host and a number from 0 to 1000, as in alpha=3")
      }
      try require(counts.updateValue(count, forKey: parts[0]) == nil, "--workers-of names \(parts[0]) twice")
    }
  }

  private func write(_ text: String) throws {
    do {
      try OwnedDescriptor.create(output, permissions: 0o644) { try $0.write(contentsOf: text.utf8) }
    } catch Errno.fileExists {
      throw UsageFailure(description: "\(output) already exists; choose another file with --output")
    } catch {
      throw UsageFailure(description: "cannot write \(output): \(error)")
    }
  }

  private func report(_ template: TopologyTemplate, _ checked: TopologyReport) -> String {
    let tolerance = hosts.count > 1 ? [checked.toleranceOfHosts, checked.serverHint].compactMap(\.self) : []
    let description =
      model == nil
      ? ""
      : "  \(executableName) describe \(output)\n      describes the model, "
        + "so that others need not run the program first\n"
    let scripts = template.scripts.map {
      "  check \($0.yaml.joined(separator: ", ")) in \(output)\n"
        + "      add any arguments, as in \"script.py --id {index}\", where {index} is the worker's number\n"
    }
    let hostCount = Set(hosts + serverAt).count
    let location = kubernetes ? "in Kubernetes" : "on \(hostCount) host\(hostCount == 1 ? "" : "s")"
    let start =
      kubernetes
      ? "  \(executableName) manifests \(output) --image IMAGE\n      prints what kubectl applies"
      : """
        \(executableName) launch \(output) --over ssh
            runs all nodes on their hosts; to start them by hand instead, run on each host, for each of its nodes:
        \(executableName) node server-0 \(output) --run-directory run
      """
    return """
      created \(output): \(template.servers) servers (\(template.byzantineServers) may be Byzantine) and \
      \(template.workers) workers (\(template.byzantineWorkers) may be Byzantine) \(location)
      \(tolerance.map { "\($0)\n" }.joined())next steps:
      \(scripts ?? "")\(description)\
        \(executableName) keys \(output)
            creates the keys, if all hosts are yours
        \(executableName) propose \(output)
            otherwise writes the file that you send to the other sites; see Documentation/organisations.md
        \(executableName) check \(output)
            prints what the topology tolerates and costs
      \(start)

      """
  }
}
