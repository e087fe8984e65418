import ByzMetrics
import ByzProtocol
import ByzSimulation
import ByzTopology
import Dispatch
import Foundation
import Synchronization

extension Swarm {
  /// The progress of a swarm test.
  public struct Tally: Sendable {
    public var scenarios = 0
    /// The timely scenarios in which some workers are prompt, and so must be in every step.
    public var withPromptWorkers = 0
    /// The total number of steps.
    public var steps = 0
    /// In the order of their seeds, without known stalls.
    public var findings: [Finding] = []
    /// Scenarios that stalled as the protocol permits, see `Finding.isKnownStall`.
    public var knownStalls: [Finding] = []

    fileprivate mutating func add(_ finding: Finding?, _ topology: Topology) {
      scenarios += 1
      if !topology.promptWorkers.isEmpty { withPromptWorkers += 1 }
      steps += topology.training.steps
      guard let finding else { return }
      if finding.isKnownStall { knownStalls.append(finding) } else { findings.append(finding) }
    }
  }

  /// Runs the scenarios of `seeds` on all processors.
  ///
  /// - Parameters:
  ///   - seeds: the seed of each scenario.
  ///   - steps: the number of steps of each scenario; drawn if nil.
  ///   - hooks: changes to all nodes.
  ///   - stopAfter: the number of findings after which no further scenario starts.
  ///   - observe: receives the progress, from one thread at a time, and returns whether to continue.
  package static func test(
    _ kind: Kind = .paper, seeds: Range<UInt64>, steps: Int? = nil, hooks: Simulation.Hooks = .identity,
    stopAfter: Int = 1, observe: @escaping @Sendable (Tally) -> Bool
  ) -> Tally {
    let next = Mutex(seeds.makeIterator())
    let tally = Mutex((tally: Tally(), isStopped: false))
    let processors = ProcessInfo.processInfo.activeProcessorCount
    DispatchQueue.concurrentPerform(iterations: processors) { _ in
      while let seed = next.withLock({ $0.next() }) {
        let (topology, finding) = test(kind, seed: seed, steps: steps, hooks: hooks)
        let shouldContinue = tally.withLock { state in
          state.tally.add(finding, topology)
          if state.tally.findings.count >= stopAfter || !observe(state.tally) { state.isStopped = true }
          return !state.isStopped
        }
        if !shouldContinue { return }
      }
    }
    return tally.withLock { state in
      state.tally.findings.sort { $0.seed < $1.seed }
      state.tally.knownStalls.sort { $0.seed < $1.seed }
      return state.tally
    }
  }
}
