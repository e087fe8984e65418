import ByzPrograms
import ByzPythonBridge
import ByzRunStore
import ByzSystem
import ByzTopology
import Foundation

/// The Python files that the user lets run in addition to those beside the topology, and their sandbox.
package struct CodeChoice {
  /// The values of `--code`.
  package let files: [String]
  package let sandbox: SandboxChoice

  package init(files: [String] = [], sandbox: SandboxChoice) {
    self.files = files
    self.sandbox = sandbox
  }

  /// Consent to run the files beside a topology or grid, and those of `--code`.
  ///
  /// - Parameters:
  ///   - path: the topology or grid that the user has named.
  ///   - topology: the file to which paths in options are relative, if it is not `path`.
  ///   - isInRun: whether the file is in a run directory. Files beside it must not run then.
  package func consent(
    beside path: String, optionsOf topology: String? = nil, assignments: [String], faults: [String] = [],
    isInRun: Bool = false
  ) throws -> CodeConsent {
    let sources = files.map { ProgramSource(named: RunDirectory.absolute($0)) }
    for (file, source) in zip(files, sources) {
      try require(
        file.hasSuffix(".py") != source.isFlowerApp,
        "--code \(file): must be a Python file, whose name ends in .py, or the directory of a Flower app")
      try require(access(file, F_OK) == 0, "--code \(file): no such file")
    }
    var consent = CodeConsent(beside: path, isInRun: isInRun, files: sources.map(\.path))
    consent.needsChoice = Authorship.isSite && sandbox.sandbox == nil
    return consent.adding(optionsOf: topology ?? path, assignments: assignments, faults: faults)
  }

  /// Reads a topology for an `Admission`. None of its code runs.
  ///
  /// - Parameters:
  ///   - assignments: the values of `--set`.
  ///   - faults: the values of `--fault`.
  ///   - isInRun: whether the topology is in a run directory. Files beside it must not run then.
  ///   - defaults: assignments for fields that are not set.
  ///   - isOfRun: as for `TopologyFile.read`.
  /// - Throws: `UsageFailure` with all problems.
  package func read(
    _ path: String, overriding assignments: [String], faults: [String], isInRun: Bool = false,
    assuming defaults: [String] = [], preferring isOfRun: ((Topology) -> Bool)? = nil
  ) throws -> (topology: Topology, consent: CodeConsent) {
    let consent = try consent(beside: path, assignments: assignments, faults: faults, isInRun: isInRun)
    let topology = try checkingUsage {
      try TopologyFile(path: path).read(
        overriding: assignments, faults: faults, assuming: defaults, preferring: isOfRun)
    }
    try consent.checkNeed(in: [topology], from: path)
    return (topology, consent)
  }
}

extension CodeConsent {
  /// - Throws: `UsageFailure` if no topology uses a file of `--code`. `path` is the file that they are from.
  package func checkNeed(in topologies: [Topology], from path: String) throws {
    let file = unusedFile(in: topologies)
    try require(file == nil, "--code \(file ?? ""): \(path) does not name a Python file with this name")
  }
}
