import ByzKeys
import ByzNumerics
import ByzPOSIX
import ByzProtocol
import ByzSystem
import ByzTopology
import Foundation
import TestSupport

@testable import ByzRecord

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

  func signer(of node: NodeID, at site: String, in topology: Topology) -> FileSigner {
    FileSigner(of: node, in: topology, directory: self[site], key: key(of: node))
  }

  /// Writes the files of a node that ends after `steps`, without a list. All parameters of its model are `value`.
  func write(_ node: NodeID, at site: String, in topology: Topology, steps: Int = 3, value: Float = 1) throws {
    let record = try NodeRecord(of: node, in: topology, directory: self[site])
    let model = Vector([value, value, value, value])
    for step in 0..<steps {
      record.note(
        node.role == .server
          ? .updated(step: step + 1, parameters: model, contributors: [.worker(0)], selected: [.worker(0)])
          : .estimated(step: step, loss: 1, contributors: [.server(0)]))
    }
    _ = try record.finish(
      steps == 3 ? .completed : .interrupted, reason: nil, traffic: TrafficCounters(),
      checkpoints: node.role == .server ? [Checkpoint(step: steps, model: model)] : [])
  }

  func append(_ text: String, to path: String) throws {
    try OwnedDescriptor.appending(to: path).write(contentsOf: Data(text.utf8))
  }

  /// Collects the directories of `sites` into that of `result`.
  func collect(_ sites: [String], in topology: Topology, into result: String = "whole") throws
    -> (summary: RunSummary, messages: String)
  {
    let path = root["\(result).txt"]
    let output = try OwnedDescriptor.appending(to: path)
    let display = Display(isQuiet: true, output: FileHandle(fileDescriptor: output.rawValue))
    let collection = try RunCollection(
      topology, from: sites.map { self[$0].path }, into: self[result], display: display)
    return (try collection.run(), try String(contentsOfFile: path, encoding: .utf8))
  }
}
