import ByzProtocol
import ByzRunStore
import ByzTopology

/// Checks that every honest node that stays up ends with a certificate for its final model.
///
/// That is promised for a timely, signed run in which at most f servers are Byzantine, restarted or behind.
struct CertificateChecker {
  private let servers: Group
  private let lastStep: Int
  private let signaturesNeeded: Int
  /// The nodes that are Byzantine, or that the plan restarts or cuts off.
  private let disturbed: Set<NodeID>
  /// The servers that have adopted the others' model.
  private var behind: Set<NodeID> = []
  private var finalModels: [NodeID: Statement.Hash] = [:]
  /// The signatures of final models that each node has put on its disk.
  private var statements: [NodeID: Set<Statement>] = [:]

  /// Nil unless the run is timely and signed, and never stops as a whole.
  init?(_ topology: Topology) {
    let schedule = topology.schedule
    guard topology.agreesOnInputs, topology.isTimely, schedule.outages.isEmpty else { return nil }
    servers = topology.quorums.servers
    lastStep = topology.training.steps
    signaturesNeeded = topology.quorums.certificateSize
    disturbed = Set(topology.faults.keys).union(schedule.restarts.map(\.node)).union(schedule.cuts.flatMap(\.nodes))
  }

  /// Follows an action of an honest node.
  mutating func performed(_ action: Action, by node: NodeID) {
    if case .report(.adopted) = action { behind.insert(node) }
    switch action {
    case .notify(.finalModel(let model, _)), .report(.updated(lastStep, let model, _, _, _)),
      .report(.adopted(lastStep, let model, _)), .report(.resumed(lastStep, let model)):
      finalModels[node] = model.hash
    case .persistStatement(let signed) where signed.statement.isOfFinalModel:
      statements[node, default: []].insert(signed.statement)
    default: break
    }
  }

  var isPromised: Bool { disturbed.union(behind).count { $0.role == .server } <= servers.byzantine }

  /// The nodes that have stayed up and have a final model, but too few signatures of it.
  var uncertified: [NodeID] { finalModels.keys.filter { !disturbed.contains($0) && !hasCertificate($0) }.sorted() }

  func hasCertificate(_ node: NodeID) -> Bool {
    let matching = statements[node, default: []].filter { $0.hash == finalModels[node] }
    return matching.contains { one in
      matching.count { $0.generation == one.generation } >= signaturesNeeded
    }
  }
}
