import Foundation
import TestSupport
import Testing

@testable import ByzLaunch

@Suite(.slow) struct LoginShellTests {
  /// The command that copies this program to a host has quotes and several lines.
  @Test(arguments: ["sh", "tcsh", "fish", "zsh"]) func wordsAreQuotedForEveryLoginShell(shell: String) throws {
    let words = [
      "plain", "two words", "it's", "'\u{301};x", "$HOME `x` \"y\"", "", "*", "~", "a\nb", "-n", "a!b", "a\\",
    ]
    let process = Process()
    let output = Pipe()
    process.executableURL = URL(filePath: "/usr/bin/env")
    process.arguments = [shell, "-c", RemoteShell.line(running: ["printf", "%s|"] + words)]
    process.standardOutput = output
    try process.run()
    let data = try output.fileHandleForReading.readToEnd() ?? Data()
    process.waitUntilExit()
    #expect(String(decoding: data, as: UTF8.self) == words.map { "\($0)|" }.joined())
  }
}
