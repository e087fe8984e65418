import ByzCrypto
import ByzModels
import ByzProtocol
import ByzPythonBridge
import ByzSchema
import ByzText

/// An item of the list `nodes`.
struct ListedNode {
  var id: NodeID
  var placement = NodePlacement()
}

/// The section `servers` or `workers`, which either counts its nodes or lists them.
struct Population {
  static let counts = 1...1000

  private var count: Int?
  private var byzantine: Int?
  private var listing: [ListedNode]?

  func members(of role: Role) -> [ListedNode] { listing ?? (0..<(count ?? 1)).map { ListedNode(id: NodeID(role, $0)) } }
}

extension Population {
  /// Lists the nodes if any of them has a placement, or if their ids have gaps.
  init(of role: Role, in topology: Topology) {
    let group = topology.quorums.group(of: role)
    let nodes = group.indices.map { NodeID(role, $0) }.map {
      ListedNode(id: $0, placement: topology.nodes[$0] ?? NodePlacement())
    }
    let isListed = group.hasGaps || nodes.contains { $0.placement != NodePlacement() }
    self.init(count: isListed ? nil : group.count, byzantine: group.byzantine, listing: isListed ? nodes : nil)
  }

  static func form(of role: Role) -> Form<Population> {
    let name = role.rawValue
    let fields: [FieldDeclaration<Population>] = [
      .init(
        "count", optional: \.count, .integer(in: counts), scope: .shared,
        "The number of \(name)s, unless `nodes` lists them."),
      .init(
        "byzantine", optional: \.byzantine, .integer(in: 0...counts.upperBound), scope: .shared,
        "How many \(name)s may attack or fail (\(role == .server ? "f_ps" : "f_w")). If more do, nothing is "
          + "guaranteed. By default, it is "
          + "[the most that the run can tolerate](../protocol.md#how-many-nodes-you-need)."),
      .init(
        "nodes", optional: \.listing, ListedNode.list(of: role),
        "The [list of the \(name)s](#list-of-nodes) with their hosts and keys, instead of `count`."),
    ]
    var form = Form.mapping(from: Population(), fields).checked { _, field in
      if field["nodes"].value == nil {
        _ = field["count"].required("the number of \(name)s, or list them under nodes")
      } else if field["count"].value != nil {
        // Overrides come last, so the later field is more likely wrong.
        field[field["count"].origin.isOption ? "count" : "nodes"].report("give either count or nodes, not both")
      }
    }
    form.yaml = { $0.listing == nil ? fields.yaml(of: $0).yamlMapping : fields.yaml(of: $0).yamlBlock }
    return form
  }
}

extension ListedNode {
  fileprivate static func list(of role: Role) -> Form<[ListedNode]> {
    let last = NodeID(role, Population.counts.upperBound - 1)
    let id = Form<NodeID>.text { field in
      guard let name = field.text() else { return nil }
      if let id = NodeID(name.lowercased()), id.role == role, id <= last { return id }
      return field.fail("'\(name.shown())' is not one of \(NodeID(role, 0)) to \(last)")
    }
    let name = "the node's name, such as \(NodeID(role, 0))"
    let fields =
      [
        .init(
          "id", \.id, id, required: name,
          "`server-0`, `worker-0` and so on, up to 999. The numbers may have gaps.")
      ] + NodePlacement.fields.within(\ListedNode.placement)
    // No valid node has this id, so one without its own is never listed twice.
    let node = Form.mapping(from: ListedNode(id: NodeID(role, .max)), fields).checked {
      $0.placement.check($1, of: role)
    }
    let nodes = Form<[ListedNode]>.list(of: node, "a mapping with the node's id", isBlock: true)
    return Form(nodes.schema, yaml: nodes.yaml) { field in
      if let count = field.value?.items?.count, !Population.counts.contains(count) {
        return field.fail("must list 1 to \(Population.counts.upperBound) nodes, not \(count)")
      }
      defer { field.checkNodesAreDistinct() }
      return nodes.read(field)
    }
  }
}

extension NodePlacement {
  /// The value of the field `data`.
  private var data: String? {
    get { hasNoData ? Self.noData : dataPath }
    set {
      hasNoData = newValue == Self.noData
      dataPath = hasNoData ? nil : newValue
    }
  }

  fileprivate static let fields: [FieldDeclaration<Self>] = placeFields + programFields

