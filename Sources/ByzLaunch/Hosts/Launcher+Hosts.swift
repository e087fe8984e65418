import ByzProcess
import ByzRecord
import ByzTopology
import Foundation

extension Launcher {
  /// Starts nodes on other hosts, and watches them until the run ends. Ctrl-C stops them.
  ///
  /// - Parameter detaches: whether to return as soon as the nodes run.
  /// - Returns: the summary; nil if the nodes continue.
  package func launch(_ nodeGroup: RemoteNodes, detaches: Bool) throws -> RunSummary? {
    let interruption = Interruption()
    defer { interruption.cancel() }
    try start()
    let hasEnded = watch(interruption) { detaches && nodeGroup.isSettled }
    // A terminal that closes, or a laptop that shuts down, does not end the run.
    if hasEnded || interruption.isByUser || !nodeGroup.areDetached { return try conclude() }
    display.finish()
    nodeGroup.disconnect(isOnPurpose: !interruption.isRaised)
    return nil
  }

  /// Watches nodes that an earlier launcher has started.
  ///
  /// - Parameter isStopping: whether to end the nodes.
  /// - Returns: nil after an interruption. The nodes continue.
  package func follow(_ nodeGroup: RemoteNodes, isStopping: Bool) throws -> RunSummary? {
    let interruption = Interruption()
    defer { interruption.cancel() }
    try nodeGroup.start()
    let isStopping = isStopping || nodeGroup.isStopping
    // The files of hosts that answer later may change the verdict.
    while !isStopping && !nodeGroup.isSettled && !interruption.isRaised { nodeGroup.wait() }
    if isStopping || watch(interruption) { return try conclude() }
    display.finish()
    nodeGroup.disconnect(isOnPurpose: interruption.isByUser)
    return nil
  }
}

extension RunDirectory {
  /// The run's summary; nil unless the run has ended and all files were fetched.
  package func finalSummary(of topology: Topology) -> RunSummary? {
    // The ending of a node that is being restarted is not final.
    isRemovedFromHosts
      || access(completeMark, F_OK) == 0 && topology.quorums.nodeIDs.allSatisfy { readEnding(of: $0)?.isFinal == true }
      ? readSummary() : nil
  }

  package func prepare(for topology: Topology, _ record: LaunchRecord) throws {
    try makeFolders(for: topology)
    try write(topology)
    try write(record)
  }
}
