import ArgumentParser
import ByzOperations

/// Which model of a run directory `export` and `evaluate` take.
struct ModelChoice: ParsableArguments {
  @Flag(help: "Use the best model according to training.best_by, instead of the last.")
  var best = false

  @Option(help: "Use the checkpoints of this step, if later ones are damaged or missing.")
  var step: Int?

  @Option(help: ArgumentHelp("Trust a single node, such as worker-2, and use its model.", valueName: "id"))
  var node: String?

  @Option(help: "Use only the nodes of this site, or of SITE/HOST. Default: what the run directory records.")
  var site: String?

  @Option(
    name: .customLong("topology"),
    help: ArgumentHelp("The topology with which you have started a site's nodes by hand.", valueName: "file"),
    completion: .file(extensions: ["yaml", "yml"]))
  var topologyPath: String?

  @Option(
    help: "The directory of your site's keys and terms. Default: that of the run, or keys beside --topology.",
    completion: .directory)
  var keys: String?

  /// Whether there is an option that means nothing for an exported file.
  var needsRun: Bool { best || step != nil || site != nil || topologyPath != nil || keys != nil }

  var query: ModelQuery {
    ModelQuery(best: best, step: step, node: node, site: site, topologyPath: topologyPath, keys: keys)
  }
}
