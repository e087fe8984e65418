import ByzCrypto
import ByzProtocol
import ByzRunStore
import ByzSystem
import ByzTopology
import ByzTransport
import ByzVectorStore
import Foundation

extension Topology {
  /// The message format of the run, for `node`.
  package func codec(of node: NodeID, terms: [UInt8]? = nil) -> Codec {
    Codec(node: node, digest: digest, terms: terms, configuration: protocolConfiguration)
  }

  /// The servers' endpoints; empty if the topology has no addresses.
  package var endpoints: [NodeID: Endpoint] {
    nodes.filter { $0.key.role == .server }.compactMapValues { placement in
      placement.address.map { Endpoint(address: $0, bind: placement.bind) }
    }
  }

  /// The servers' endpoints for `node`. A node with a proxy connects through it, except to servers with the same
  /// `host`.
  func endpoints(for node: NodeID) -> [NodeID: Endpoint] {
    guard let placement = nodes[node], let proxy = placement.proxy else { return endpoints }
    var result = endpoints
    for (server, endpoint) in result where server != node {
      let direct = placement.host != nil && nodes[server]?.host == placement.host ? endpoint.onOwnHost : nil
      result[server] = direct ?? Endpoint(address: endpoint.address, proxy: proxy)
    }
    return result
  }

  fileprivate func bus(of node: NodeID) -> AdversaryBus {
    let buses = buses
    if let address = buses[node] { return .publishing(at: address) }
    return faultPlan.usesHonestMomentums(node) && !buses.isEmpty
      ? .subscribing(to: buses, proxy: nodes[node]?.proxy) : .none
  }
}

extension Node {
  /// Checks that `node` can create its sockets and overwrites no file there: libzmq removes whatever is at a socket's
  /// path.
  static func checkSocketPaths(of node: NodeID, in topology: Topology) throws {
    for address in [topology.endpoints[node].map { $0.bind ?? $0.address }, topology.buses[node]].compactMap(\.self) {
      guard address.hasPrefix("ipc:///") else { continue }
      let path = String(address.dropFirst("ipc://".count))
      let directory = URL(filePath: path).deletingLastPathComponent().path
      var status = stat()
      var reason: String?
      if stat(directory, &status) != 0 {
        reason = "there is no directory \(directory) (`launch` removes its own when a run ends); create it first"
      } else if lstat(path, &status) == 0 && status.st_mode & S_IFMT != S_IFSOCK {
        reason = "\(path) exists and is not a socket"
      }
      guard let reason else { continue }
      throw RunDirectoryFailure(description: "\(node) cannot listen at \(address): \(reason)")
    }
  }

  /// Opens the links of `node`.
  ///
  /// - Parameters:
  ///   - secretKey: the node's secret key; nil where links are not protected.
  ///   - store: that of the process with the sockets; nil if vectors are on the heap.
  ///   - directory: has the terms of a site's node, and the log for the errors of the process with the sockets.
  static func openLinks(
    of node: NodeID, in topology: Topology, _ secretKey: SecretKey?, store: VectorStore.Settings?,
    directory: RunDirectory
  ) throws -> any Links {
    let terms = directory.terms(of: node, in: topology)?.hash
    guard topology.hasLinkProcess(node) else { return try Transport(of: node, in: topology, secretKey, terms: terms) }
    return try RemoteLinks(
      topology.codec(of: node, terms: terms),
      start: { try LinkChild(of: node, on: $0, log: directory.log(of: node)) },
      setUp: { isAgain in
        let setUp = LinkSetUp(
          node: node, topology: topology.yaml, secretKey: secretKey?.text, terms: terms, isAgain: isAgain, store: store)
        return Array(try JSONEncoder().encode(setUp))
      })
  }
}

