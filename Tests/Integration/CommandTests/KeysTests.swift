import ByzCrypto
import ByzProtocol
import ByzTopology
import Foundation
import TestSupport
import Testing

@testable import CommandSupport

/// `byzsgd keys`, `byzsgd init`, and the keys of `byzsgd node`, by hand as users do.
@Suite(.slow) struct KeysTests {
  let directory = TemporaryDirectory()
  var topology: String { directory["topology.yaml"] }

  private func write(_ servers: String, workers: String = "{id: worker-0}") throws {
    try directory.write(
      """
      model: {analytic: quadratic}
      training: {steps: 5}
      servers: {nodes: [\(servers)]}
      workers: {nodes: [\(workers)]}  # mine
      """, to: "topology.yaml")
  }

  private func content() throws -> String { try String(contentsOfFile: topology, encoding: .utf8) }

  @Test func oneNode() throws {
    let keys = "\(directory.path)/keys"
    let first = try Program.run("keys", "--node", "worker-3", "--keys", keys)
    let key = try KeyDirectory(path: keys).secretKey(of: "worker-3").publicKey
    #expect(first.status == 0 && first.output == "public_key: \"\(key)\"\n")
    #expect(
      first.errors.contains("created the secret key \(keys)/worker-3.secret")
        && first.errors.contains("keep it on this host"))
    // Its output is valid in a topology.
    let pasted = "{id: worker-0, \(first.output.dropLast())}"
    try write("{id: server-0, public_key: \"\(SecretKey().publicKey)\", address: 'tcp://h:1'}", workers: pasted)
    #expect(try TopologyFile(path: topology).read().publicKeys[.worker(0)] == key)

    let second = try Program.run("keys", "--node", "worker-3", "--keys", keys)
    #expect(second.status == 0 && second.output == first.output)
    #expect(second.errors == "\(keys)/worker-3.secret already exists; this is its public key\n")
    let secret = try String(contentsOfFile: "\(keys)/worker-3.secret", encoding: .utf8).prefix { $0 != "\n" }
    #expect(!first.errors.contains(secret))
  }

  @Test func aWholeTopology() throws {
    let theirs = SecretKey().publicKey
    try write("{id: server-0, address: 'tcp://h:1'}, {id: server-1, address: 'tcp://h:2', public_key: \"\(theirs)\"}")
    let keys = KeyDirectory(path: "\(directory.path)/keys")
    _ = try keys.makeSecretKey(of: "worker-0")
    let first = try Program.run("keys", topology)
    #expect(first.status == 0 && first.errors.isEmpty, "\(first.errors)")
    #expect(
      first.output == """
        server-0: created \(keys.path)/server-0.secret, and added its public key to \(topology)
        server-1: skipped; \(topology) has its public key, but there is no \(keys.path)/server-1.secret
        worker-0: added the public key of \(keys.path)/worker-0.secret to \(topology)

        """)
    let text = try content()
    #expect(text.hasSuffix("  # mine"))
    let check = try Program.run("check", "--all", topology)
    #expect(check.status == 0, "\(check.errors)")
    let second = try Program.run("keys", topology)
    #expect(
      second.status == 0 && second.output.hasSuffix("nothing to do: every node has its public key in \(topology)\n"))
    #expect(try content() == text)
  }

  /// Each owner in turn adds the keys of its nodes.
  @Test func someNodesOfATopology() throws {
    try write("{id: server-0, address: 'tcp://h:1'}, {id: server-1, address: 'tcp://h:2'}")
    let one = "\(directory.path)/one"
    let other = "\(directory.path)/other"
    let first = try Program.run("keys", topology, "--node", "server-0", "--node", "worker-0", "--keys", one)
    #expect(first.status == 0 && first.output.contains("server-1: has no public key in"), "\(first.errors)")
    #expect(try Program.run("check", topology).output.contains("digest: not known: "))
    let second = try Program.run("keys", topology, "--node", "server-1", "--keys", other)
    #expect(second.status == 0 && second.output.contains("worker-0: skipped"), "\(second.errors)")
    let read = try TopologyFile(path: topology).read()
    #expect(try read.publicKeys[.server(1)] == KeyDirectory(path: other).secretKey(of: "server-1").publicKey)
    #expect(try read.publicKeys[.worker(0)] == KeyDirectory(path: one).secretKey(of: "worker-0").publicKey)
    let third = try Program.run("keys", topology, "--node", "server-1", "--keys", other)
    #expect(third.output.hasSuffix("nothing to do: each of these nodes has its public key in \(topology)\n"))
  }

  @Test func keysAreNotUsedWithSecurityNone() throws {
    try write("{id: server-0, address: 'tcp://h:1'}")
    try directory.write(try content() + "\nsecurity: none\n", to: "topology.yaml")
    let result = try Program.run("keys", topology)
    #expect(result.status == 0 && result.errors.contains("contains security: none, so its keys are not used"))
  }

  @Test func wrongUsage() throws {
    let other = SecretKey().publicKey
    try write("{id: server-0, address: 'tcp://h:1', public_key: \"\(other)\"}")
    let secret = try KeyDirectory(path: "\(directory.path)/keys").makeSecretKey(of: "server-0").publicKey
    let mnist = "\(Repository.root)/topologies/mnist.yaml"
    for (arguments, message) in [
      (["keys"], "keys: give a topology, or --node ID, or both"),
      (["keys", topology, "--node", "server-7"], "there is no node 'server-7' in \(topology)"),
      (["keys", "--node", "server-01"], "--node 'server-01': must be a node such as server-0"),
      (["keys", "--node", "../server-0"], "--node '../server-0': must be a node such as server-0"),
      (["keys", "--node", "server-0", "--keys", ""], "--keys is empty"),
      (["keys", "--node", "server-0", "--keys", "/nowhere/at/all"], "cannot create /nowhere/at/all: No such file"),
      (["keys", "--node", "server-0", "--keys", topology], "Not a directory"),
      (["keys", mnist], "servers: list the nodes"),
      (["keys", "/nowhere/t.yaml"], "cannot read /nowhere/t.yaml: no such file"),
      (["keys", topology], "its public key is \(secret), but the topology lists \(other)"),
    ] {
      let result = try Running(arguments).wait()
      #expect(result.status == 64 && result.output.isEmpty, "\(arguments)")
      #expect(result.errors.contains(message), "\(result.errors)")
    }
  }

  /// A node needs its secret key to authenticate itself.
  @Test func aNodeNeedsItsKey() throws {
    let mine = SecretKey().publicKey
    let listed = SecretKey().publicKey
    try write(
      "{id: server-0, address: 'tcp://127.0.0.1:1', public_key: \"\(listed)\"}",
      workers: "{id: worker-0, public_key: \"\(mine)\"}")
    func node(_ arguments: String...) throws -> Program.Result {
      let result = try Running(["node", "server-0", topology, "--run-directory", "\(directory.path)/run"] + arguments)
        .wait()
      #expect(result.status == 64 && !FileManager.default.fileExists(atPath: "\(directory.path)/run"))
      return result
    }
    let keys = KeyDirectory(path: "\(directory.path)/keys")
    #expect(try node().errors.contains("cannot read the secret key \(keys.file(of: "server-0")): No such file"))
    #expect(try node("--keys", "/elsewhere").errors.contains("cannot read the secret key /elsewhere/server-0.secret"))
    let wrong = try keys.makeSecretKey(of: "server-0").publicKey
    #expect(
      try node().errors
        == "byzsgd: the secret key \(keys.file(of: "server-0")) does not match \(topology): its public key is "
        + "\(wrong), but the topology lists \(listed) for server-0; replace the secret key, or correct all copies of "
        + "the topology\n")
    #expect(chmod(keys.file(of: "server-0"), 0o640) == 0)
    #expect(try node().errors.contains("other users can read the secret key"))
    #expect(try node("--keys", "").errors.contains("--keys is empty"))
  }
}

