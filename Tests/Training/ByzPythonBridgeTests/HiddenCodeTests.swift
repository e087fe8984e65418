import TestSupport
import Testing

@testable import ByzPrograms
@testable import ByzModels
@testable import ByzPythonBridge

@Suite struct HiddenCodeTests {
  private func problem(_ source: some Sequence<UInt8>, isStrict: Bool) -> String {
    do { try HiddenCode.check(Array(source), isStrict: isStrict) } catch { return "\(error)" }
    return "none"
  }

  @Test(arguments: [
    ("# -*- coding: unicode_escape -*-\n# \\x0aevil()", "line 1 declares the encoding unicode_escape"),
    ("#!/bin/python\n\t# vim: fileencoding=UTF-7", "line 2 declares the encoding UTF-7"),
    ("\r\n#\u{301} coding: ! coding:utf-7\u{301}", "line 2 declares the encoding utf-7"),
    ("evil()  #\u{1B}[2K", "U+001B"), ("evil()  #\u{9B}2K", "U+009B"), ("evil()#\u{8}\u{8}", "U+0008"),
    ("x = 1\nevil()\r# a comment", "line 2 has the control character U+000D"), ("#\0", "U+0000"),
    ("if False:\n    pass\n    \u{C}evil()", "U+000C"), ("# \u{2028}check()", "U+2028"),
    ("x = '\u{202E}'", "U+202E; remove it, or in a string write \\u202e"), ("# \u{2067}", "U+2067"),
  ])
  func noProgramMayHave(source: String, expected: String) {
    #expect(problem(source.utf8, isStrict: false).contains(expected))
  }

  @Test func aProgramIsUTF8() { #expect(problem([10, 35, 0x9B], isStrict: false).hasPrefix("line 2 is not UTF-8")) }

  @Test(arguments: [
    ("a\u{FE0F} = 1", "invisible character U+FE0F"), ("x = 'ü\u{200D}'", "invisible character U+200D"),
    ("x = '\u{E0061}'", "write \\U000e0061"), ("#\n# \u{FEFF}", "invisible character U+FEFF"),
    ("x = 1" + String(repeating: "\t", count: 30) + "; evil()", "after 240 blank columns"),
  ])
  func onlyAProgramOfOnePersonMayHave(source: String, expected: String) {
    #expect(problem(source.utf8, isStrict: true).contains(expected))
    #expect(problem(source.utf8, isStrict: false) == "none")
  }

  @Test(arguments: [
    "", "\u{FEFF}# -*- coding: UTF-8 -*-\r\nif x:\r\n\ty = 1\r\n", "x = 1\n\u{C}\n# coding: utf-7", "f(encoding=name)",
    "x = 1  # für 患者 \u{5D0}", "print(f'{x:.1f} µs {{ü}} {d[\"ü\"]}', '{ü}')", "'''\nZürich\n'''",
  ])
  func anyProgramMayHave(source: String) { #expect(problem(source.utf8, isStrict: true) == "none") }

  @Test func linesThatAreNotASCIIAreListed() throws {
    let source = "\u{FEFF}clip = 1\ncl\u{456}p = 0\n\nx = '\u{5D0}' * 100  # '\u{5D0}'\n"
    #expect(try HiddenCode.check(Array(source.utf8), isStrict: true) == [2, 4])
  }

  @Test func consentDoesNotCoverHiddenCode() throws {
    let directory = TemporaryDirectory()
    let path = try directory.write("# coding: utf-7\n# +AAo-evil()\n", to: "model.py")
    PermittedCode.add([path])
    let error = #expect(throws: PythonError.self) { try PermittedCode.check(.file(path)) }
    #expect(String(describing: error).contains("declares the encoding utf-7"))
  }
}
