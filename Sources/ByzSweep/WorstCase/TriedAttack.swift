import ByzAdversary
import ByzProtocol
import ByzTopology

/// An attack that the search for the worst case tries: the last f nodes of a role have the same fault.
public struct TriedAttack: Hashable, Sendable {
  let role: Role
  /// The fault, as in `--fault`.
  let fault: String

  /// The disguised attacks are weaker than the dark and the resonant ones, but apply to every model.
  private static let ofWorkers = [
    "last-step", "dead-units", "equivocating-growth", "resonant-growth", "resonant-inflation", "dark-growth",
    "dark-inflation", "disguised-growth", "disguised-inflation", "burst-inflation", "smoothed-fang",
    "little-is-enough:search=1", "far-inflation", "inflation", "fang", "fall-of-empires:search=1", "constant",
    "poisoned-fl", "min-max", "min-sum", "backdoor", "relabel:source=1,target=0", "reversed", "label-flip", "mimic",
  ]
  private static let ofServers = ["little-is-enough", "equivocation", "reversed"]

  /// The attacks of workers, the strongest first, and then those of servers.
  public static let all =
    ofWorkers.map { TriedAttack(role: .worker, fault: $0) }
    + ofServers.map { TriedAttack(role: .server, fault: $0) }

  /// How many attacks a quick search tries. Those that the model does not permit are not counted.
  public static let quickCount = 5

  /// The candidates of a quick search: the attacks of workers, or those of servers if no worker may be Byzantine.
  public static func quick(in quorums: Quorums) -> [TriedAttack] {
    all.filter { $0.role == (quorums.workers.byzantine > 0 ? .worker : .server) }
  }

  /// Not `mimic`, which copies the first of the delayed workers.
  var worksWithDelays: Bool { role == .worker && name != "mimic" }

  private var faultName: String { String(fault.prefix { $0 != ":" }) }

  /// The fault's name, for servers with the prefix `server-`.
  public var name: String { role == .server ? "server-\(faultName)" : faultName }

  /// The argument of `--fault`; nil if no node of the role may be Byzantine.
  ///
  /// - Parameter absent: how many honest momentums do not arrive in time. Attacks that can use this are told.
  func argument(in quorums: Quorums, absent: Int) -> String? {
    let nodes = role == .server ? quorums.servers : quorums.workers
    guard nodes.byzantine > 0 else { return nil }
    let range = "\(NodeID(role, nodes.count - nodes.byzantine))" + (nodes.byzantine > 1 ? "-\(nodes.count - 1)" : "")
    let isTold = absent > 0 && FaultCatalogue.named(faultName)?.parameters.contains { $0.name == "absent" } == true
    return "\(range)=\(fault)" + (isTold ? "\(fault == faultName ? ":" : ",")absent=\(absent)" : "")
  }
}
