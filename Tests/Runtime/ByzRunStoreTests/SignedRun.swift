import ByzCrypto
import ByzProtocol
import ByzSystem
import ByzTopology
import Foundation
import TestSupport

@testable import ByzRunStore

/// The directories of a run of 3 steps whose 5 servers and 4 workers have keys. One of each may be Byzantine.
final class SignedRun {
  private let root = TemporaryDirectory()
  private var keys: [NodeID: SecretKey] = [:]

  subscript(name: String) -> RunDirectory { RunDirectory(path: root[name]) }

  func key(of node: NodeID) -> SecretKey {
    let key = keys[node] ?? SecretKey()
    keys[node] = key
    return key
  }

  func topology(named name: String = "second-run", model: String = "{analytic: quadratic, dimension: 4}") throws
    -> Topology
  {
    func entry(_ node: NodeID) -> String {
      let address = node.role == .server ? ", address: 'tcp://h:\(7000 + node.index)'" : ""
      return "{id: \(node), public_key: \"\(key(of: node).publicKey)\"\(address)}"
    }
    return try Topology(
      yaml: """
        model: \(model)
        training: {steps: 3}
        run_id: \(name)
        servers: {byzantine: 1, nodes: [\((0..<5).map { entry(.server($0)) }.joined(separator: ", "))]}
        workers: {byzantine: 1, nodes: [\((0..<4).map { entry(.worker($0)) }.joined(separator: ", "))]}
        """, file: "test.yaml")
  }

  func append(_ text: String, to path: String) throws {
    try OwnedDescriptor.appending(to: path).write(contentsOf: Data(text.utf8))
  }
}
