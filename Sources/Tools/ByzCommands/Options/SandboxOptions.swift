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

  /// The flag that a later command for the same run needs again.
  package var arguments: [String] { sandbox.map { [$0 ? "--sandbox" : "--no-sandbox"] } ?? [] }

  /// The options as a command passes them to the nodes and simulations that it starts.
  struct Choice: Codable {
    var sandbox: Bool?
    var grants = Grants()

    private static let variable = "BYZSGD_SANDBOX_OPTIONS"

    static var inherited: Choice? {
      ProcessInfo.processInfo.environment[variable].flatMap { try? JSON.value(Choice.self, in: Data($0.utf8)) }
    }

    func passOn() throws { setenv(Self.variable, String(decoding: try JSON.text(of: self), as: UTF8.self), 1) }
  }

  /// These options, added to those of the command that has started this one.
  func choice() throws -> Choice {
    var choice = Choice.inherited ?? Choice()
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
