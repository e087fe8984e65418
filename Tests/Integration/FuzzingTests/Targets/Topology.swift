import ByzCrypto
import ByzGrid
import ByzReport
import ByzSchema
import Foundation

@testable import ByzHistory
@testable import ByzTopology

extension FuzzTarget {
  /// The text of a topology. `check` must be able to explain an accepted one, and writing and reading it must give the
  /// same.
  static let topology = FuzzTarget(name: "topology", seeds: { try topologyTexts() + [Array(listed.utf8)] }) {
    input in
    guard let text = String(validating: input, as: UTF8.self) else { return }
    // A report reads all Python files beside the topology's program, so this is not in the clone.
    let file = "/nonexistent/topology.yaml"
    let topology: Topology
    do throws(TopologyError) {
      topology = try Topology(yaml: text, file: file)
    } catch {
      return try check(error, in: [file])
    }
    let yaml = topology.yaml
    do {
      let again = try Topology(yaml: yaml, file: "elsewhere/again.yaml")
      try demand(
        again == topology && again.digest == topology.digest, "reading this topology gives another one:\n\(yaml)")
      try demand(again.yaml == yaml, "reading and writing this topology changes it:\n\(yaml)")
    } catch let error as TopologyError {
      throw Finding(description: "\(error)\nfor the topology\n\(yaml)")
    }
    try demand(!TopologyReport(topology, file: file).text.isEmpty, "the report is empty")
    try demand(!TopologyReport(topology, file: file).overview.isEmpty, "the overview is empty")
  }

  /// The text of a grid, always for the same topology.
  static let grid = FuzzTarget(name: "grid", seeds: { try texts(in: "topologies/grids") }) { input in
    guard let text = String(validating: input, as: UTF8.self) else { return }
    do {
      let grid = try Grid(yaml: text, file: "grid.yaml", varying: varied)
      let count = grid.axes.reduce(1) { $0 * $1.values.count }
      // Larger grids would only take longer.
      guard count <= 20 else { return }
      let combinations = try grid.combinations()
      try demand(combinations.count == count, "there are \(combinations.count) combinations instead of \(count)")
      try demand(Set(combinations.map(\.labels)).count == count, "two combinations have the same labels")
    } catch let error as TopologyError {
      try check(error, in: ["grid.yaml", "/"])
    }
  }

  /// The text of a topology, to which public keys are added. `inserting` itself checks that nothing else changes.
  static let draft = FuzzTarget(name: "draft", seeds: { [Array(listed.utf8), Array(lines.utf8)] }) { input in
    guard let text = String(validating: input, as: UTF8.self),
      let draft = try? TopologyDraft(yaml: text, file: "topology.yaml")
    else { return }
    let lacking = draft.topology.nodes.filter { $0.value.publicKey == nil }.keys.sorted()
    let keys = lacking.enumerated().map { index, id in
      (id, SecretKey(seed: (0..<32).map { UInt8(truncatingIfNeeded: 3 * index + $0) })?.publicKey)
    }
    do {
      let result = try draft.inserting(Dictionary(uniqueKeysWithValues: keys).compactMapValues(\.self))
      try demand(!lacking.isEmpty || result == text, "no key was missing, but the text changed to\n\(result)")
    } catch let error as TopologyError {
      try check(error, in: ["topology.yaml"])
    }
  }

  /// The built-in jobs, and the topologies of the examples in Python.
  private static func topologyTexts() throws -> [[UInt8]] {
    let examples = ["clinics", "digits", "flower", "images", "language", "text"]
    let directories = ["topologies"] + examples.map { "topologies/examples/\($0)" }
    return try directories.flatMap { try texts(in: $0) }
  }

  /// The project's own topologies or grids.
  private static func texts(in directory: String) throws -> [[UInt8]] {
    let root = URL(filePath: #filePath).appending(path: "../../../../..").standardized
    let files = try FileManager.default.contentsOfDirectory(
      at: root.appending(path: directory), includingPropertiesForKeys: nil)
    return try files.filter { $0.pathExtension == "yaml" }.map { try Array(Data(contentsOf: $0)) }
  }

  /// Has all fields that a node can have.
  private static let listed = """
    name: listed
    seed: 7
    model: {architecture: logistic}
    data: {dataset: mnist, path: /data}
    protocol: synchronous
    training: {precision: float32, aggregation: {rule: krum, before: [nnm]}}
    servers:
      nodes:
        - {id: server-0, host: ada@alpha, address: "tcp://alpha:7000", bind: "tcp://*:7000", data: "/a b", bus: \
    "tcp://alpha:8000"}
    workers:
      byzantine: 1
      nodes: [{id: worker-0, host: beta}, {id: worker-1}, {id: worker-2, data: x}, {id: 'worker-3'}]
    quorum: {grace_ms: 50}
    faults: {worker-0: "little-is-enough:search=1 + slow:ms=5"}
    simulation: {delay_ms: {from: 0.1, to: 1.0}, gradient_ms: 1}
    """

  private static let lines = """
    model: {analytic: quadratic}
    servers:
      nodes:
        - id: server-0   # the only one
          address: ipc:///tmp/s
    workers:
      nodes:
      - host: beta
        id: "worker-0"
      - id: worker-1
      - id: worker-2
    """

  private static let varied = """
    model: {analytic: quadratic, dimension: 3}
    training: {steps: 20, batch: 8, momentum: {coefficient: 0.9}}
    servers: {count: 5, byzantine: 1}
    workers: {count: 7, byzantine: 2}
    faults: {worker-5: reversed}
    """

  /// Requires a single line for each problem, which begins with its location.
  private static func check(_ error: TopologyError, in files: [String]) throws {
    try demand(!error.problems.isEmpty, "the error has no problems")
    for line in error.problems {
      try demand(
        files.contains { line.hasPrefix($0) } && !line.contains("\n"),
        "'\(line)' does not begin with a place, or has several lines")
    }
  }
}
