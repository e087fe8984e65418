import ByzPrograms
import ByzProtocol
import ByzRunStore
import ByzSystem
import ByzText
import ByzTopology
import Foundation

/// The file with which one site proposes a run to the others: a topology, its program, and its initial model.
///
/// ```
/// byzsgd proposal 1
/// 5 program/model.py        each entry: its size in bytes and its name, in the order of the names
/// pass                      its contents, and a line feed
///
/// 1890 topology
/// ...
/// checksum 9f86d081...      the SHA-256 of all that precedes this line
/// ```
///
/// The format has no links, permissions or compression, and a release has only one spelling of it. Its author may be
/// hostile, so reading it opens no other file and executes nothing.
package struct Proposal {
  package let bytes: [UInt8]
  /// The SHA-256 of the file in hexadecimal, which sites compare in a call.
  ///
  /// It is not shortened: a proposer could search for two proposals with the same short value.
  package let fingerprint: String
  /// It has an id, and is equal to its `asProposed`. Nodes may still lack their keys.
  package let topology: Topology
  private let entries: [String: ArraySlice<UInt8>]

  private enum Entry {
    /// Marks a continuation. It has the earlier proposal's fingerprint, so that a return to earlier terms is no replay.
    static let continues = "continues"
    static let initialModel = "initial-model"
    static let initialModelHash = "initial-model-hash"
    /// The beginning of the names of the program's files.
    static let program = "program/"
    static let topology = "topology"
    static let others = [continues, initialModel, initialModelHash, topology]
  }

  package static let fileExtension = "proposal"
  package static let heading = "byzsgd proposal 1\n"
  package static let maxBytes = 256 << 20
  /// Of a larger initial model, the file has only the hash.
  private static let maxInitialModelBytes = 100 << 20
  private static let maxLineBytes = 1000
  /// For the topology and all Python files together. These are parsed and shown, which takes time.
  package static let maxCodeBytes = 4 << 20

  /// The name of the run, and of its directory at each site.
  package var runID: String { topology.runName }

  /// Whether nodes that have taken part in the run `runID` continue from their checkpoints.
  package var continuesRun: Bool { entries[Entry.continues] != nil }

  /// The nodes without a public key. With any, the proposal only serves to collect their keys.
  package var keylessNodes: [NodeID] { topology.quorums.nodeIDs.filter { topology.nodes[$0]?.publicKey == nil } }

  /// The contents of the program's files, by their paths in its directory.
  var program: [String: ArraySlice<UInt8>] {
    let files = entries.filter { $0.key.hasPrefix(Entry.program) }
    return Dictionary(uniqueKeysWithValues: files.map { (String($0.dropFirst(Entry.program.count)), $1) })
  }

  /// The SHA-256 of the initial model's file in hexadecimal; nil if the topology names none.
  var initialModelHash: String? { entries[Entry.initialModelHash].map { String(decoding: $0, as: UTF8.self) } }

  /// Nil also if it is too large for a proposal.
  var initialModel: ArraySlice<UInt8>? { entries[Entry.initialModel] }
}

// MARK: - Reading

extension Proposal {
  /// Reads the file once, so that its sender cannot change it between two checks.
  package init(at path: String) throws {
    let data: Data
    do { data = try readNamedFile(path, atMost: Self.maxBytes) } catch {
      throw Failure(description: "cannot read \(path.sanitized): \(error)")
    }
    try self.init(Array(data), name: path.sanitized)
  }

  /// - Parameter name: that of the file, for errors.
  /// - Throws: if `bytes` are damaged, or have anything that `byzsgd propose` does not write.
  package init(_ bytes: [UInt8], name: String) throws {
    self.bytes = bytes
    fingerprint = sha256(of: bytes).hexadecimal
    do { entries = try Self.entries(in: bytes) } catch { throw Failure(description: "\(name): \(error)") }
    let text = String(decoding: entries[Entry.topology] ?? [], as: UTF8.self)
    let origin = "the topology in \(name)"
    topology = try TopologyDraft(yaml: text, file: origin, assuming: EarlierReleases.unmarked).topology.asProposed
    try Self.checkSpelling(of: text, as: topology, origin: origin)
    try Terms.checkUseBySites(of: topology, at: origin)
    // Only with all keys does the reader check that they differ.
    if keylessNodes.isEmpty { _ = try Topology(yaml: text, file: origin) }
    if let problem { throw Failure(description: "\(name): \(problem)") }
  }

