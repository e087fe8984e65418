import ByzModels
import ByzProtocol
import ByzReport
import ByzSystem
import ByzText
import ByzTopology
import Foundation

/// What a user reads before accepting a proposal: all of it the first time, and later its whole difference from the
/// one that was accepted last. No list is shortened, or a proposer could push a change out of sight.
package struct ProposalReview {
  /// The changes of the defence and of privacy. They are shown first, and again before the question.
  package private(set) var alarms: [String] = []
  /// The program, the fields, and what follows from them.
  package private(set) var lines: [String] = []
  /// The sites, hosts, addresses and keys that differ from those of the last call. Any needs a new call.
  package let memberChanges: [String]

  /// The beginnings of the fields that decide what attackers can do, and what they can learn.
  private static let guardedFields = [
    "protocol", "servers.byzantine", "workers.byzantine", "quorum.", "training.aggregation", "training.privacy",
    "training.momentum", "training.gradient_clip", "training.gather_every", "disclose", "format",
  ]

  /// Of a larger file that is not code, only the hash is shown.
  private static let maxShownBytes = 100_000

  /// - Parameters:
  ///   - previous: the proposal that was accepted last.
  ///   - confirmed: the `memberLines` of the last call.
  /// - Throws: if the program cannot be reviewed.
  package init(of proposal: Proposal, since previous: Proposal?, confirmed: [String]) throws {
    let topology = proposal.topology
    let sealed = try proposal.sealedProgram()
    let changes = try proposal.changes(since: previous)
    memberChanges = try changedLines(from: confirmed, to: proposal.memberLines())
    if let previous {
      let guarded = Self.guardedFields + topology.weakenedFields(since: previous.topology, unlessNamedIn: [])
      alarms = changes.filter { line in guarded.contains(where: line.dropFirst(2).hasPrefix) }
      if topology.training.cooldownShare < previous.topology.training.cooldownShare / 2 {
        alarms.append("  the cooldown covers a much smaller share of the run")
      }
      if topology.code().contains(where: { $0.field == "training.aggregation" }), previous.program != proposal.program {
        alarms.append("  the aggregation rule is part of the program, which has changed")
      }
    }
    if !alarms.isEmpty { alarms.insert("WARNING: this proposal changes the defence or privacy:", at: 0) }
    lines = try Self.difference(from: previous?.program ?? [:], to: proposal.program)
    lines += [previous.map { "the changes since the proposal \($0.runID):" } ?? "all fields and files:"] + changes
    let known = previous?.consequences ?? []
    let news = proposal.consequences.filter { !known.contains($0) }
    lines += news.flatMap { [""] + $0.components(separatedBy: "\n") } + [""]
    lines += (topology.warnings + Self.warnings(about: proposal) + (sealed?.warnings ?? [])).map { "warning: \($0)" }
  }

  /// A unified diff of each file that differs.
  private static func difference(from old: [String: ArraySlice<UInt8>], to new: [String: ArraySlice<UInt8>]) throws
    -> [String]
  {
    let names = Set(old.keys).union(new.keys).filter { old[$0] != new[$0] }.sorted()
    if names.isEmpty { return [] }
    let directory = try makeTemporaryDirectory()
    func text(of file: ArraySlice<UInt8>?) -> String? {
      String(validating: file ?? [], as: UTF8.self).flatMap { $0.utf8.contains(0) ? nil : $0 }
    }
    return try names.flatMap { name -> [String] in
      let isLargeData = !["py", "toml"].contains(name.fileExtension) && new[name]?.count ?? 0 > maxShownBytes
      guard !isLargeData, let after = text(of: new[name]) else {
        return ["=== \(name) is large or not text, and CANNOT BE SHOWN", ""]
      }
      try Data((text(of: old[name]) ?? "").utf8).write(to: URL(filePath: "\(directory)/before"))
      try Data(after.utf8).write(to: URL(filePath: "\(directory)/after"))
      let result = try ChildProcess.run(["diff", "-a", "-u", "\(directory)/before", "\(directory)/after"])
      guard [.exited(0), .exited(1)].contains(result.exitReason) else {
        throw Failure(description: "cannot compare the versions of \(name) with the program diff: \(result.errors)")
      }
      let state = old[name] == nil ? "is new" : new[name] == nil ? "is removed" : "has changed"
      // The first two lines name the temporary files.
      let hunks = result.output.utf8.split(separator: UInt8(ascii: "\n")).dropFirst(2).map {
        String(decoding: $0, as: UTF8.self).replacing("\t", with: "    ").trimmingCharacters(in: ["\r"])
      }
      return ["=== \(name) \(state)"] + hunks + [""]
    }
  }

  /// Settings with which a proposer could harm a single site, and what a proposal does not cover.
  private static func warnings(about proposal: Proposal) -> [String] {
    let topology = proposal.topology
    var warnings = topology.toleranceWarnings
    if topology.format < Topology.formatVersion {
      warnings.append(
        "it has the format of an earlier release, whose terms do not list what sites disclose, and in which a "
          + "program's own optimizer gets no cooldown; for a new run, ask for a topology without the field format")
    }
    let linger = topology.settings.lingerMilliseconds
    if linger < 60_000 {
      warnings.append("quorum.linger_ms is only \(linger), so a site that reboots may not get the final model")
    }
    warnings += [topology.equalWorkCaveat, (topology.model as? SwiftModel)?.caveat].compactMap(\.self)
    if !topology.agreesOnInputs {
      warnings.append("no certificate and no agreement on inputs: both need protocol: agreed and servers.byzantine > 0")
    }
    if let hash = proposal.initialModelHash, proposal.initialModel == nil {
      warnings.append("the initial model is too large for a proposal; copy it to \(Terms.name(ofInitialModel: hash))")
    }
    return warnings
  }
}

