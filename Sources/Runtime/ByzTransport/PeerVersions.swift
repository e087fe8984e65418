import ByzProtocol

/// The peers that use another version of the wire format. Its size is bounded, whatever peers claim.
struct PeerVersions {
  private var reportedPeers: Set<NodeID> = []
  private var reportedAddresses: Set<String> = []

  static let maxAddresses = 32

  /// Records a message of another version.
  ///
  /// - Parameter peer: the owner of the link; nil if it is not known. The sender in such a message cannot be read.
  /// - Returns: the sender's name for the log; nil if it was reported before, or too many addresses were.
  mutating func newName(of peer: NodeID?, at address: String?) -> String? {
    if let peer { return reportedPeers.insert(peer).inserted ? "\(peer)" : nil }
    let address = address.map(TrafficCounters.withoutMapping) ?? "an unknown address"
    guard reportedAddresses.count < Self.maxAddresses, reportedAddresses.insert(address).inserted else { return nil }
    return "a node at \(address)"
  }
}
