// ByzPrograms decides which of a user's code may run, and how it is confined. `CodeConsent` permits files, and
// `HiddenCode` refuses those in which a reader would see other code than Python does. `ProgramFiles` says what belongs
// to a program. One that a partner has proposed runs from a `SealedProgram`, a hashed copy, and in a `Sandbox`.
//
// ByzPythonBridge enforces these decisions, with `PermittedCode` and `Confinement`, wherever it starts Python. It
// refuses every file that was not permitted here.

import ByzTopology
import ByzAdversary
import ByzAggregation
import ByzGrid
import ByzModels
import ByzNumerics
import ByzProtocol
import ByzPythonBridge
import ByzSchema
import ByzSystem
import ByzText
import Foundation

/// Which Python files may be executed here.
///
/// A topology, a grid or a run directory may come from an attacker. So a file runs only if the user has put it beside
/// the topology or named it on the command line. At a site, a topology may have arrived with the files beside it, so
/// these run outside of the sandbox only once the user has chosen them.
package struct CodeConsent: Sendable {
  private enum Location {
    /// The user named this file. Python files in its directory, or one level below, may run.
    case beside(String)
    /// A run directory, which may come from elsewhere. Nothing in it may run.
    case run(String)
    /// No directory: the topology came through a pipe.
    case nowhere
  }

  private let location: Location
  /// Absolute paths from `--code`. Each replaces the file of the same name in the topology.
  private let files: [String]
  /// Absolute paths from other options.
  private var optionFiles: [String] = []
  /// Whether files beside the topology need the user's choice, too.
  package var needsChoice = false

  /// Consent to the Python files beside a file, and to `files`.
  ///
  /// - Parameters:
  ///   - path: the topology or grid that the user named; nil if there is none.
  ///   - isInRun: whether the file is in a run directory. It is also assumed if a directory `nodes` is beside a
  ///     `topology*.yaml`.
  ///   - files: absolute paths of other Python files that the user named.
  package init(beside path: String?, isInRun: Bool = false, files: [String] = []) {
    self.files = files
    guard let path, let directory = TopologyFile(path: path).ownDirectory else {
      location = .nowhere
      return
    }
    location = isInRun || TopologyFile(path: path).isInRun ? .run(directory) : .beside(path)
  }

  /// Adds consent to the files that options name.
  ///
  /// - Parameters:
  ///   - path: the topology, to which the paths are relative.
  ///   - assignments: arguments of `--set`.
  ///   - faults: arguments of `--fault`.
  package func adding(optionsOf path: String, assignments: [String], faults: [String] = []) -> CodeConsent {
    var consent = self
    consent.optionFiles += TopologyFile(path: path).code(namedIn: assignments, faults: faults)
    // `rules.py` in an option means the user's own file, not one in the run directory.
    if case .run(let run) = location { consent.optionFiles.removeAll { $0.isWithin(run) } }
    return consent
  }

  private func runningFiles(for code: [CodeFile]) -> [String: String] {
    let paths = Set(code.map(\.path))
    let others = Dictionary(grouping: code.filter { !files.contains($0.path) }, by: \.name)
    var running: [String: String] = [:]
    for file in code {
      let path = file.path
      let name = file.name
      // A file of `--code` that the topology names by its path replaces no other, and none replaces two.
      let substitute = files.first { ProgramSource(named: $0).name == name && !paths.contains($0) }
      if files.contains(path) {
        running[path] = path
      } else if let substitute, others[name]?.count == 1 {
        running[path] = substitute
      } else if optionFiles.contains(path) || isBeside(file) {
        running[path] = path
      }
    }
    return running
  }

  /// A file of `--code` that replaces no file in any of `topologies`; nil if all are used.
  package func unusedFile(in topologies: [Topology]) -> String? {
    let running = Set(topologies.flatMap { runningFiles(for: $0.code()).values })
    return files.first { !running.contains($0) }
  }

  /// Whether each main file is in the topology's directory, or in a subdirectory of it that is not a run directory.
  package func isBeside(_ file: CodeFile) -> Bool {
    file.source.mainFiles.allSatisfy { isBeside($0, importingFrom: file.source.directory) }
  }

  private func isBeside(_ path: String, importingFrom root: String) -> Bool {
    guard case .beside(let topology) = location else { return false }
    // In a pod, each entry of the topology's directory is a link into a hidden one.
    let own = [realPath(TopologyFile(path: topology).directory), parentDirectory(of: realPath(topology))]
    let file = realPath(path)
    // The user has reviewed all of an accepted program, at any depth.
    let isAccepted = ProgramFiles.isProposed(root) && file.isBeneath(realPath(root))
    let inner = isAccepted ? [] : [realPath(parentDirectory(of: path)), parentDirectory(of: file)]
    let isNear = ([realPath(root)] + inner).allSatisfy { directory in
      let isRun = TopologyFile(path: "\(directory)/topology.yaml").isInRun
      return own.contains(directory) || own.contains(parentDirectory(of: directory)) && !isRun
    }
    var status = stat()
    // Missing files are reported when they are opened.
    guard isNear, stat(file, &status) == 0 else { return isNear }
    // A link may lead to any kind of file, and Python also executes directories.
    return (path.hasSuffix(".py") ? file.hasSuffix(".py") : file.pathNames.last == path.pathNames.last)
      && status.st_mode & S_IFMT == S_IFREG
  }

  /// The state and digest of a file that a topology names, so that organisations can compare what they have read.
  ///
  /// Files in other directories are not opened: they may be secret.
  package func state(of file: CodeFile) -> String {
    guard isBeside(file) else { return "not beside the topology, so it runs only with --code" }
    guard file.source.isFlowerApp else { return state(ofFileAt: file.path) }
    return zip(file.source.mainNames, file.source.mainFiles).map { "\($0) \(state(ofFileAt: $1))" }.joined(
      separator: ", ")
  }

  private func state(ofFileAt path: String) -> String {
    guard access(path, F_OK) == 0 else { return "missing" }
    guard let contents = try? UntrustedFile(realPath(path)).read(atMost: 1 << 24) else {
      return "cannot be read, or is too large"
    }
    let hash = "SHA-256 \(sha256(of: Array(contents)).hexadecimal)"
    do {
      let lines = try HiddenCode.check(fileAt: path, isStrict: true)
      return lines.isEmpty ? hash : "\(hash); it \(SealedProgram.warning(onLines: lines))"
    } catch {
      return "\(hash); CAN HIDE CODE: \(error)"
    }
  }

  /// - Throws: unless the user has chosen all code of `nodes` that no sandbox would confine. Records the named files.
  private func checkChoice(of topology: Topology, for nodes: [NodeID], from path: String) throws(TopologyError) {
    // `Admission` confines the program of a topology with other hosts, unless that is the user's own.
    guard needsChoice, case .beside(let named) = location, !topology.namesOtherHosts else { return }
    let withoutLocation = CodeConsent(beside: nil, files: files).runningFiles(for: topology.code())
    var problems: [String] = []
    for file in topology.code(of: nodes) {
      if files.contains(file.path) { for source in [named, path] { Authorship.recordChoice(of: file, in: source) } }
      let isNamed =
        withoutLocation[file.path] != nil || optionFiles.contains(file.path)
        || file.source.mainFiles.map(realPath).contains(realPath(named))
      if isNamed || ProgramFiles.isProposed(file.source.directory) { continue }
      if [named, path].allSatisfy({ Authorship.hasChosen(file, in: $0) }) { continue }
      problems.append(
        "\(file.field): this account has accepted proposals, so it runs only code that you have chosen: read "
          + "\(file.path.shown(atMost: 1000)), then add --code \(file.path.shellQuoted) once, or add --sandbox")
    }
    guard problems.isEmpty else {
      throw TopologyError(problems: (problems + topology.argumentLines(of: nodes)).map { "\(path): \($0)" })
    }
  }

  private func objection(to file: CodeFile) -> String {
    let path = file.path.shown(atMost: 1000)
    let sentence =
      switch location {
      case .beside(let named) where file.source.scripts != nil:
        "the scripts of \(path) are not beside \(named), or one directory below: read them"
      case .beside(let named): "\(path) is not beside \(named): read it"
      case .run: "code in a run directory may come from an attacker: read \(path)"
      case .nowhere: "the topology has no directory of its own: read \(path)"
      }
    return "\(file.field): \(sentence), then add --code \(file.path.shellQuoted)"
  }

  /// `topology` with the Python files that may run. From now on, this process can execute them (`PermittedCode`).
  ///
  /// - Parameters:
  ///   - nodes: the nodes that run here, or get their files from here; nil for all.
  ///   - path: the topology's path, for errors.
  /// - Throws: a line for each file that may not run.
  package func permit(
    _ topology: Topology, for nodes: [NodeID]? = nil, from path: String
  ) throws(TopologyError) -> Topology {
    let nodes = nodes ?? topology.quorums.nodeIDs
    let running = runningFiles(for: topology.code())
    let refused = topology.code(of: nodes).filter { running[$0.path] == nil }
    guard refused.isEmpty else {
      let isProgramRefused = refused.contains { $0.path == topology.model.code?.path }
      let arguments = isProgramRefused ? topology.argumentLines(of: nodes) : []
      throw TopologyError(problems: (refused.map(objection) + arguments).map { "\(path): \($0)" })
    }
    try checkChoice(of: topology, for: nodes, from: path)
    PermittedCode.add(running.values)
    return topology.movingCode { running[$0.path] ?? $0.path }
  }
}

extension PermittedCode {
  /// Records that the user has consented to the files at `paths`, unless they can hide code.
  package static func add(_ paths: some Sequence<String>) {
    add(paths, inspectedBy: { try HiddenCode.check(fileAt: $0, isStrict: false) })
  }
}

extension Grid {
  /// The combinations, with the Python files that `consent` lets run.
  package func combinations(runningBy consent: CodeConsent, skippingErrors: Bool = false) throws(TopologyError)
    -> [Combination]
  {
    try combinations(
      permitting: { topology throws(TopologyError) in try consent.permit(topology, from: topologyPath) },
      skippingErrors: skippingErrors)
  }
}