extension Transport {
  package convenience init(
    of node: NodeID, in topology: Topology, _ secretKey: SecretKey?, terms: [UInt8]?, host: HostedLinks? = nil,
    isTest: Bool = false
  ) throws {
    let keys = secretKey.map { LinkKeys(secretKey: $0, publicKeys: topology.publicKeys) }
    try self.init(
      topology.codec(of: node, terms: terms), endpoints: topology.endpoints(for: node), keys: keys,
      bus: topology.bus(of: node), isHonest: topology.isHonest(node), host: host, isTest: isTest)
  }
}

extension RestartRecord {
  /// The signer and the records of a node with `secretKey`; nil where vectors are not signed.
  func signing(with secretKey: SecretKey, of node: NodeID, in topology: Topology, directory: RunDirectory) -> Signing? {
    guard topology.areVectorsSigned else { return nil }
    let keys = LinkKeys(secretKey: secretKey, publicKeys: topology.publicKeys)
    let statements = persistedStatements(in: topology.quorums, steps: topology.protocolConfiguration.modelSteps)
    let signer = KeySigner(keys, run: topology.digest)
    // Peers would reject a proof of an earlier release.
    let proofs = directory.proofs(of: node, in: topology).map(\.evidence).filter { signer.isGenuine($0.statements[0]) }
    var signing = Signing(
      by: signer, in: previous?.generations.entered ?? 0, reserved: reserved,
      incarnation: incarnation, persistedStatements: statements + directory.finalSignatures(of: node, in: topology),
      proofs: proofs)
    let terms = directory.terms(of: node, in: topology)
    signing.mayHaveLostRecords = isReplacement
    signing.exportedHash = { topology.exportedHash(of: $0).bound(to: terms) }
    return signing
  }
}

/// The settings that the process with a node's sockets reads from standard input.
private struct LinkSetUp: Codable {
  let node: NodeID
  let topology: String
  let secretKey: String?
  let terms: [UInt8]?
  let isAgain: Bool
  let store: VectorStore.Settings?
}

private final class LinkChild: LinkProcess {
  private let process: ChildProcess

  init(of node: NodeID, on socket: Int32, log: String) throws {
    // The path of the running program, even if its file was replaced meanwhile.
    process = try ChildProcess(
      "the process for the links of \(node)", ["/proc/self/exe", "links", "--launched-by", "\(getpid())"],
      input: socket, errors: log)
  }

  func end() -> String {
    process.wait(atMostMilliseconds: 2_000)
    if process.isRunning { process.kill() }
    return process.description
  }
}

/// Opens the links of the node at the other end of standard input, and serves it until it ends.
package func hostLinks() {
  // The node says when to end. A signal to all processes of the run, such as Ctrl-C, must not end this one first.
  for number in [SIGINT, SIGTERM, SIGHUP, SIGPIPE] { signal(number, SIG_IGN) }
  // Swift's backtrace takes many seconds, in which peers wait. libzmq prints the reason before it aborts.
  for number in [SIGABRT, SIGBUS, SIGFPE, SIGILL, SIGSEGV, SIGTRAP] { signal(number, SIG_DFL) }
  // If a peer fills the memory of this host through the links, the kernel ends this process and not the node.
  try? Data("1000".utf8).write(to: URL(filePath: "/proc/self/oom_score_adj"))
  let hasEndedNormally = LinkHost.run(on: STDIN_FILENO) { bytes in
    let setUp = try JSONDecoder().decode(LinkSetUp.self, from: Data(bytes))
    let topology = try Topology(yaml: setUp.topology, file: "the topology of \(setUp.node)")
    VectorStore.current = setUp.store.map(VectorPlacement(topology).makeStore)
    return try Transport(
      of: setUp.node, in: topology, setUp.secretKey.flatMap { SecretKey($0) }, terms: setUp.terms,
      host: HostedLinks(isRestart: setUp.isAgain))
  }
  // Exits without waiting for libzmq, so that peers see immediately that the links are closed.
  if !hasEndedNormally { exitAsCrashed() }
}

/// The port may still be in use, or the host may not have its address yet.
extension LinkFailure: NodeError {
  package var nodeStatus: Int32 { ExitStatus.temporary }
}
