import ByzAdversary
import ByzProtocol
import ByzTopology

/// An attack that the search for the worst case tries: f nodes of one or both roles have the same fault.
package struct TriedAttack: Hashable, Sendable {
  /// The fault's name, for servers alone with the prefix `server-`. Parameters that tell two attacks apart follow it.
  package let name: String
  let roles: [Role]
  /// The fault, as in `--fault`.
  private let fault: String

  /// - Parameter parameters: those that the fault gets, and that the name does not show.
  private init(_ name: String, with parameters: String? = nil, of roles: [Role] = [.worker]) {
    self.name = roles == [.server] ? "server-\(name)" : name
    self.roles = roles
    fault = parameters.map { "\(name):\($0)" } ?? name
  }

  /// The attack of `all` with this name; nil if there is none. Parameters, as in `lock-out:label=3`, replace its own.
  /// Workers can also run a function in Python.
  package init?(named name: String) {
    if name.hasPrefix("python:") {
      self.init(name)
      return
    }
    guard let known = Self.all.first(where: { $0.name == name.prefix { $0 != ":" } }) else { return nil }
    let parameters = name.dropFirst(known.name.count)
    self = parameters.isEmpty ? known : TriedAttack(known.faultName + parameters, of: known.roles)
  }

  /// The attacks of workers, and then those of servers alone. The first are strong ones of different kinds.
  package static let all: [TriedAttack] = [
    .init("last-step"), .init("split-growth", of: [.worker, .server]), .init("lock-out"), .init("spare-public"),
    .init("smoothed-fang:disguise=3"), .init("resonant-inflation"), .init("resonant-growth"),
    .init("equivocating-growth"), .init("split-view", of: [.worker, .server]),
    .init("wedge", of: [.worker, .server]), .init("false-votes", of: [.worker, .server]),
    .init("shut-out", of: [.worker, .server]), .init("false-shares"), .init("lock-out:disguise=3"),
    .init("resonant-growth:disguise=4"), .init("lock-out:throttle=0.9"), .init("lock-out:lie=0.3"),
    .init("lock-out:lie=1"), .init("lock-out:lie=1,flatter=1"), .init("lock-out:skip=1"),
    .init("lock-out:onset=0,strike=1"),
    .init("split-view:withhold=1,turn=0", of: [.worker, .server]), .init("lock-out:onset=0"), .init("burst-inflation"),
    .init("smoothed-fang"), .init("little-is-enough", with: "search=1"),
    .init("burst-inflation:every=0,weight=1,window=20"), .init("fang"),
    .init("fall-of-empires", with: "search=1"), .init("poisoned-fl"), .init("min-max"),
    .init("min-sum"), .init("backdoor"), .init("backdoor:disguise=3,neurotoxin=0.5"),
    .init("lock-out:label=0"), .init("spare-public:label=0"),
    .init("relabel", with: "source=1,target=0"),
    .init("reversed"), .init("label-flip"), .init("mimic"),
    .init("little-is-enough", of: [.server]), .init("equivocation", of: [.server]), .init("reversed", of: [.server]),
  ]

  /// How many attacks `--quick` tries. Those that the model does not permit are not counted.
  package static let quickCount = 5

  /// The candidates for `--quick`: the attacks of workers, or those of servers if no worker may be Byzantine.
  package static func quick(in quorums: Quorums) -> [TriedAttack] {
    all.filter { $0.roles.contains(.worker) == (quorums.workers.byzantine > 0) }
  }

  /// Not `mimic`, which copies the first of the delayed workers.
  var worksWithDelays: Bool { roles.contains(.worker) && faultName != "mimic" }

  /// Not `mimic`, which copies the first worker.
  var worksAtAnySite: Bool { worksWithDelays }

  var usesSlowLinks: Bool { faultName == "wedge" }

  /// Whether the user has chosen its parameters, so that an error in them is wrong usage.
  var isCustom: Bool { !Self.all.contains(self) }

  private var faultName: String { String(fault.prefix { $0 != ":" }) }

  /// One of its roles in which no node may be Byzantine; nil if there is none.
  func missingRole(in quorums: Quorums) -> Role? { roles.first { quorums.group(of: $0).byzantine == 0 } }

  /// The arguments of `--fault`.
  ///
  /// - Parameters:
  ///   - absent: how many honest momentums do not arrive in time. Attacks that can use this are told.
  ///   - workers: the attacking workers; nil for the last ones. Attacking servers are always the last ones.
  /// - Precondition: there is no `missingRole(in:)`.
  func arguments(in quorums: Quorums, absent: Int, by workers: [NodeID]? = nil) -> [String] {
    let canBeTold = FaultCatalogue.named(faultName)?.parameters.contains { $0.name == "absent" } == true
    let isTold = absent > 0 && canBeTold && !fault.contains("absent=")
    let hasParameters = faultName == "python" ? fault.contains("=") : fault != faultName
    let told = fault + (isTold ? "\(hasParameters ? "," : ":")absent=\(absent)" : "")
    return roles.flatMap { role in
      let nodes = quorums.group(of: role)
      let first = NodeID(role, nodes.index(at: nodes.count - nodes.byzantine))
      let whole = [forgery(of: role, in: quorums, absent: absent), told].compactMap(\.self).joined(separator: " + ")
      if role == .worker, let workers { return workers.map { "\($0)=\(whole)" } }
      return [nodes.byzantine > 1 ? "\(first)-\(nodes.indexLimit - 1)=\(whole)" : "\(first)=\(whole)"]
    }
  }

  /// The fault that forges the vectors, if this attack changes only other messages, or who gets a vector and when.
  private func forgery(of role: Role, in quorums: Quorums, absent: Int) -> String? {
    let workers = quorums.workers
    return switch (faultName, role) {
    case ("false-votes", .server): "split-growth"
    case ("false-votes", .worker), ("false-shares", .worker): absent > 0 ? "lock-out:absent=\(absent)" : "lock-out"
    case ("shut-out", .worker): "lock-out:known=\(workers.count - 2 * workers.byzantine),absent=\(workers.byzantine)"
    default: nil
    }
  }
}
