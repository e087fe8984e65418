import ByzProtocol

extension Simulation {
  /// Changes to all nodes of a run, including faulty ones. The checker does not know them. By default nothing changes.
  package struct Hooks: Sendable {
    /// Changes the configuration of the machines.
    var configure: @Sendable (inout ProtocolConfiguration) -> Void = { _ in }
    /// Wraps each new machine, given the quorums and the signer of the run.
    var machine: @Sendable (any Machine, Quorums, any Signer) -> any Machine = { machine, _, _ in machine }
    /// Wraps the signer of each new machine.
    var signer: @Sendable (any Signer) -> any Signer = { $0 }
    /// Changes what a restarted node finds on its disk.
    var disk: @Sendable (inout Disk) -> Void = { _ in }
    /// Whether signatures cover the generation.
    var signsGenerations = true
    /// Changes an event that a link has accepted, before the checker and the machine see it.
    var received: @Sendable (Event) -> Event = { $0 }
    /// Whether the links of honest nodes follow the rules for honest ones (`Session`).
    var hasHonestLinks = true
    /// Whether links know the node at their other end. Otherwise they believe what a message claims.
    var authenticatesPeers = true

    package static let identity = Hooks()
  }
}