extension TrainingParameters {
  fileprivate var cooldownShare: Double { Double(cooldownSteps) / Double(gradientCount) }
}

extension Proposal {
  /// The lines of the fields that only a call can authenticate.
  func memberLines() throws -> [String] {
    let field = #/(server|worker)-\d+\.(site|host|address|public_key):/#
    return try topology.fieldLines().filter { $0.starts(with: field) }
  }

  /// The fields and files that differ from those of `previous`, in the form of `changedLines`.
  package func changes(since previous: Proposal?) throws -> [String] {
    try changedLines(from: previous?.reviewedLines() ?? [], to: reviewedLines())
  }

  /// The paragraphs on what the run tolerates and costs.
  fileprivate var consequences: [String] {
    TopologyReport(topology, file: "").protection.components(separatedBy: "\n\n")
  }

  /// A line for each field that a proposer can choose, and for each file.
  private func reviewedLines() throws -> [String] {
    let fixed = ["data.path: ", "initial_model: ", "security: ", "simulation."]
    let fields = try topology.fieldLines().filter { !fixed.contains(where: $0.hasPrefix) }
    let files = program.map { "program/\($0.yamlScalar): SHA-256 \(sha256(of: Array($1)).hexadecimal)" }.sorted()
    return files + fields + [initialModelHash.map { "initial_model: SHA-256 \($0)" }].compactMap(\.self)
  }
}

/// The lines that only `old` has after `- `, and those that only `new` has after `+ `. Lines of the same field, which
/// are equal up to their first colon, stand together.
package func changedLines(from old: [String], to new: [String]) -> [String] {
  func name(of line: String) -> Substring { line.prefix { $0 != ":" } }
  // As bytes, since Swift takes different spellings of an accent for equal.
  let before = Set(old.map { Array($0.utf8) })
  let after = Set(new.map { Array($0.utf8) })
  var removed = Dictionary(grouping: old.filter { !after.contains(Array($0.utf8)) }, by: name)
  let changed = new.filter { !before.contains(Array($0.utf8)) }.flatMap { line in
    (removed.removeValue(forKey: name(of: line)) ?? []).map { "- \($0)" } + ["+ \(line)"]
  }
  return removed.values.joined().sorted().map { "- \($0)" } + changed
}