@Suite(.slow) struct InitTests {
  let directory = TemporaryDirectory()
  var path: String { directory["topology.yaml"] }

  @Test func fromNothingToATopologyWithKeys() throws {
    let result = try Program.run(
      "init", "--host", "alpha", "--host", "ada@beta", "--servers", "5", "--workers", "7", "--data",
      "\(Repository.root)/Datasets/mnist", "--output", path)
    #expect(result.status == 0 && result.errors.isEmpty, "\(result.errors)")
    for part in [
      "created \(path): 5 servers (1 may be Byzantine) and 7 workers (2 may be Byzantine) on 2 hosts",
      "byzsgd keys \(path)", "byzsgd check \(path)", "byzsgd node server-0 \(path)", "--over ssh",
    ] {
      #expect(result.output.contains(part), "\(result.output)")
    }
    // A topology without keys is not run by accident.
    let unprotected = try Program.run("launch", path)
    #expect(unprotected.status == 64 && unprotected.errors.contains("make keys with byzsgd keys"))
    #expect(try Program.run("keys", path).status == 0)
    let check = try Program.run("check", "--all", path)
    #expect(
      check.status == 0 && check.output.contains("host: \"ada@beta\", address: \"tcp://beta:7001\""), "\(check.errors)")
  }

  @Test func nothingIsOverwritten() throws {
    try directory.write("precious", to: "topology.yaml")
    let result = try Program.run("init", "--host", "alpha", "--servers", "5", "--workers", "7", "--output", path)
    #expect(result.status == 64 && result.output.isEmpty)
    #expect(
      result.errors == "byzsgd: \(path) already exists; choose another file with --output\n")
    #expect(try String(contentsOfFile: path, encoding: .utf8) == "precious")
  }

  @Test(arguments: [
    ("--servers 5 --workers 7", "--host: name at least one host"),
    (
      "--host alpha:22 --servers 5 --workers 7", "--host 'alpha:22': must be HOST or USER@HOST, without a port"
    ),
    ("--host alpha --servers 5 --workers 7 --byzantine-servers 2", "n_ps >= 3 f_ps + 1 does not hold"),
    ("--host alpha --servers 5 --workers 7 --port 65535", "--port 65535: the 5 servers listen at ports"),
    ("--host alpha --servers five --workers 7", "The value 'five' is invalid"),
    ("--host alpha --servers 5 --workers 7 --output /nowhere/t.yaml", "cannot write /nowhere/t.yaml: No such file"),
  ])
  func wrongUsage(options: String, message: String) throws {
    let words = options.split(separator: " ").map(String.init)
    let result = try Running(["init"] + (options.contains("--output") ? words : words + ["--output", path])).wait()
    #expect(result.status == 64 && result.output.isEmpty && result.errors.contains(message), "\(result.errors)")
    #expect(!FileManager.default.fileExists(atPath: path))
  }
}
