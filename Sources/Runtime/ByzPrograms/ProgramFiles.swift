import ByzTopology
import ByzModels
import ByzSchema
import ByzSystem
import ByzText
import Foundation

/// The files of a program, rule or attack that travels: to sites, to hosts, to pods or to the runs of a sweep.
///
/// A Python file beside a topology travels alone. Any other, and a Flower app, takes along its directory with all that
/// is in it. A directory that holds something which must not travel is refused, so no file is missing unexpectedly.
/// Each file is read once, and none is executed.
package struct ProgramFiles {
  package struct File: Equatable {
    /// The path, relative to the directory.
    package let name: String
    package let contents: Data
    package let isExecutable: Bool

    /// Whether it is sent without being named.
    var isCode: Bool {
      name.fileExtension == "py" || ["pyproject.toml", "requirements.txt", "README.md", "LICENSE"].contains(name)
    }

    var mayBeData: Bool {
      !["py", "toml", "md"].contains(name.fileExtension) && !["LICENSE", "requirements.txt"].contains(name)
    }
  }

  /// An absolute path.
  package let directory: String
  package private(set) var isWholeDirectory = true
  package private(set) var files: [File] = []
  private var remainingBytes: Int
  private var remainingEntries = maxEntries

  /// What a user is told if a file travels without its directory.
  package static let noteOnSingleFiles = "code beside a topology is sent alone; to send more, give it its own directory"

  package static let maxEntries = 2000
  private static let maxTopologyBytes = 16 << 20
  /// The file that marks the directory of a partner's program. It stays with the program if a user copies that.
  private static let proposedMark = ".proposed"
  /// Entries that tools make differently on each host. A copy lacks them, so nothing in them can run.
  package static let omitted = ["__pycache__", ".git", proposedMark]

  /// Reads a whole directory.
  package init(directory: String, in topology: Topology) throws {
    self.directory = directory
    remainingBytes = topology.launch.maxMegabytes * 1_000_000
    do {
      try add(UntrustedDirectory(path: realPath(directory)), as: "")
    } catch let error as ReadFailure {
      throw Failure(description: "cannot read the program's directory \(directory.sanitized): \(error)")
    }
  }

  /// Reads the Python files of `code`, which are in the same directory, and no others.
  private init(only code: [CodeFile], in topology: Topology) throws {
    directory = code[0].source.directory
    isWholeDirectory = false
    remainingBytes = topology.launch.maxMegabytes * 1_000_000
    for file in code {
      let target = realPath(file.path)
      // Otherwise a partner's archive could pass keys or data off as code.
      guard target.hasSuffix(".py") else { throw refusal(of: file.name, "it is a link, and not to a Python file") }
      try add(file.name) { try UntrustedFile(target) }
    }
  }

  /// Reads what travels with `code`, to which the user has consented: one value for each of its directories.
  ///
  /// - Parameter path: the file of `topology`.
  package static func read(_ code: [CodeFile], in topology: Topology, at path: String) throws -> [ProgramFiles] {
    try Dictionary(grouping: code, by: \.source.directory).sorted { $0.key < $1.key }.map { directory, code in
      let program: ProgramFiles
      if !code.contains(where: \.source.isFlowerApp), holdsTopology(directory, suchAs: path) {
        program = try ProgramFiles(only: code, in: topology)
      } else {
        try checkNoData(of: topology, in: directory)
        program = try ProgramFiles(directory: directory, in: topology)
      }
      try program.checkNamedFiles(of: code, in: topology)
      return program
    }
  }

  /// Copies the files into the directory `copy`.
  package func write(to copy: String) throws {
    for file in files {
      let path = "\(copy)/\(file.name)"
      if let reason = makeDirectories(parentDirectory(of: path)) { throw WriteFailure(path: path, reason: reason) }
      try file.contents.write(to: URL(filePath: path))
      if file.isExecutable { chmod(path, 0o700) }
    }
  }

  /// Makes every command confine the program in `directory`, which is created if necessary.
  package static func markAsProposed(_ directory: String) throws {
    if let reason = makeDirectories(directory) { throw WriteFailure(path: directory, reason: reason) }
    let text = "This program came with a proposal. While this file is here, byzsgd runs it in a sandbox.\n"
    if !isProposed(directory) { try replaceFile(at: "\(directory)/\(proposedMark)", with: Data(text.utf8)) }
  }

  package static func isProposed(_ directory: String) -> Bool { access("\(directory)/\(proposedMark)", F_OK) == 0 }

  // MARK: - What is refused

  /// - Throws: if a file of the user's own program must not go to other hosts or to pods.
  package func checkSending(in topology: Topology) throws(Failure) {
    // A site with a privacy limit sends only code, since a partner may have written the topology.
    if let other = files.first(where: { !$0.name.hasSuffix(".py") }), Ledger.isCurrentLimited {
      throw refusal(
        of: other.name,
        "this site's ledger has a limit, so hosts get only Python files. Move it to the hosts that may have it, and "
          + "name its directory in data.path")
    }
    try checkForSecrets(in: topology)
  }

  /// - Parameter shared: the contents of the files that the receivers have already, by name.
  /// - Throws: if a file may be one that the user did not mean to send.
  package func checkForSecrets(in topology: Topology, shared: [String: ArraySlice<UInt8>] = [:]) throws(Failure) {
    if let hidden = files.first(where: { "/\($0.name)".contains("/.") }) {
      throw refusal(of: hidden.name, "it is hidden, and may hold secrets; move it out of this directory, or rename it")
    }
    // By default, the data directory is that of the topology or the app. Any file there may be private.
    let isAmongData = topology.dataPaths.contains { realPath(directory).isWithin(realPath($0)) }
    if isAmongData, let other = files.first(where: \.mayBeData) {
      throw refusal(
        of: other.name,
        "it lies in the data directory, so it may be private. Move your data to a directory apart from the program, "
          + "and name that in data.path")
    }
    let examples = topology.model.code?.directory == directory ? topology.training.publicExamples?.path : nil
    let named = ((topology.launch.files ?? []) + [examples].compactMap(\.self)).map { absolutePath($0, in: "/") }
    let unnamed = files.filter { file in
      !file.isCode && !named.contains { "/\(file.name)".isWithin($0) }
        && shared[file.name]?.elementsEqual(file.contents) != true
    }
    guard unnamed.isEmpty else {
      throw Failure(
        description: "\(directory.sanitized) has files that are not code, and would be sent with the program: "
          + "\(shortList(unnamed.map(\.name.sanitized))). Move them out of this directory. If none is private, name "
          + "them or their subdirectory in the topology: launch: {files: \([unnamed[0].name].yamlList.sanitized)}")
    }
  }

  /// - Throws: unless the files include all that the topology names for `code`.
  func checkNamedFiles(of code: [CodeFile], in topology: Topology) throws(Failure) {
    var named = code.flatMap { file in file.source.mainNames.map { (field: file.field, name: $0) } }
    if let examples = topology.training.publicExamples?.path, topology.model.code?.directory == directory {
      named.append((field: "training.public_examples", name: examples))
    }
    for (field, name) in named where !files.contains(where: { "/\($0.name)".isWithin(absolutePath(name, in: "/")) }) {
      let problem =
        isWholeDirectory
        ? "is not a file in \(directory.sanitized)"
        : "is not copied with a program that lies beside a topology; move both into a directory of their own"
      throw Failure(description: "\(field): '\(name.shown())' \(problem)")
    }
  }

  private static func checkNoData(of topology: Topology, in directory: String) throws(Failure) {
    for data in topology.dataPaths where realPath(data).isWithin(realPath(directory)) {
      // That is the default of an app, and says that it has no data directory.
      if topology.model.hasOwnRounds, data == directory { continue }
      throw Failure(
        description: "the data directory \(data.sanitized) would be copied with the code in \(directory.sanitized); "
          + "give each a directory of its own, and name that of the data in data.path")
    }
  }

  func refusal(of name: String, _ problem: String) -> Failure {
    Failure(description: "the program cannot be copied: \("\(directory)/\(name)".sanitized): \(problem)")
  }

  /// What an entry of a directory is, if it must not be part of a program.
  private static func foreignKind(of name: String, in directory: UntrustedDirectory) -> String? {
    if name.hasSuffix(".secret") { return "a secret key" }
    if name.wholeMatch(of: /(server|worker)-\d+(\.signed)?|program-state/) != nil { return "part of a run" }
    if isTopology(name, in: directory) { return "a topology" }
    return ["pyvenv.cfg", "conda-meta"].contains(name) ? "part of a Python environment" : nil
  }

  /// Any topology counts, so that a program travels in the same way when a run resumes from its own copy of `path`.
  private static func holdsTopology(_ directory: String, suchAs path: String) -> Bool {
    let file = TopologyFile(path: path)
    if !file.isInRun, realPath(file.directory).isWithin(realPath(directory)) { return true }
    guard let opened = try? UntrustedDirectory(path: realPath(directory)) else { return false }
    return opened.names.contains { isTopology($0, in: opened) }
  }

  /// Whether a file has the usual name of a topology, or the keys that every topology or every grid has.
  private static func isTopology(_ name: String, in directory: UntrustedDirectory) -> Bool {
    if name == "topology.yaml" { return true }
    guard ["yaml", "yml"].contains(name.fileExtension),
      let contents = try? directory.file(name).read(atMost: maxTopologyBytes),
      let tree = try? Tree.parse(String(decoding: contents, as: UTF8.self), origin: { .line($0, of: name) })
    else { return false }
    return tree.holds(["servers"]) && tree.holds(["workers"]) || tree.holds(["topology"]) && tree.holds(["axes"])
  }

  // MARK: - Reading

  private mutating func add(_ source: UntrustedDirectory, as prefix: String) throws {
    for entry in source.names where !Self.omitted.contains(entry) {
      let name = prefix + entry
      if let kind = Self.foreignKind(of: entry, in: source) {
        throw refusal(of: name, "it is \(kind); move it away, or give the program a directory of its own")
      }
      remainingEntries -= 1
      guard remainingEntries >= 0 else {
        throw refusal(of: name, "there are more than \(Self.maxEntries) files; move data elsewhere")
      }
      if let subdirectory = try? source.subdirectory(entry) {
        try add(subdirectory, as: "\(name)/")
      } else {
        try add(name) { try source.file(entry) }
      }
    }
  }

  private mutating func add(_ name: String, opening open: () throws -> UntrustedFile) throws {
    do {
      let file = try open()
      remainingBytes -= file.size
      guard remainingBytes >= 0 else {
        throw refusal(of: name, "the files exceed launch.max_megabytes; raise that, or move data elsewhere")
      }
      let isExecutable = access("\(directory)/\(name)", X_OK) == 0
      files.append(File(name: name, contents: try file.read(atMost: file.size), isExecutable: isExecutable))
    } catch let error as ReadFailure {
      throw refusal(of: name, "\(error)")
    }
  }
}

extension Topology {
  /// The data directory of each node, also for a built-in model.
  package var dataPaths: [String] { quorums.nodeIDs.compactMap { nodes[$0]?.dataPath ?? commonDataPath } }
}
