import ArgumentParser
import ByzCommandLine
import ByzLaunch
import ByzRecord
import ByzSystem
import ByzText

struct FetchCommand: Command {
  static let configuration = CommandConfiguration(
    commandName: "fetch", abstract: "Copy your nodes' models and files out of Kubernetes.",
    discussion: """
      Calls kubectl, and copies the directory of each node that has a claim in the namespace, during the run or after \
      it. For a node that does not run, it starts a pod for the time of the copy. The directories program-state stay \
      in the cluster. The result is a run directory for export, report and collect.
      """)

  @OptionGroup var options: TopologyOptions

  @OptionGroup var destination: RunDirectoryOption

  @Option(name: .shortAndLong, help: "The namespace. Default: that of kubectl's context.")
  var namespace: String?

  func perform() throws -> Int32 {
    let topology = try options.readDescribed()
    let directory = try destination.directory(for: topology)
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
    let newest = directory.newestCheckpoint(in: topology).map {
      "the newest model of your servers is \(RunDirectory.shown($0))"
    }
    let median = directory.newestCommonStep(in: topology).map {
      "the model of step \($0) is there: byzsgd export \(shown.shellQuoted) model.safetensors"
    }
    let count = cluster.nodes.count - failures.count
    let status = try finish(
      printing: "\(shown): the files of \(count) nodes; \(median ?? newest ?? "they have no server's model")\n")
    return failures.isEmpty ? status : ExitStatus.failed
  }
}
