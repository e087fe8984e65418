import ByzHistory
import ByzMetrics
import ByzProtocol
import ByzSimulation
import ByzTopology
import Dispatch
import Foundation
import Synchronization

extension Swarm {
  /// The progress of a swarm test.
  package struct Tally: Sendable {
    package var scenarios = 0
    /// The timely scenarios in which some workers are prompt, and so must be in every step.
    package var withPromptWorkers = 0
    /// The total number of steps.
    package var steps = 0
    /// In the order of their seeds.
    package var findings: [Finding] = []
    /// The seeds of the scenarios that stalled as the protocol permits, in ascending order.
    package var excusedStalls: [StallExcuse: [UInt64]] = [:]

    fileprivate mutating func add(_ verdict: Verdict) {
      scenarios += 1
      if !verdict.topology.promptWorkers.isEmpty { withPromptWorkers += 1 }
      steps += verdict.topology.training.steps
      if let finding = verdict.finding { findings.append(finding) }
      if let excuse = verdict.excusedStall { excusedStalls[excuse, default: []].append(verdict.topology.seed) }
    }
  }

  /// Runs the scenarios of `seeds` on all processors.
  ///
  /// - Parameters:
  ///   - seeds: the seed of each scenario.
  ///   - steps: the number of steps of each scenario; drawn if nil.
  ///   - servers: n_ps of each `agreed` or `hostile` scenario; drawn if nil.
  ///   - hooks: changes to all nodes.
  ///   - stopAfter: the number of findings after which no further scenario starts.
  ///   - observe: receives the progress, from one thread at a time, and returns whether to continue.
  package static func test(
    _ kind: Kind = .paper, seeds: Range<UInt64>, steps: Int? = nil, servers: Int? = nil,
    hooks: Simulation.Hooks = .identity,
    stopAfter: Int = 1, observe: @escaping @Sendable (Tally) -> Bool
  ) -> Tally {
    let next = Mutex(seeds.makeIterator())
    let tally = Mutex((tally: Tally(), isStopped: false))
    let processors = ProcessInfo.processInfo.activeProcessorCount
    DispatchQueue.concurrentPerform(iterations: processors) { _ in
      while let seed = next.withLock({ $0.next() }) {
        let verdict = test(kind, seed: seed, steps: steps, servers: servers, hooks: hooks)
        let shouldContinue = tally.withLock { state in
          state.tally.add(verdict)
          if state.tally.findings.count >= stopAfter || !observe(state.tally) { state.isStopped = true }
          return !state.isStopped
        }
        if !shouldContinue { return }
      }
    }
    return tally.withLock { state in
      state.tally.findings.sort { $0.seed < $1.seed }
      state.tally.excusedStalls = state.tally.excusedStalls.mapValues { $0.sorted() }
      return state.tally
    }
  }
}
