import Foundation
import TestSupport
import Testing

@testable import ByzLaunch

/// The program that is copied to a host.
@Suite struct ProgramBundleTests {
  private let temporary = TemporaryDirectory()

  /// A user ID from here may belong to another user there, who could then change programs that root runs. Only as
  /// root does this test detect that tar keeps owners.
  @Test func unpackedFilesBelongToTheRemoteAccount() throws {
    #expect(try said(by: "stat -c %u \"$0\"") { $0 } == "\(ProgramBundle.request)\(geteuid())\n")
  }

  /// The program compares the paths, to keep these libraries from Python.
  @Test func libraryPathsHaveNoLinks() throws {
    let said = try said(by: "cd \"${0%/*}\"; [ \"$LD_LIBRARY_PATH\" = \"$(pwd -P)/lib\" ] && echo alike") { home in
      try FileManager.default.createSymbolicLink(atPath: "\(home)/link", withDestinationPath: home)
      return "\(home)/link"
    }
    #expect(said == "\(ProgramBundle.request)alike\n")
  }

  @Test func theLibraryPathOfTheHostIsKept() throws {
    let said = try said(by: "echo \"${LD_LIBRARY_PATH#*/lib}\"", setting: ["LD_LIBRARY_PATH=/opt/cuda"]) { $0 }
    #expect(said == "\(ProgramBundle.request):/opt/cuda\n")
  }

  @Test(arguments: [true, false]) func aHostOfAnotherArchitectureNeedsItsOwnProgram(isInstalled: Bool) throws {
    try temporary.write("#!/bin/sh\necho riscv64\n", to: "scripts/uname")
    if isInstalled { try temporary.write("#!/bin/sh\necho installed \"$@\"\n", to: "scripts/byzsgd") }
    try run(["sh", "-c", "cd && mkdir bin && install scripts/* bin && ln -s /bin/sh bin"], in: temporary.path)
    let command = ProgramBundle(name: "x", archive: Data()).command(serving: "run")
    let withStatus = ["PATH=\(temporary["bin"])", "sh", "-c", "\"$@\" 2>&1; echo status $?", "sh"]
    let output = try run(withStatus + command, in: temporary.path)
    if isInstalled {
      #expect(output == "installed host run\nstatus 0\n")
    } else {
      #expect(output.hasPrefix("this host is riscv64, and cannot run the launcher's byzsgd"))
      #expect(output.hasSuffix("a Debian package on any riscv64 host\nstatus 126\n"))
    }
  }

  @Test func versionsThatNothingUsesAreRemoved() throws {
    let manager = FileManager.default
    let cache = URL(filePath: temporary.path).resolvingSymlinksInPath()
    func digest(_ digit: Character) -> String { String(repeating: digit, count: 16) }
    let now = Date()
    let running = digest("a")
    let marked = digest("b")
    let arriving = digest("c") + ".12"
    let hours = [running: 2.0, marked: 0.5, arriving: 2, "settings": 99, digest("d"): 2, digest("e") + ".13": 25]
    for (name, age) in hours {
      let path = "\(cache.path)/\(name)"
      try manager.createDirectory(atPath: path, withIntermediateDirectories: true)
      // Another process copies it: a child of this one could inherit the open file, which then cannot be executed.
      try run(["cp", "/bin/sh", "\(path)/byzsgd"], in: path)
      try manager.setAttributes([.modificationDate: now - age * 3_600], ofItemAtPath: path)
    }
    let process = Process()
    let input = Pipe()
    process.executableURL = cache.appending(path: "\(running)/byzsgd")
    process.standardInput = input
    try process.run()
    ProgramCache(directory: cache).removeUnused(now: now)
    kill(process.processIdentifier, SIGKILL)
    process.waitUntilExit()
    #expect(try manager.contentsOfDirectory(atPath: cache.path).sorted() == [running, marked, arriving, "settings"])
  }

  /// The output of a host on which `script` stands in for the program.
  ///
  /// - Parameter relocate: returns the home directory there, from the one of the test.
  private func said(by script: String, setting variables: [String] = [], in relocate: (String) throws -> String) throws
    -> String
  {
    let home = temporary.path
    chmod(try temporary.write("#!/bin/sh\n\(script)\n", to: "packed/byzsgd"), 0o755)
    try run(
      ["tar", "-czf", "\(home)/archive", "--owner=1234", "--group=1234", "-C", "\(home)/packed", "byzsgd"], in: home)
    let bundle = ProgramBundle(name: "x", archive: try Data(contentsOf: URL(filePath: "\(home)/archive")))
    return try run(variables + bundle.command(serving: "run"), in: relocate(home), input: "\(home)/archive")
  }

  @discardableResult
  private func run(_ arguments: [String], in home: String, input: String = "/dev/null") throws -> String {
    let process = Process()
    let output = Pipe()
    process.executableURL = URL(filePath: "/usr/bin/env")
    process.arguments = arguments
    process.environment = ["HOME": home, "PATH": "/usr/bin:/bin"]
    process.standardInput = try FileHandle(forReadingFrom: URL(filePath: input))
    process.standardOutput = output
    try process.run()
    let data = try output.fileHandleForReading.readToEnd() ?? Data()
    process.waitUntilExit()
    #expect(process.terminationStatus == 0, "\(arguments)")
    return String(decoding: data, as: UTF8.self)
  }
}
