import ByzCrypto
import Foundation
import TestSupport
import Testing

@testable import CommandSupport

/// Which host gets which secret keys, and for how long.
@Suite(.slow, .serialized) struct HostKeysTests {
  private func permissions(_ path: String) throws -> Int? {
    try FileManager.default.attributesOfItem(atPath: path)[.posixPermissions] as? Int
  }

  @Test func eachHostGetsItsOwnSecretsForTheRun() throws {
    let hosts = try Hosts(keys: "keys")
    let run = try hosts.launch("--set", "training.steps=100000")
    #expect(run.waitsForSteps())
    for name in Hosts.names {
      let keys = "\(try hosts.remoteDirectory(name))/keys"
      let own = Hosts.nodes.filter { Hosts.host(of: $0) == name }
      // The nodes add their signing records.
      let sent = try FileManager.default.contentsOfDirectory(atPath: keys).filter { !$0.hasSuffix(".signed") }
      #expect(sent.sorted() == own.map { "\($0).secret" })
      #expect(try permissions(keys) == 0o700)
      for node in own {
        #expect(try permissions("\(keys)/\(node).secret") == 0o600)
        let here = "\(hosts.directory.path)/keys/\(node).secret"
        let there = "\(keys)/\(node).secret"
        #expect(
          try KeyDirectory(path: keys).secretKey(of: node).publicKey
            == KeyDirectory(path: "\(hosts.directory.path)/keys").secretKey(of: node).publicKey)
        #expect(FileManager.default.contentsEqual(atPath: here, andPath: there))
      }
    }
    run.process.interrupt()
    let result = try run.wait()
    #expect(result.status == 130)
    // No secret key is left on the hosts, in the run directory or in the output.
    let secrets = try Hosts.nodes.map {
      try String(contentsOfFile: "\(hosts.directory.path)/keys/\($0).secret", encoding: .utf8).prefix { $0 != "\n" }
    }
    try FileManager.default.removeItem(atPath: "\(hosts.directory.path)/keys")
    for path in try FileManager.default.subpathsOfDirectory(atPath: hosts.directory.path) {
      guard let data = FileManager.default.contents(atPath: "\(hosts.directory.path)/\(path)") else { continue }
      let text = String(decoding: data, as: UTF8.self)
      #expect(!secrets.contains { text.contains($0) }, "\(path)")
    }
    #expect(!secrets.contains { result.errors.contains($0) || result.output.contains($0) })
  }

  /// The run directory of a resumed run may come from an attacker, who knows all public keys.
  @Test func aRunDirectoryDoesNotChooseWhoGetsKeys() throws {
    let hosts = try Hosts(keys: "keys")
    let other = try Hosts(keys: "keys")
    defer { hosts.cleanUp() }
    let launched = try hosts.launch("--set", "training.steps=10").wait()
    try #require(launched.status == 0, "\(launched.errors)")
    func resume(keysOf owner: Hosts, replacing changes: [(String, String)]) throws -> Program.Result {
      let copy = "\(hosts.directory.path)/\(UUID().uuidString)"
      try FileManager.default.copyItem(atPath: hosts.files.path, toPath: copy)
      for path in ["\(copy)/topology.yaml", "\(copy)/hosts.json"] {
        let text = changes.reduce(try String(contentsOfFile: path, encoding: .utf8)) { $0.replacing($1.0, with: $1.1) }
        try text.write(toFile: path, atomically: true, encoding: .utf8)
      }
      return try Program.run(
        "resume", copy, "--keys", "\(owner.directory.path)/keys", "--ssh", hosts.quotedSSH, "--program", Program.path,
        "--set", "training.steps=20")
    }
    func publicKeys(of owner: Hosts) throws -> [String] {
      try Hosts.nodes.map { "\(try KeyDirectory(path: "\(owner.directory.path)/keys").secretKey(of: $0).publicKey)" }
    }
    for refused in [
      // Another host in a run that was launched here, and in one that was not.
      try resume(keysOf: hosts, replacing: [("gamma", "thief")]),
      try resume(keysOf: hosts, replacing: [("gamma", "thief"), ("byzsgd-runs", "byzsgd-runs/x"), ("/x/", "/x")]),
      // The same hosts, and the keys of another run.
      try resume(keysOf: other, replacing: Array(zip(publicKeys(of: hosts), publicKeys(of: other)))),
    ] {
      #expect(refused.status == 64 && refused.errors.contains("decides what the hosts get"), "\(refused)")
    }
    #expect(!FileManager.default.fileExists(atPath: "\(hosts.directory.path)/thief"))
    let own = try resume(keysOf: hosts, replacing: [])
    #expect(own.status == 0, "\(own.errors)")
  }

  /// An archive with a topology may also contain links to the user's keys.
  @Test(arguments: ["keys", "keys/worker-3.secret"]) func keysBehindALinkAreSentOnlyIfNamed(link: String) throws {
    let hosts = try Hosts(keys: "keys")
    let path = "\(hosts.directory.path)/\(link)"
    let own = "\(hosts.directory.path)/own"
    try FileManager.default.moveItem(atPath: path, toPath: own)
    try FileManager.default.createSymbolicLink(atPath: path, withDestinationPath: own)
    let refused = try hosts.launch().wait()
    #expect(refused.status == 64 && refused.errors.contains("\(link) is a symbolic link"), "\(refused)")
    #expect(
      try hosts.launch("--keys", "\(hosts.directory.path)/keys", "--dry-run").wait().output.contains(
        "gamma gets the secret keys of server-2, worker-2, worker-5 from "))
  }

  @Test func missingAndWrongKeysAreNamed() throws {
    let hosts = try Hosts(keys: "secrets")
    let missing = try hosts.launch().wait()
    #expect(missing.status == 64, "\(missing.errors)")
    for node in Hosts.nodes {
      #expect(missing.errors.contains("cannot read the secret key \(hosts.directory.path)/keys/\(node).secret"))
    }
    let keys = "\(hosts.directory.path)/secrets"
    try FileManager.default.removeItem(atPath: "\(keys)/worker-6.secret")
    _ = try KeyDirectory(path: keys).makeSecretKey(of: "worker-6")
    let wrong = try hosts.launch("--keys", keys).wait()
    #expect(
      wrong.status == 64
        && wrong.errors.hasPrefix("byzsgd: the secret key \(keys)/worker-6.secret does not match "),
      "\(wrong.errors)")
    #expect(!FileManager.default.fileExists(atPath: hosts.files.path))
  }

  /// Links on one host are also protected if the topology has keys.
  @Test func launchHereReadsKeys() throws {
    let hosts = try Hosts(keys: "secrets")
    let without = try Program.run("launch", hosts.topology, "--quiet", "--run-directory", hosts.files.path)
    #expect(without.status == 64 && without.errors.contains("keys/server-0.secret"), "\(without.errors)")
    let result = try Program.run(
      "launch", hosts.topology, "--keys", "\(hosts.directory.path)/secrets", "--quiet", "--run-directory",
      hosts.files.path)
    #expect(result.status == 0, "\(result.errors)")
    #expect(try hosts.files.summary().outcome == .completed)
  }

  /// A lone node reports the nodes that it waits for, and why.
  @Test func aWaitingNodeNamesSilentPeers() throws {
    let hosts = try Hosts(keys: "keys")
    let node = try Running(["node", "worker-0", hosts.topology, "--run-directory", hosts.files.path])
    #expect(
      node.waits(
        for:
          "needs 4 of 5 servers; all peers are silent: check the network of this host, and whether the other nodes "
          + "run: server-0 refuses connections"
      ))
    #expect(node.waits(for: "(tcp://127.0.0.1:"))
    node.process.interrupt()
    #expect(try node.wait().status == 130)
  }
}
