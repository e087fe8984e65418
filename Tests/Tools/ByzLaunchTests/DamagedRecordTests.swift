import ByzSystem
import Foundation
import TestSupport
import Testing

@testable import ByzSites
@testable import ByzLaunch

/// A record that cannot be decoded does not count as absent.
@Suite struct DamagedRecordTests {
  private let temporary = TemporaryDirectory()

  @Test func aDamagedAccountRecordIsNamedAndKept() throws {
    let consortium = try Consortium()
    try consortium.exchangeKeys()
    let file = OwnKeys.file(for: consortium.root["beta/keys"])
    defer { unlink(file) }
    try Data("{".utf8).write(to: URL(filePath: file))
    #expect(refusal { try consortium.accept(consortium.propose("first"), isAdopting: true) }.contains(file))
    #expect(FileManager.default.contents(atPath: file) == Data("{".utf8))
  }

  @Test func aRecordWithFewerFieldsIsNotDamaged() throws {
    let file = try temporary.write(#"{"public_keys": ["a"], "terms": "b"}"#, to: "record.json")
    let record = try #require(try JSON.value(OwnKeys.self, savedAt: file))
    #expect(record.publicKeys == ["a"])
    #expect(record.terms == "b")
    #expect(record.accepted.isEmpty)
  }

  @Test func damagedSettingsOfALaunchAreNamed() throws {
    let record = LaunchRecord(name: "test", shell: .ssh, hosts: [])
    let file = try temporary.write("{", to: "\(URL(filePath: record.directory).lastPathComponent).json")
    #expect(refusal { try RemoteShellSettings.saved(for: record, in: temporary.path) }.contains(file))
  }

  @Test func aHostWithADamagedLaunchAndNoOrderNamesTheFile() throws {
    let host = HostDirectory(path: temporary.path)
    #expect(try host.readLaunch() == nil)
    let file = try temporary.write("{", to: "launch.json")
    #expect(refusal { try host.status(isStarting: false) }.contains(file))
  }

  @Test(arguments: HostStatus.Phase.allCases) func aFollowerStopsNoNodesOfAnUnknownLaunch(phase: HostStatus.Phase) {
    let desired = DesiredHostState(launchedAt: 1, goal: .running)
    #expect(desired.step(on: HostStatus(phase: phase), hasOrder: false) == .refuse)
  }
}
