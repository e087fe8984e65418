import ByzAdversary
import ByzModels
import ByzProtocol
import ByzPythonBridge
import ByzSchema
import ByzText

extension Topology {
  /// The topology as a proposal has it. It has fixed paths, and no field that describes a host or an experiment. So
  /// each remaining field is one that sites must agree on.
  package var asProposed: Topology {
    movingProgram(to: "/program").readingData(in: "/data").with {
      $0.model = $0.model.changingProgram(\.withoutChoicesOfHosts)
      $0.nodes = nodes.mapValues(\.asProposed)
      $0.initialModel = initialModel.map { _ in "/initial-model" }
      $0.security = .curve
      $0.format = max(format, EarlierReleases.unmarkedFormat)
      $0.faults = [:]
      $0.schedule = Schedule()
      $0.launch.python = [:]
      $0.launch.environment = []
      $0.launch.files = nil
    }
  }

  /// The same run with its program and any Python rule in `directory`.
  package func movingProgram(to directory: String) -> Topology {
    movingCode { absolutePath($0.name, in: directory) }
  }

  /// The same run with another common data directory.
  package func readingData(in path: String) -> Topology {
    guard var moved = model as? any DataWorkload else { return self }
    moved.dataPath = path
    return with { $0.model = moved }
  }

  /// A line for each field, as in `training.steps: 200` or `server-0.address: "tcp://alpha:443"`.
  ///
  /// They are derived from `yaml`, so that no field can be forgotten. No two begin with the same name. An earlier
  /// format has the lines of the fields that it implies, too.
  package func fieldLines() throws(TopologyError) -> [String] {
    let complete = with { $0.format = Self.formatVersion }.yaml
    return try (Topology.tree(in: complete, of: name).entries ?? []).flatMap { section -> [String] in
      if section.key == "format" { return ["format: \(format)"] }
      guard let fields = section.value.entries else { return ["\(section.key): \(section.value.flowText)"] }
      return fields.flatMap { field -> [String] in
        guard field.key == "nodes" else { return ["\(section.key).\(field.key): \(field.value.flowText)"] }
        return (field.value.items ?? []).flatMap { node -> [String] in
          guard let entries = node.entries, let id = entries.first?.value.text else { return [] }
          return entries.dropFirst().map { "\(id).\($0.key): \($0.value.flowText)" }
        }
      }
    }
  }
}

extension NodePlacement {
  fileprivate var asProposed: NodePlacement {
    // The site must not follow from the address, which a host may replace by that of a tunnel.
    var proposed = NodePlacement(
      host: site == nil ? resolvedHost : host, address: address, publicKey: publicKey, site: site, workShare: workShare)
    proposed.program = program.withoutChoicesOfHosts
    return proposed
  }

  /// Where a server listens unless its host chooses otherwise; nil for `address`.
  package var defaultBind: String? {
    guard let address, let host = AddressSyntax.host(in: address),
      let port = Int(address.split(separator: ":").last ?? "")
    else { return nil }
    return ServerAddress(host: String(host), port: port).bind
  }
}

extension Tree {
  /// The value as YAML on one line.
  var flowText: String {
    switch content {
    case .scalar(let text, let isPlain): isPlain ? text : text.yamlScalar
    case .sequence(let items): "[\(items.map(\.flowText).joined(separator: ", "))]"
    case .mapping(let entries):
      "{\(entries.map { "\($0.key.yamlScalar): \($0.value.flowText)" }.joined(separator: ", "))}"
    }
  }
}
