import ByzProtocol

/// Numbers the nodes of a run: first the servers, then the workers.
struct Roster {
  let servers: Int
  let workers: Int
  private let quorums: Quorums
  private let ids: [NodeID]

  init(_ quorums: Quorums) {
    servers = quorums.servers.count
    workers = quorums.workers.count
    self.quorums = quorums
    ids = quorums.nodeIDs
  }

  var all: Range<Int> { 0..<servers + workers }

  func number(_ id: NodeID) -> Int {
    guard let position = quorums.position(of: id) else { preconditionFailure("the run has no \(id)") }
    return id.role == .server ? position : servers + position
  }

  func id(_ number: Int) -> NodeID { ids[number] }

  func isServer(_ number: Int) -> Bool { number < servers }

  func peers(of number: Int) -> Range<Int> { isServer(number) ? 0..<servers : servers..<all.count }

  /// Workers have no links among themselves.
  func areLinked(_ one: Int, _ other: Int) -> Bool { isServer(one) || isServer(other) }
}
