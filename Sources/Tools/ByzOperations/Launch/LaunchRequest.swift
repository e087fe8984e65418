// ByzOperations does what the commands ask for: it checks, admits and starts a run or a node, and chooses, exports and
// measures a run's model. It gets plain values, and knows no parser of arguments. Errors name the user's options.

import ByzSites
import ByzSystem
import ByzTopology

/// What the user has chosen for `launch`, `resume` or `accept --launch`.
package struct LaunchRequest {
  let code: CodeChoice
  let terminal: RunOutput
  let views: LiveViews
  /// The values of `--set`, and what follows `--`.
  package var assignments: [String] = []
  /// The values of `--fault`.
  package var faults: [String] = []
  package var hosts = HostRequest()
  /// Where the first server serves its metrics; nil if no node does.
  package var metrics: WebAddress?
  package var noRestart = false
  /// Whether to end with a report, and with what to try next.
  package var suggestNext = false

  package init(code: CodeChoice, terminal: RunOutput, views: LiveViews) {
    self.code = code
    self.terminal = terminal
    self.views = views
  }

  /// The topology at `path` with the user's changes. Never executes code that it names.
  func read(_ path: String, assuming defaults: [String] = []) throws -> Topology {
    try checkingUsage { try TopologyFile(path: path).read(overriding: assignments, faults: faults, assuming: defaults) }
  }
}
