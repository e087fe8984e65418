import ByzSites
import ArgumentParser
import ByzLaunch
import ByzRunStore
import ByzSystem
import Foundation

/// Whether a program runs in a sandbox, and what it may reach there.
package struct SandboxOptions: ParsableArguments {
  @Flag(inversion: .prefixedNo, help: "Isolate the program from your keys, files and network. Default: if proposed.")
  var sandbox: Bool?

  @Option(help: ArgumentHelp("Let the program read this path. Repeatable.", valueName: "path"), completion: .file())
  var allowPath: [String] = []

  @Option(help: ArgumentHelp("Pass this environment variable to the program. Repeatable.", valueName: "name"))
  var allowVariable: [String] = []

  @Flag(help: "Let the program use the network. It can then send your data anywhere.")
  var allowNetwork = false

  package init() {}

  /// These options, added to those of the command that has started this one.
  func choice() throws -> SandboxChoice {
    var choice = SandboxChoice.inherited ?? SandboxChoice()
    choice.sandbox = sandbox ?? choice.sandbox
    for path in allowPath {
      try require(access(path, F_OK) == 0, "--allow-path \(path): there is no such file or directory")
      choice.grants.paths.insert(RunDirectory.absolute(path))
    }
    try require(!allowVariable.contains { $0.contains("=") }, "--allow-variable takes a name; export its value")
    choice.grants.variables.formUnion(allowVariable)
    if allowNetwork { choice.grants.network = true }
    return choice
  }
}

extension Admission {
  /// As `init(_:choice:site:keys:run:)`, with the choice of the command line.
  package init(
    _ path: String, _ options: SandboxOptions, site: String? = nil, keys: String? = nil, run: RunDirectory? = nil
  ) throws {
    try self.init(path, choice: options.choice(), site: site, keys: keys, run: run)
  }
}
