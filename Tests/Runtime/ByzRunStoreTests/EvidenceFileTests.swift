import ByzCrypto
import ByzProtocol
import ByzTopology
import ByzTransport
import Foundation
import TestSupport
import Testing

@testable import ByzRunStore

/// Anyone with the run's topology can verify a proof, and forging one needs the node's key.
@Suite struct EvidenceFileTests {
  private let keys: [NodeID: SecretKey]
  private let topology: Topology
  private let temporary = TemporaryDirectory()
  private var directory: RunDirectory { RunDirectory(path: temporary["run"]) }

  init() throws {
    let nodes = (0..<5).map(NodeID.server) + (0..<4).map(NodeID.worker)
    keys = Dictionary(uniqueKeysWithValues: nodes.map { ($0, SecretKey()) })
    topology = try Self.topology(keys)
  }

  private static func topology(_ keys: [NodeID: SecretKey], runID: String = "null") throws -> Topology {
    func list(_ role: Role) -> String {
      keys.filter { $0.key.role == role }.sorted { $0.key < $1.key }.map { node, key in
        let address = role == .server ? ", address: 'tcp://h:\(7000 + node.index)'" : ""
        return "\n    - {id: \(node), public_key: \"\(key.publicKey)\"\(address)}"
      }.joined()
    }
    return try Topology(
      yaml: """
        model: {analytic: quadratic}
        run_id: \(runID)
        servers:
          byzantine: 1
          nodes:\(list(.server))
        workers:
          byzantine: 1
          nodes:\(list(.worker))
        """, file: "test.yaml")
  }

  /// The statement of `node` about its momentum of `step`; `number` stands for the vector.
  private func momentum(of node: NodeID, step: Int, _ number: UInt64, by signer: NodeID? = nil) -> SignedStatement {
    KeySigner(
      LinkKeys(secretKey: keys[signer ?? node]!, publicKeys: topology.publicKeys), run: topology.digest
    ).sign(Statement(by: node, of: .vector(.momentum, step: step), .init(SIMD4(number, 2, 3, .max))))
  }

  private func objection(_ path: String, in topology: Topology) -> String? {
    do {
      _ = try EvidenceFile.read(path).check(in: topology)
      return nil
    } catch { return "\(error)" }
  }

  @Test func anyoneCanVerifyAProof() throws {
    let evidence = try #require(
      Evidence(momentum(of: .worker(3), step: 12, 7), momentum(of: .worker(3), step: 12, 8)))
    for node in [NodeID.server(0), .worker(1)] {
      try FileManager.default.createDirectory(
        atPath: directory.nodeDirectory(of: node), withIntermediateDirectories: true)
      try directory.write(evidence, of: node, in: topology)
    }
    let conviction = try #require(directory.convictions(in: topology).first)
    #expect(directory.convictions(in: topology).count == 1)
    #expect(conviction.sentence == "worker-3 signed two different vectors as its momentum of step 12")
    #expect(conviction.provenTo == ["server-0", "worker-1"])
    let path = "\(directory.path)/\(try #require(conviction.proof))"
    #expect(try EvidenceFile.read(path).check(in: topology) == evidence)

    #expect(objection(path, in: try Self.topology(keys, runID: "second-run"))?.contains("another run") == true)
    var others = keys
    others[.worker(3)] = SecretKey()
    #expect(objection(path, in: try Self.topology(others))?.contains("another run") == true)

    // Every digit matters.
    let text = try String(contentsOfFile: path, encoding: .utf8)
    for character in Set("0123456789abcdef") {
      var digits = Array(text)
      guard let index = digits.lastIndex(of: character) else { continue }
      digits[index] = character == "0" ? "1" : "0"
      try String(digits).write(toFile: path, atomically: true, encoding: .utf8)
      #expect(objection(path, in: topology) == "worker-3 has not signed both vectors")
    }
  }

  /// Contradicting statements without the node's signature, and signed statements about different things.
  @Test func invalidProofs() throws {
    let forged = try #require(
      Evidence(
        momentum(of: .worker(3), step: 12, 7), momentum(of: .worker(3), step: 12, 8, by: .worker(1))))
    try FileManager.default.createDirectory(
      atPath: directory.nodeDirectory(of: .server(0)), withIntermediateDirectories: true)
    try directory.write(forged, of: .server(0), in: topology)
    let path = directory.evidence(against: .worker(3), of: .server(0))
    #expect(objection(path, in: topology) == "worker-3 has not signed both vectors")
    #expect(directory.convictions(in: topology).isEmpty)
    #expect(Evidence(momentum(of: .worker(3), step: 12, 7), momentum(of: .worker(3), step: 13, 8)) == nil)
    #expect(Evidence(momentum(of: .worker(3), step: 12, 7), momentum(of: .worker(3), step: 12, 7)) == nil)

    func change(_ old: String, _ new: String) throws -> String? {
      let text = try String(contentsOfFile: path, encoding: .utf8)
      #expect(text.contains(old), "\(text)")
      let changed = "\(directory.path)/changed.json"
      try text.replacing(old, with: new).write(toFile: changed, atomically: true, encoding: .utf8)
      return objection(changed, in: topology)
    }
    #expect(try change("worker-3", "worker-9") == "there is no node 'worker-9' in the topology")
    #expect(try change("\"momentum\"", "\"beginning\"") == "it does not name two vectors of one kind")
    #expect(try change("\"step\"", "\"steps\"")?.contains("is not a proof") == true)
    #expect(
      objection("/nowhere/evidence.json", in: topology)
        == "cannot read /nowhere/evidence.json: No such file or directory")
  }
}