  private static let placeFields: [FieldDeclaration<Self>] = [
    .init(
      "host", optional: \.host, .text { $0.host() },
      "The host on which the node runs, as ssh names it. Default for servers: the host in `address`."),
    .init(
      "address", optional: \.address, .text { $0.endpoint(binding: false) },
      "Servers only: where other nodes reach it, `tcp://HOST:PORT`, `tcp://[IPv6]:PORT` or `ipc://PATH`. A server "
        + "with a `site` and no `host` needs none for a run on one computer."),
    .init(
      "bind", optional: \.bind, .text { $0.endpoint(binding: true) },
      "Servers only: where it listens, if not at `address`, such as `tcp://*:7001`."),
    .init(
      "proxy", optional: \.proxy, .text { $0.proxy() },
      "Connects to servers on other hosts through `http://HOST:PORT` or `socks5://HOST:PORT`. See "
        + "[Behind a firewall](../organisations.md#behind-a-firewall)."),
    .init(
      "public_key", optional: \.publicKey, .text { $0.publicKey() }, scope: .shared,
      "The node's public key. `byzsgd keys TOPOLOGY` writes it here."),
    .init(
      "data", optional: \.data, .text { $0.value?.text == noData ? noData : $0.filePath() },
      "The node's own data directory. A server with `none` evaluates no model."),
    .init(
      "bus", optional: \.bus, .text { $0.endpoint(binding: false) },
      "For experiments: the address at which an attacking server forwards honest momentums to [its "
        + "accomplices](faults.md#accomplices)."),
    .init(
      "site", optional: \.site, .runName,
      "The organisation that runs the node. Default: the host. A worker gets each model from a server of its own "
        + "site, if there is one. Steps can be slower if the nodes' copies of the topology differ in this."),
    .init(
      "work", optional: \.workShare, .number(in: .workShare),
      "Workers only: the share of a step's examples that it computes, so that a "
        + "[slow site](../slow-sites.md#declare-less-work) keeps up. Default: 1."),
  ]

  private static let programFields: [FieldDeclaration<Self>] = [
    FieldDeclaration<ProgramOptions>(
      "arguments", \.arguments, .arguments,
      "Command-line arguments of the node's Python program, after `model.arguments`."),
    .init(
      "processes", optional: \.processes, .integer(in: ProgramOptions.processCounts),
      "Workers only: replaces `model.processes`, for example with the number of the site's GPUs."),
    .init(
      "step_limit_ms", optional: \.stepLimitMilliseconds, .integer(in: ProgramOptions.stepLimits),
      "Replaces `model.step_limit_ms`."),
    .flowerSettings(
      FlowerSettings.nodeKey,
      "Workers of a Flower app only: values for its `context.node_config`, which replace those of the model."),
  ].within(\.program)

  /// Reports the fields of `item` that a node of `role` must have, or cannot have.
  fileprivate func check(_ item: Field, of role: Role) {
    if role == .worker {
      item.refuse(["bus"], "only servers have a bus; leave it out")
      if hasNoData { item["data"].report("only a server can do without data; name a directory") }
      return
    }
    // Workers only open connections, so they need no address. A launcher chooses one for a site without a host.
    if item["site"].value == nil || item["host"].value != nil {
      _ = item["address"].required("the address at which other nodes reach this server, as tcp://HOST:PORT")
    }
    item.refuse(["work", "processes", FlowerSettings.nodeKey], "only workers compute gradients; leave it out")
  }
}

extension Field {
  /// The items of this list `nodes` that have an id.
  var listedNodes: [(id: NodeID, item: Field)] {
    guard value?.items != nil else { return [] }
    return (items() ?? []).compactMap { item in
      item["id"].value?.text.flatMap { NodeID($0.lowercased()) }.map { ($0, item) }
    }
  }

  fileprivate func checkNodesAreDistinct() {
    var seen: Set<NodeID> = []
    for (id, item) in listedNodes where !seen.insert(id).inserted { item["id"].report("'\(id)' is listed twice") }
  }

  fileprivate func endpoint(binding: Bool) -> String? {
    guard let text = text() else { return nil }
    switch AddressSyntax.parse(text, directory: directory, binding: binding) {
    case .success(let endpoint): return endpoint
    case .failure(let reason): return fail("\(reason.message), not '\(text.shown())'")
    }
  }

  fileprivate func proxy() -> String? {
    guard let text = text() else { return nil }
    if let match = text.wholeMatch(of: #/(?:http|socks5)://(.*)/#), AddressSyntax.isHostAndPort(match.1, binding: false)
    {
      return text
    }
    // The value is not repeated, since it may have a password.
    return fail("must be http://HOST:PORT or socks5://HOST:PORT; a login belongs in the variable https_proxy")
  }

  /// Reads a host name, optionally with a user: `ada@host`.
  fileprivate func host() -> String? {
    guard let name = text() else { return nil }
    if !AddressSyntax.isHostName(name) { report("must be a host name or USER@HOST, not '\(name.shown())'") }
    return name
  }

  fileprivate func publicKey() -> PublicKey? {
    guard let text = text() else { return nil }
    if let key = PublicKey(text.filter { !$0.isWhitespace }) { return key }
    return fail(
      "must be what \(executableName) keys prints, in double quotes: ed25519- and 40 characters, not '\(text.shown())'")
  }

  func check(_ id: NodeID, in quorums: Quorums) {
    if quorums.contains(id) { return }
    let introduction = quorums.group(of: id.role).count == 1 ? "the only \(id.role.rawValue) is" : "there are"
    report("there is no \(id); \(introduction) \(quorums.names(of: id.role))")
  }
}

extension NumberBounds {
  static let workShare = NumberBounds(1e-6...1, description: "a share from 1e-6 to 1")
}
