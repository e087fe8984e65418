import ByzHistory
import ArgumentParser
import ByzOperations
import ByzReport
import ByzRunStore
import ByzSystem
import ByzText
import ByzTopology
import Foundation

struct StatusCommand: Command {
  static let configuration = CommandConfiguration(
    commandName: "status", abstract: "Show what each node of a run is doing.",
    discussion: """
      Prints what holds the run up, if anything does, and then the host, process, step and state of each node. \
      It reads only the run directory. For nodes on other hosts, that is up to date while launch or follow runs.

      Exit status: 0 whatever the state of the run is, and 64 if the directory cannot be read.
      """)

  @OptionGroup var run: RunArgument

  @Option(
    help: ArgumentHelp("The topology, if the nodes were started with \(executableName) node.", valueName: "file"),
    completion: .file(extensions: ["yaml", "yml"]))
  var topology: String?

  @Flag(help: "Print JSON, with all incidents so far.")
  var json = false

  func perform() throws -> Int32 {
    let directory = RunDirectory(path: RunDirectory.absolute(run.run))
    try require(!directory.presentNodes.isEmpty, "\(run.run) is not a run directory: it has no nodes")
    try require(
      topology != nil || FileManager.default.fileExists(atPath: directory.topology),
      "\(run.run) has no topology.yaml; name the topology of its nodes with --topology")
    let read = try checkingUsage { try topology.map { try TopologyFile(path: $0).read() } ?? directory.readTopology() }
    let status = RunStatus(of: RunHistory(of: read, in: directory).updated())
    return try finish(printing: json ? String(decoding: JSON.text(of: status), as: UTF8.self) : "\(status.text)\n")
  }
}
