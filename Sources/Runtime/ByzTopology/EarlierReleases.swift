import ByzCrypto
import ByzProtocol
import ByzSchema
import ByzText
import Foundation

/// All that this program knows of what earlier releases have stored. It keeps their spellings and defaults, and none of
/// their algorithms.
///
/// A topology that ByzSGD has written states every field, and its `format`, which a continued run keeps. Its digest and
/// terms are the same in all later releases, which omit a new field while it has the value that its absence meant.
///
/// | to | do this |
/// | --- | --- |
/// | change a default | raise `Topology.formatVersion`, and put the previous value into the first entry of `releases` |
/// | add a field, or change a derived default | raise `Topology.formatVersion`, and extend `Topology` below |
/// | rename a fault | extend `currentSpelling` |
///
/// Then record the digests of the new format with `Tests/Integration/stored/digests/record`.
package enum EarlierReleases {
  /// The format of a stored topology that states none.
  static let unmarkedFormat = 4

  /// The last format without the fields `disclose` and `training.server_learning_rate`.
  static let formatWithoutDisclosures = 5

  /// Stands for the spelling of commit 6e696c39: its digest and terms have no escapes, and its terms no quorums.
  package static let firstFormat = 3

  /// Newest first. Each entry has the defaults in which it differs from the one before it. A release has several
  /// entries if a default applied only to some of its runs.
  private static let releases: [(format: Int, defaults: [String])] = [
    (formatWithoutDisclosures, []),
    (unmarkedFormat, ["servers.byzantine=0", "workers.byzantine=0"]),
    (firstFormat, ["quorum.linger_ms=3000"]),
    (firstFormat, ["training.momentum.coefficient=0.9"]),
  ]

  /// For each earlier release, newest first: the assignments that give a user's topology the meaning that it had there.
  static var assumptions: [[String]] {
    releases.indices.map { ["format=\(releases[$0].format)"] + releases[...$0].reversed().flatMap(\.defaults) }
  }

  /// Those of the last release whose nodes stored no topology.
  package static var assumptionsOfUnmarkedNodes: [String] {
    zip(releases, assumptions).first { $0.0.format == unmarkedFormat }?.1 ?? []
  }

  /// The value of an omitted `training.balance` in `format`, which depended on another field; nil for today's.
  static func defaultBalance(of training: TrainingParameters, in format: Int) -> Balance? {
    guard format <= unmarkedFormat else { return nil }
    return training.publicExamples == nil ? Balance.none : .classes
  }

  /// The defaults that did not depend on the program in `format`. An omitted precision was `float32`.
  static func fixedDefaults(in format: Int) -> Set<ProgramDefault> { format <= unmarkedFormat ? [.precision] : [] }

  /// The assumption for a topology that is known to be a stored one.
  package static let unmarked = ["format=\(unmarkedFormat)"]

  /// The member of a certificate of commit 6e696c39 that has the digest, in place of the text that it hashes.
  package static let digestMember = "run"

  /// The error for a file whose `format` this program does not know.
  package static func problem(withLater format: String) -> String {
    "it has the format \(format.shown()), so a later release of \(executableName) wrote it; upgrade to read it"
  }

  /// The lines of the stored topology `text` that every release writes alike.
  package static func lastingLines(of text: String) -> [String] {
    let formats = (unmarkedFormat...Topology.formatVersion).map { "format: \($0)" }
    return text.components(separatedBy: "\n").filter { !formats.contains($0) }
  }

  /// Today's nearest equivalent of one stored fault. A duration in steps becomes one second.
  static func currentSpelling(ofFault fault: String) -> String {
    if fault.hasPrefix("hang:") { return "pause" + fault.dropFirst(4).replacing(/end=[^,]*/, with: "ms=1000") }
    if fault.hasPrefix("partition:") { return fault.replacing(/\bms=0\b/, with: "ms=1") }
    guard fault.contains(/^(slow|drop|duplicate|reorder):/) else { return fault }
    return fault.replacing("from=", with: "step=").replacing(/until=[^,]*/, with: "for_ms=1000")
  }
}

extension Topology {
  /// Without that field, `training.learning_rate` is the servers' rate for a program with its own optimizer. No
  /// cooldown lowers it, and the settings that such a program overrides are permitted.
  var hasServerRateField: Bool { format > EarlierReleases.formatWithoutDisclosures }

  /// Whether the default of `checkpoint.every` depends on the size of a built-in model.
  var savesLargeModelsSeldom: Bool { format > EarlierReleases.unmarkedFormat }

  /// What the release of this format never disclosed; nil if it has the field `disclose`.
  var withheldByRelease: Set<Disclosure>? {
    guard format <= EarlierReleases.formatWithoutDisclosures else { return nil }
    let measurements = format <= EarlierReleases.unmarkedFormat ? Disclosure.measurements : []
    return rule.isWeighted ? measurements : measurements.union([.exampleCount])
  }
}

extension SignedStatement {
  /// As `isGenuine`, for a signature of commit 6e696c39, which hashed vectors as a whole.
  package func isGenuineInFirstFormat(under publicKeys: [NodeID: PublicKey], run: [UInt8]) -> Bool {
    let text = String(decoding: statement.text(run: run), as: UTF8.self).replacing(": chunked ", with: ": ")
    return publicKeys[statement.author]?.isValidSignature(signature, for: Array(text.utf8)) ?? false
  }
}