  private static func entries(in bytes: [UInt8]) throws(Failure) -> [String: ArraySlice<UInt8>] {
    guard bytes.starts(with: heading.utf8) else {
      let start = String(decoding: bytes.prefix(40), as: UTF8.self)
      if let later = start.prefixMatch(of: /byzsgd proposal (\d+)\n/) {
        throw Failure(description: EarlierReleases.problem(withLater: String(later.1)))
      }
      // Such a change cannot be undone, since the program's files may have any line ends.
      if start.filter({ $0.isASCII && $0 != "\0" }).drop(while: \.isWhitespace).hasPrefix("byzsgd proposal") {
        throw Failure(
          description: "an editor or a mail program has changed its line ends or its encoding, or added a byte order "
            + "mark; ask for it again in a zip archive")
      }
      throw Failure(
        description: "its first line is not '\(heading.dropLast())'; ask for a file of \(executableName) propose, "
          + "made with your version")
    }
    let body = bytes.dropLast(checksumLine(of: []).count)
    guard bytes[body.endIndex...].elementsEqual(checksumLine(of: Array(body))) else {
      throw Failure(
        description: "it is damaged or incomplete, since its checksum is wrong; ask for it again in a zip "
          + "archive, in which no editor or mail program changes its line ends")
    }
    var entries: [String: ArraySlice<UInt8>] = [:]
    var rest = body.dropFirst(heading.utf8.count)
    var previous = ""
    var paths: Set<Substring> = []
    while !rest.isEmpty {
      let line = rest.prefix(maxLineBytes).prefix { $0 != UInt8(ascii: "\n") }
      let tail = rest.dropFirst(line.count)
      guard line.allSatisfy({ 32...126 ~= $0 }), tail.first == UInt8(ascii: "\n"),
        let match = String(decoding: line, as: UTF8.self).wholeMatch(of: /(0|[1-9][0-9]*) (.+)/),
        let size = Int(match.1), tail.dropFirst().dropFirst(size).first == UInt8(ascii: "\n")
      else {
        throw Failure(description: "byte \(rest.startIndex): expected the size and the ASCII name of an entry")
      }
      let name = String(match.2)
      guard name > previous, Entry.others.contains(name) || isProgramFile(name) else {
        throw Failure(description: "the entry '\(name.shown())' is unknown, repeated, out of order, or a hidden file")
      }
      entries[name] = tail.dropFirst().prefix(size)
      // Each directory counts, as it does in a program's copy.
      paths.formUnion(name.indices.filter { name[$0] == "/" }.map { name[..<$0] } + [name[...]])
      guard paths.count <= ProgramFiles.maxEntries + Entry.others.count else {
        throw Failure(description: "its program has more than \(ProgramFiles.maxEntries) files and directories")
      }
      rest = tail.dropFirst(size + 2)
      previous = name
    }
    let code = entries.filter { $0.key == Entry.topology || ["py", "toml"].contains($0.key.fileExtension) }
    guard code.values.reduce(0, { $0 + $1.count }) <= maxCodeBytes else {
      throw Failure(description: "its topology and code have more than \(maxCodeBytes >> 20) MiB, too much to review")
    }
    return entries
  }

  /// Whether `name` stays within the program's directory, and is a file that sealing it would not leave out.
  private static func isProgramFile(_ name: String) -> Bool {
    let parts = name.split(separator: "/", omittingEmptySubsequences: false).map(String.init)
    return name.hasPrefix(Entry.program)
      && !parts.contains { $0.isEmpty || $0.hasPrefix(".") || ProgramFiles.omitted.contains($0) }
  }

  /// Refuses all that `asProposed` removes, and whatever reading the text would ignore.
  private static func checkSpelling(of text: String, as topology: Topology, origin: String) throws(Failure) {
    let expected = EarlierReleases.lastingLines(of: topology.yaml).map { Array($0.utf8) }
    let lines = EarlierReleases.lastingLines(of: text)
    if lines.map({ Array($0.utf8) }) == expected { return }
    let line =
      lines.dropFirst(zip(lines, expected).prefix { $0.utf8.elementsEqual($1) }.count { _ in true }).first ?? ""
    let number = text.components(separatedBy: "\n").prefix { $0 != line }.count + 1
    throw Failure(
      description: "\(origin):\(number): \(executableName) propose does not write '\(line.sanitized)' here. No "
        + "proposal may choose a host's data, paths or proxy, or inject faults. Its author has edited the file")
  }

