import ByzProtocol
import ByzSystem
import ByzTopology
import Foundation

package struct RemoteHost: Codable, Equatable {
  /// Its name for ssh or Slurm.
  package let name: String
  /// A unique name for its files.
  package let label: String
  private let nodeNames: [String]

  package var nodes: [NodeID] { nodeNames.compactMap { NodeID($0) } }

  static func isFileName(_ text: some StringProtocol) -> Bool {
    !text.isEmpty && text != "." && text != ".." && text.allSatisfy(RunName.isPermitted)
  }

  /// Whether the name can be passed to ssh, and the label can name a file.
  var hasValidNames: Bool { AddressSyntax.isHostName(name) && Self.isFileName(label) }

  init(name: String, label: String, nodes: [NodeID]) {
    self.name = name
    self.label = label
    nodeNames = nodes.map(\.description)
  }

  /// - Parameter names: the host of each node.
  package static func hosts(of names: [NodeID: String]) -> [RemoteHost] {
    let groups = Dictionary(grouping: names.keys, by: { names[$0] ?? "" })
    var labels: Set<String> = []
    return groups.mapValues { $0.sorted() }.sorted { ($0.value[0], $0.key) < ($1.value[0], $1.key) }.map {
      name, nodes in
      let plain = String(name.map { RunName.isPermitted($0) ? $0 : "_" })
      let label = plain.hasPrefix(".") ? "_\(plain)" : plain
      let numbered = [label] + (2...(names.count + 2)).map { "\(label)-\($0)" }
      let unique = numbered.first { labels.insert($0).inserted } ?? label
      return RemoteHost(name: name, label: unique, nodes: nodes)
    }
  }

  /// The servers whose address belongs to another host than this one.
  package static func servers(in topology: Topology) -> [NodeID] {
    topology.quorums.serverIDs.filter { server in
      guard let host = NodePlacement(address: topology.nodes[server]?.address).resolvedHost else { return false }
      return !bindErrors(host: host, type: SOCK_DGRAM).contains(0)
    }
  }
}

extension Topology {
  /// - Throws: if a node has no host, or others cannot reach a server.
  package func hosts() throws(Failure) -> [RemoteHost] {
    var names: [NodeID: String] = [:]
    for node in quorums.nodeIDs { names[node] = nodes[node]?.resolvedHost }
    let unplaced = quorums.nodeIDs.filter { names[$0] == nil }
    guard unplaced.isEmpty else {
      throw Failure(
        description:
          "no host is given for \(unplaced.map(\.description).joined(separator: ", ")): list the nodes under "
          + "servers.nodes and workers.nodes, and give each a host (a server with a tcp address runs on the host in it)"
      )
    }
    let hosts = RemoteHost.hosts(of: names)
    let local = quorums.serverIDs.filter { nodes[$0]?.address?.hasPrefix("tcp://") != true }
    guard hosts.count == 1 || local.isEmpty else {
      throw Failure(
        description:
          "\(local.map(\.description).joined(separator: ", ")) cannot be reached from other hosts: give each an "
          + "address such as tcp://HOST:PORT")
    }
    return hosts
  }
}

/// Binds a socket to each address of `host` for a moment. Returns the error numbers; 0 stands for success.
///
/// - Parameter flags: those of `getaddrinfo`.
func bindErrors(host: String, port: String? = nil, type: __socket_type, flags: Int32 = 0) -> [Int32] {
  var hints = addrinfo()
  hints.ai_socktype = Int32(type.rawValue)
  hints.ai_flags = flags
  var list: UnsafeMutablePointer<addrinfo>?
  guard getaddrinfo(host, port, &hints, &list) == 0, let first = list?.pointee else { return [] }
  defer { freeaddrinfo(list) }
  return sequence(first: first, next: { $0.ai_next?.pointee }).map { candidate in
    guard let probe = try? OwnedDescriptor(result: socket(candidate.ai_family, candidate.ai_socktype, 0)) else {
      return EBADF
    }
    // As libzmq does, so that closed connections of an earlier run do not count.
    var isOn: Int32 = 1
    setsockopt(probe.rawValue, SOL_SOCKET, SO_REUSEADDR, &isOn, socklen_t(MemoryLayout<Int32>.size))
    return bind(probe.rawValue, candidate.ai_addr, candidate.ai_addrlen) == 0 ? 0 : Errno.last.rawValue
  }
}
