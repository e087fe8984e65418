import ByzProtocol

/// Whether a node's link to a peer works, or why it does not. Logs, tables and diagnoses all use these causes.
///
/// The order of the cases is part of the wire format.
package enum LinkState: String, CaseIterable, Codable, Sendable {
  case connected, testing, absent, lost, mute
  case unresolved, refused, silent, unanswered
  case wrongKey = "wrong_key", keyRejected = "key_rejected"
  case otherTerms = "other_terms", otherVersion = "other_version"
  case proxyUnusable = "proxy_unusable", proxyLogin = "proxy_login"
  case proxyForbids = "proxy_forbids", proxyFails = "proxy_fails"

  /// What follows the name of the peer.
  package var text: String {
    switch self {
    case .connected: "is connected"
    case .testing: "still waits for the start"
    case .absent: "has not connected"
    case .lost: "is no longer connected"
    case .mute: "has stopped sending heartbeats"
    case .unresolved: "has a name that does not resolve"
    case .refused: "refuses connections: it has not started, or its port is closed"
    case .silent: "has a silent port: a firewall drops the packets, or no route leads there"
    case .unanswered: "accepts connections, but does not answer yet"
    case .wrongKey: "does not have the expected key, or something else answers at its port"
    case .keyRejected: "rejects the key of the node that connects"
    case .otherTerms: "has other terms"
    case .otherVersion: "has another version of byzsgd"
    case .proxyUnusable: "is behind a proxy that cannot be used"
    case .proxyLogin: "is behind a proxy that demands a valid login"
    case .proxyForbids: "is forbidden by the proxy"
    case .proxyFails: "cannot be reached by the proxy"
    }
  }

  /// Whether both ends have the right keys, and the same terms and version.
  package var isUp: Bool { self == .connected || self == .testing }

  /// Whether something has answered, and disagrees on a key, the terms or the version.
  package var isMismatch: Bool { [.wrongKey, .keyRejected, .otherTerms, .otherVersion].contains(self) }

  /// Whether the cause is at the node that connects, and so says nothing about its peer.
  package var isLocal: Bool { [.proxyUnusable, .proxyLogin, .proxyForbids].contains(self) }
}

/// A `LinkState` as a node sees it itself. Peers get only the state.
package struct LinkCondition: Codable, Equatable, Error {
  package let state: LinkState
  /// Such as the peer's address, or the proxy's answer.
  package let detail: String?

  package init(_ state: LinkState, _ detail: String? = nil) {
    self.state = state
    self.detail = detail
  }

  package var text: String { state.text + (detail.map { " (\($0))" } ?? "") }
}

/// What a site's node knows about the links of the run.
package struct LinkView: Codable, Equatable, Sendable {
  /// Its own links, by peer.
  package var own: [NodeID: LinkCondition] = [:]
  /// What each connected peer says about its links. It may lie.
  package var claims: [NodeID: [NodeID: LinkState]] = [:]
  /// The connected peers that say that their node runs, and does not only test its links.
  package var started: Set<NodeID> = []

  package init() {}
}