  /// What is wrong with a proposal whose entries and topology are valid.
  private var problem: String? {
    if topology.runID == nil { return "its topology has no run_id" }
    if program.isEmpty != topology.code().isEmpty { return "it must have a program exactly if its topology names one" }
    // Listening there would delete the file at that path.
    if let server = topology.quorums.serverIDs.first(where: {
      topology.nodes[$0]?.address?.hasPrefix("ipc:///") == true
    }) {
      return "the address of \(server) is a path, which a proposal must not choose; use tcp://HOST:PORT"
    }
    let isHash = initialModelHash?.wholeMatch(of: /[0-9a-f]{64}/.asciiOnlyCharacterClasses()) != nil
    let matches = initialModel.map { sha256(of: Array($0)).hexadecimal == initialModelHash } ?? true
    guard topology.initialModel == nil ? initialModelHash == nil : isHash, matches else {
      return "its initial model, that model's hash and its topology do not fit together"
    }
    return nil
  }

  private static func checksumLine(of body: [UInt8]) -> [UInt8] {
    Array("checksum \(sha256(of: body).hexadecimal)\n".utf8)
  }

  /// `body` with the last line of a proposal.
  package static func addingChecksum(to body: [UInt8]) -> [UInt8] { body + checksumLine(of: body) }
}

// MARK: - Writing

extension Proposal {
  /// Packs `topology` with its files, and checks the result as its receivers will.
  ///
  /// - Parameters:
  ///   - topology: described, with an id, and with the Python files to which the user has consented.
  ///   - path: its file.
  ///   - previous: the proposal whose run is continued.
  package init(of topology: Topology, at path: String, continuing previous: Proposal? = nil) throws {
    try Terms.checkUseBySites(of: topology, at: path)
    var entries = [Entry.topology: Data(topology.asProposed.yaml.utf8)]
    entries[Entry.continues] = previous.map { Data($0.fingerprint.utf8) }
    let programs = try ProgramFiles.read(topology.code(), in: topology, at: path)
    guard programs.count <= 1 else {
      throw Failure(description: "\(path): the program and the Python rule must be in the same directory")
    }
    for program in programs {
      try program.checkForSecrets(in: topology, shared: previous?.program ?? [:])
      for file in program.files {
        guard file.name.utf8.allSatisfy({ 32...126 ~= $0 }) else {
          throw Failure(description: "\(program.directory)/\(file.name): its name is not ASCII; rename it")
        }
        entries[Entry.program + file.name] = file.contents
      }
    }
    if let model = topology.initialModel {
      entries[Entry.initialModelHash] = try InitialModel(of: topology).hash().map { Data($0.utf8) }
      entries[Entry.initialModel] = try? UntrustedFile(realPath(model)).read(atMost: Self.maxInitialModelBytes)
    }
    var body = Array(Self.heading.utf8)
    for (name, contents) in entries.sorted(by: { $0.key < $1.key }) {
      body += Array("\(contents.count) \(name)\n".utf8) + contents + [UInt8(ascii: "\n")]
    }
    guard body.count < Self.maxBytes - 100 else {
      throw Failure(description: "\(path): a proposal has at most \(Self.maxBytes >> 20) MiB; move data elsewhere")
    }
    try self.init(Self.addingChecksum(to: body), name: "the proposal of \(path)")
    _ = try sealedProgram()
  }
}

// MARK: - Unpacking

extension Proposal {
  /// Writes the program's files into a new `directory`.
  func unpackProgram(into directory: String) throws {
    for (name, contents) in program {
      let path = "\(directory)/\(name)"
      if let reason = makeDirectories(parentDirectory(of: path)) { throw WriteFailure(path: path, reason: reason) }
      do {
        try OwnedDescriptor.create(path, permissions: 0o444) { try $0.write(contentsOf: contents) }
      } catch {
        throw WriteFailure(path: path, error)
      }
    }
  }

  /// A temporary copy of the program; nil if there is none.
  ///
  /// - Throws: if it has a file that is no part of a program, or can hide code from a reader.
  package func sealedProgram() throws -> SealedProgram? {
    if program.isEmpty { return nil }
    let parent = try makeTemporaryDirectory()
    let unpacked = topology.movingProgram(to: "\(parent)/program")
    do {
      try unpackProgram(into: "\(parent)/program")
      return try SealedProgram(of: unpacked.code(), in: unpacked, at: "\(parent)/the proposal")
    } catch {
      throw Failure(description: error.inWords.replacing("\(parent)/", with: ""))
    }
  }
}
