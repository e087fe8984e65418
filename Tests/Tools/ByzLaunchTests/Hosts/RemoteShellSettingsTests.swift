import Foundation
import TestSupport
import Testing

@testable import ByzLaunch

/// The saved ways to reach hosts.
@Suite struct RemoteShellSettingsTests {
  private let temporary = TemporaryDirectory()

  /// Another run, perhaps of another user, does not get these settings.
  @Test func eachRunHasItsOwnSettings() throws {
    let directory = temporary["settings"]
    let settings = RemoteShellSettings(ssh: "ssh -F 'my file'", program: nil)
    let record = LaunchRecord(name: "test", shell: .ssh, hosts: [])
    let other = LaunchRecord(name: "test", shell: .ssh, hosts: [])
    #expect(try RemoteShellSettings.saved(for: record, in: directory) == nil)
    try settings.save(for: record, in: directory)
    #expect(try RemoteShellSettings.saved(for: record, in: directory) == settings)
    #expect(try RemoteShellSettings.saved(for: other, in: directory) == nil)
    // A resumed run keeps its directory.
    let resumed = LaunchRecord(name: "test", shell: .ssh, hosts: [], resuming: record)
    #expect(try RemoteShellSettings.saved(for: resumed, in: directory) == settings)
  }

  @Test func theOldestFilesAreRemoved() throws {
    for (index, name) in ["b.gz", "a.gz", "c.gz", "old.txt"].enumerated() {
      let path = try temporary.write("", to: name)
      try FileManager.default.setAttributes(
        [.modificationDate: Date(timeIntervalSince1970: 1_000_000 + Double(index))], ofItemAtPath: path)
    }
    try ProgramBundle.removeOldFiles(in: URL(filePath: temporary.path), withExtension: "gz", keeping: 2)
    #expect(
      try FileManager.default.contentsOfDirectory(atPath: temporary.path).sorted() == ["a.gz", "c.gz", "old.txt"])
  }
}
