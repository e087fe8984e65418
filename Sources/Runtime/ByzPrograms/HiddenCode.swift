import ByzSystem
import ByzText
import Foundation

/// A source location at which a terminal or an editor may show something other than what Python parses.
package struct HiddenCode: Error, CustomStringConvertible {
  /// From 1; nil for the whole file.
  let line: Int?
  /// What is wrong, and what the author should do.
  let problem: String

  package var description: String { (line.map { "line \($0) " } ?? "it ") + problem }

  private static let maxBytes = 64 << 20

  /// Checks the module at `path`, which may be a link, and does not execute it.
  ///
  /// - Parameter isStrict: whether to refuse even constructs that are legitimate in a program that needs no review,
  ///   such as an invisible character in a string.
  /// - Returns: the numbers of the lines that are not ASCII. Different names can look alike there, and a terminal may
  ///   reorder the code between letters that run from right to left.
  /// - Throws: the first such location. A missing file has none.
  @discardableResult package static func check(fileAt path: String, isStrict: Bool) throws(HiddenCode) -> [Int] {
    let data: Data
    do {
      data = try UntrustedFile(realPath(path)).read(atMost: maxBytes)
    } catch {
      if error.isMissing { return [] }
      throw HiddenCode(line: nil, problem: "cannot be read: \(error)")
    }
    return try check(Array(data), isStrict: isStrict)
  }

  @discardableResult static func check(_ source: [UInt8], isStrict: Bool) throws(HiddenCode) -> [Int] {
    let byteOrderMark = Array("\u{FEFF}".utf8)
    let body = source.dropFirst(source.starts(with: byteOrderMark) ? byteOrderMark.count : 0)
    var nonASCIILines: [Int] = []
    for (number, bytes) in zip(1..., body.split(separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false)) {
      // A carriage return is harmless at the end of a line only.
      guard let text = String(validating: bytes.dropLast(bytes.last == UInt8(ascii: "\r") ? 1 : 0), as: UTF8.self)
      else { throw HiddenCode(line: number, problem: "is not UTF-8; save the file in that encoding") }
      let line = Array(text.unicodeScalars)
      var problem = controlProblem(in: line)
      if number <= 2 { problem = problem ?? encodingProblem(in: text) }
      if isStrict { problem = problem ?? visibilityProblem(in: line) ?? gapProblem(in: line) }
      if let problem { throw HiddenCode(line: number, problem: problem) }
      if !line.allSatisfy(\.isASCII) { nonASCIILines.append(number) }
    }
    return nonASCIILines
  }

  /// With a declared encoding such as UTF-7, ordinary letters can end a comment (PEP 263).
  private static func encodingProblem(in line: String) -> String? {
    guard line.utf8.first(where: { !" \t".utf8.contains($0) }) == UInt8(ascii: "#") else { return nil }
    let declaration = #/coding[:=][ \t]*([-_.a-zA-Z0-9]+)/#.matchingSemantics(.unicodeScalar)
    guard let name = line.firstMatch(of: declaration).map({ String($0.1) }) else { return nil }
    if ["utf-8", "utf8", "utf_8", "utf-8-sig", "ascii", "us-ascii"].contains(name.lowercased()) { return nil }
    return "declares the encoding \(name.shown()); remove that comment, and save the file as UTF-8"
  }

  /// These characters move the cursor, reorder the text, or begin a line for either Python or an editor alone.
  private static func controlProblem(in line: [Unicode.Scalar]) -> String? {
    // A form feed on a line of its own separates pages. Elsewhere, it resets the indentation.
    if line == ["\u{0C}"] { return nil }
    let kinds: [Unicode.GeneralCategory] = [.control, .lineSeparator, .paragraphSeparator]
    let control = line.first { scalar in
      if scalar == "\t" || " "..."~" ~= scalar { return false }
      return scalar.properties.isBidiControl || kinds.contains(scalar.properties.generalCategory)
    }
    return control.map { "has the control character \(nameAndAdvice($0))" }
  }

  private static func visibilityProblem(in line: [Unicode.Scalar]) -> String? {
    let invisible = line.first {
      !$0.isASCII && ($0.properties.isDefaultIgnorableCodePoint || String($0).sanitized != String($0))
    }
    return invisible.map { "has the invisible character \(nameAndAdvice($0))" }
  }

  /// After more blank columns, code may be off the screen, or the rest of a comment may look like the next line.
  private static let maxGapColumns = 72
  private static let tabColumns = 8

  private static func gapProblem(in line: [Unicode.Scalar]) -> String? {
    var columns = 0
    for scalar in line {
      if scalar.properties.isWhitespace {
        columns += scalar == "\t" ? tabColumns : 1
      } else if columns > maxGapColumns {
        return "continues after \(columns) blank columns; leave at most \(maxGapColumns)"
      } else {
        columns = 0
      }
    }
    return nil
  }

  private static func nameAndAdvice(_ scalar: Unicode.Scalar) -> String {
    let name = String(format: "U+%04X", scalar.value)
    let escape = String(format: scalar.value > 0xFFFF ? "\\U%08x" : "\\u%04x", scalar.value)
    return "\(name); remove it, or in a string write \(escape)"
  }
}
