import ByzCrypto
import ByzProtocol
import ByzTopology

/// The servers of a run, whose signatures certify its model.
struct Signatories {
  let keys: [NodeID: PublicKey]
  /// How many of them may be Byzantine.
  let byzantine: Int

  var needed: Int { Quorums.certificateSize(servers: keys.count, byzantine: byzantine) }
}

extension Signatories {
  init(of topology: Topology) {
    self.init(
      keys: topology.publicKeys.filter { $0.key.role == .server }, byzantine: topology.quorums.servers.byzantine)
  }

  /// Those in a `Topology.digestInput`; nil unless it has a key for each server.
  init?(settings: String) {
    let lines = settings.utf8.split(separator: UInt8(ascii: "\n")).map { Substring($0).split(separator: " ") }
    // In the first format, the name of a tensor can add lines. The true line of the servers comes after those.
    guard let index = lines.lastIndex(where: { $0.count > 2 && $0[0] == "servers" }) else { return nil }
    var keys: [NodeID: PublicKey] = [:]
    for words in lines[index...] where words.count == 3 && words[0] == "key" {
      if let node = NodeID(words[1]), node.role == .server { keys[node] = PublicKey(String(words[2])) }
    }
    guard Int(lines[index][1]) == keys.count, let byzantine = Int(lines[index][2]), 0..<keys.count ~= byzantine
    else { return nil }
    self.init(keys: keys, byzantine: byzantine)
  }
}
