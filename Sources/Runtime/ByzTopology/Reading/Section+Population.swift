import ByzCrypto
import ByzProtocol
import ByzPythonBridge
import ByzSchema
import ByzText

enum NodeKey: String, CaseIterable {
  case id, host, address, bind, proxy
  case publicKey = "public_key"
  case data, bus, site, work, arguments, processes
  case nodeConfig = "node_config"
  case stepLimit = "step_limit_ms"
}

typealias ListedNode = (id: NodeID, placement: NodePlacement, section: Section<NodeKey>)

struct PopulationValues {
  static let counts = 1...1000

  let count: Int
  /// Nil if the field is omitted.
  let byzantine: Int?
  /// The field `byzantine`, which errors cite.
  let bound: Field
  /// The entries of `nodes`, in order; empty if `count` is given.
  let listing: [ListedNode]
  /// The field that errors about the number of nodes cite.
  let citedField: Field

  /// - Parameter directory: the directory to which paths are relative.
  init(_ field: Field, role: Role, directory: String) {
    let section = Section<String>(field, known: ["count", "byzantine", "nodes"])
    let counted = section["count"]
    let bound = section["byzantine"]
    let listed = section["nodes"]
    self.bound = bound
    byzantine = bound.value.map { _ in bound.integer(in: 0...PopulationValues.counts.upperBound, defaultValue: 0) }
    citedField = bound.origin.isOption && bound.value != nil ? bound : listed.value == nil ? counted : listed
    if listed.value == nil {
      listing = []
      count = counted.required("the number of \(role.rawValue)s, or list them under nodes")
        .integer(in: PopulationValues.counts, defaultValue: 1)
    } else if counted.value == nil {
      listing = listed.nodeListing(role: role, directory: directory)
      count = Set(listing.map { $0.id }).count
    } else {
      // Overrides come last, so the later field is more likely wrong.
      (counted.origin.isOption ? counted : listed).report("give either count or nodes, not both")
      count = 1
      listing = []
    }
  }

  /// The numbers in the ids of the nodes.
  var indices: [Int] { listing.isEmpty ? Array(0..<count) : Set(listing.map(\.id.index)).sorted() }

  static func checkAddresses(_ listing: [ListedNode]) {
    var owners: [String: NodeID] = [:]
    for entry in listing {
      let addresses = [(entry.placement.address, NodeKey.address), (entry.placement.bus, .bus)]
      for case (let address?, let key) in addresses {
        if let owner = owners[address] {
          entry.section[key].report("'\(address.shown())' is already the address of \(owner)")
        }
        owners[address] = owners[address] ?? entry.id
      }
    }
  }
}

extension Field {
  fileprivate func nodeListing(role: Role, directory: String) -> [ListedNode] {
    guard let items = items() else { return [] }
    guard PopulationValues.counts.contains(items.count) else {
      report("must list 1 to \(PopulationValues.counts.upperBound) nodes, not \(items.count)")
      return []
    }
    var seen: Set<NodeID> = []
    return items.compactMap { item in
      let section = Section<NodeKey>(item)
      let placement = NodePlacement(section, role: role, directory: directory)
      guard let id = section[.id].nodeID(of: role) else { return nil }
      if !seen.insert(id).inserted { section[.id].report("'\(id)' is listed twice") }
      return (id, placement, section)
    }
  }

  private func nodeID(of role: Role) -> NodeID? {
    guard let name = required("the node's name, such as \(NodeID(role, 0))").text() else { return nil }
    let last = NodeID(role, PopulationValues.counts.upperBound - 1)
    if let id = NodeID(name.lowercased()), id.role == role, id <= last { return id }
    return fail("'\(name.shown())' is not one of \(NodeID(role, 0)) to \(last)")
  }

  fileprivate func endpoint(directory: String, binding: Bool) -> String? {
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

extension NodePlacement {
  fileprivate init(_ section: Section<NodeKey>, role: Role, directory: String) {
    // Workers only open connections, so they need no address. A launcher chooses one for a site without a host.
    let isLocal = section[.site].value != nil && section[.host].value == nil
    let address =
      role == .server && !isLocal
      ? section[.address].required("the address at which other nodes reach this server, as tcp://HOST:PORT")
      : section[.address]
    if role == .worker, section[.bus].value != nil {
      section[.bus].report("only servers have a bus; leave it out")
    }
    let hasNoData = section[.data].text() == NodePlacement.noData
    if hasNoData, role == .worker { section[.data].report("only a server can do without data; name a directory") }
    let work = section[.work]
    for field in [work, section[.processes], section[.nodeConfig]] where role == .server && field.value != nil {
      field.report("only workers compute gradients; leave it out")
    }
    self.init(
      host: section[.host].host(), address: address.endpoint(directory: directory, binding: false),
      bind: section[.bind].endpoint(directory: directory, binding: true), publicKey: section[.publicKey].publicKey(),
      dataPath: hasNoData ? nil : section[.data].path(in: directory),
      bus: section[.bus].endpoint(directory: directory, binding: false),
      site: section[.site].value.map { _ in section[.site].runName(defaultValue: "") },
      workShare: work.value.map { _ in work.number(in: .workShare, defaultValue: 1) })
    self.hasNoData = hasNoData
    proxy = section[.proxy].proxy()
    program = ProgramOptions(
      arguments: section[.arguments], processes: section[.processes], stepLimit: section[.stepLimit])
    program.settings = [FlowerSettings(FlowerSettings.nodeKey, in: section[.nodeConfig])].compactMap(\.self)
  }
}

extension NumberBounds {
  static let workShare = NumberBounds(1e-6...1, description: "a share from 1e-6 to 1")
}
