import ByzCrypto
import ByzModels
import ByzProtocol
import ByzPythonBridge
import ByzSchema
import ByzText
import Foundation
import Yams

/// A topology's text, into which public keys or the description of a model are inserted. The rest of the text, comments
/// included, stays as it is.
package struct TopologyDraft {
  /// The file's path, for error messages.
  package let path: String
  /// The file's text.
  package let text: String
  /// The text as a topology. It has `security: none`, since some keys may be missing.
  package let topology: Topology

  /// Reads the file at `path`.
  ///
  /// - Parameters:
  ///   - text: the file's text; nil to read the file.
  ///   - path: the file's path, also for error messages.
  ///   - assignments: arguments of `--set`. Like `faults` and `defaults`, they change `topology` and not `text`.
  package init(
    yaml text: String? = nil, file path: String, overriding assignments: [String] = [], faults: [String] = [],
    assuming defaults: [String] = []
  ) throws(TopologyError) {
    self.path = path
    self.text = try TopologyFile(path: path).text(given: text)
    topology = try Topology(
      yaml: self.text, file: path, overriding: assignments, faults: faults, assuming: defaults, isDraft: true)
  }
}

// MARK: - Keys

extension TopologyDraft {
  /// - Throws: if the nodes of a role are counted and not listed, so that they cannot get keys.
  package func checkNodesAreListed() throws(TopologyError) { _ = try nodeEntries() }

  private func nodeEntries() throws(TopologyError) -> [NodeID: Node] {
    let root = try Node.root(of: text, in: path)
    var entries: [NodeID: Node] = [:]
    for role in Role.allCases {
      let section = root?.field("\(role.rawValue)s")
      guard let list = section?.value.field("nodes")?.value.sequence else {
        throw Origin.line(section?.key.mark?.line ?? 1, of: path).error(
          "\(role.rawValue)s: list the nodes with their addresses to give them keys; "
            + "\(executableName) init writes such a topology"
        )
      }
      for node in list {
        if let name = node.field("id")?.value.scalar?.string, let id = NodeID(name.lowercased()) { entries[id] = node }
      }
    }
    return entries
  }

  /// The text with keys for nodes that have none, each after the node's id. `Topology(yaml:file:)` checks whether the
  /// result is complete.
  ///
  /// - Throws: if an entry is written in a way that permits no insertion, or the insertion would change anything else.
  package func inserting(_ keys: [NodeID: PublicKey]) throws(TopologyError) -> String {
    let entries = try nodeEntries()
    let lines = ScalarLines(text)
    let field = "public_key"
    var insertions: [Insertion] = []
    for (id, key) in keys {
      guard let entry = entries[id] else {
        throw Origin.line(1, of: path).error("there is no entry for \(id) to add a key to")
      }
      if let empty = entry.field(field), let value = empty.value.scalar, value.style == .plain,
        Tree.nullWords.contains(value.string)
      {
        throw Origin.line(empty.key.mark?.line ?? 1, of: path).error(
          "public_key is empty; remove it, so that \(executableName) keys can write it, or give \(id)'s key")
      }
      guard let insertion = lines.insertion(of: ["\(field): \"\(key)\""], behind: "id", in: entry) else {
        throw Origin.line(entry.field("id")?.value.mark?.line ?? 1, of: path).error(
          "cannot insert a public key below this id; write the id as id: \(id)")
      }
      insertions.append(insertion)
    }
    let result = lines.inserting(insertions)
    let expected = topology.with { for (id, key) in keys { $0.nodes[id]?.publicKey = key } }
    guard (try? TopologyDraft(yaml: result, file: path).topology) == expected else {
      throw Origin.line(1, of: path).error(
        "cannot insert keys into these lists of nodes; write each node as {id: \(NodeID.server(0)), ...}, or add each "
          + "public_key by hand"
      )
    }
    return result
  }
}

// MARK: - The description of a model

extension TopologyDraft {
  /// The text with the description, after the program's path or in place of an earlier description.
  ///
  /// With the description, other users can compute the run's digest without running the program.
  ///
  /// - Parameter described: the model that the program has described.
  /// - Throws: if the section `model` is written in a way that permits no insertion.
  package func inserting(_ described: any Workload) throws(TopologyError) -> String {
    // The program may have run from another path, or with other arguments.
    let described = topology.model.changingProgram { $0.described(as: described) }
    let result = try topology.isDescribed ? replacing(with: described) : inserted(described)
    let read = try? TopologyDraft(yaml: result, file: path).topology
    var expected = topology.computing(with: described)
    if let read {
      // Their defaults depend on the optimizer, and on the tensors.
      expected.training.precision = read.training.precision
      expected.training.momentum = read.training.momentum
      expected.training.learningRate = read.training.learningRate
      expected.training.isServerRate = read.training.isServerRate
      expected.training.cooldownSteps = read.training.cooldownSteps
    }
    guard read == expected else { throw descriptionRefusal }
    return result
  }

  private func replacing(with described: any Workload) -> String {
    let previous = topology.model.descriptionFields
    guard previous.count > 1, let first = text.range(of: previous[0]),
      let second = text.range(of: previous[1], range: first.upperBound..<text.endIndex)
    else { return text }
    // A comma or a line break.
    let separator = String(text[first.upperBound..<second.lowerBound])
    return text.replacing(
      previous.joined(separator: separator), with: described.descriptionFields.joined(separator: separator))
  }

  private func inserted(_ described: any Workload) throws(TopologyError) -> String {
    let lines = ScalarLines(text)
    guard let model = try Node.root(of: text, in: path)?.field("model")?.value,
      let insertion = lines.insertion(
        of: described.descriptionFields, behind: described.code?.key ?? "python", in: model)
    else { throw descriptionRefusal }
    return lines.inserting([insertion])
  }

  private var descriptionRefusal: TopologyError {
    Origin.line(1, of: path).error(
      "model: cannot insert the program's description; write only the program there, as model: {python: FILE.py}")
  }
}
