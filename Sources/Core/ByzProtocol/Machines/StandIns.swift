/// When a worker asks other servers than its home server for the model (`ModelDelivery`).
///
/// The *stand-ins* of a step are the f_ps other servers that have a turn, so that they and the home server include an
/// honest one. Once a quorum has sent hashes, the worker waits a little for its home server, and then asks them. It
/// goes on asking them in advance, until the home server has been in time for eight steps.
///
/// So a home server that is dead or slow costs one wait. A hostile one can cause a wait in each step, or a wait and a
/// round trip in every ninth. Servers allow for both, so it cannot push a prompt worker out of a step.
struct StandIns {
  private static let probationSteps = 8

  /// Nil if the worker's site has no server.
  let home: NodeID?
  private let worker: NodeID
  private let configuration: ProtocolConfiguration
  /// The last step for which the worker asks them.
  private var lastStep = -1
  /// The step of the last wait for the home server, and whether that is over.
  private var wait = (step: -1, isOver: false)

  init(of worker: NodeID, in configuration: ProtocolConfiguration) {
    home = configuration.homeServers[worker]
    self.worker = worker
    self.configuration = configuration
  }

  /// The stand-ins that the worker asks for the model of `step`. After the last step, they need no request.
  func asked(at step: Int) -> [NodeID] {
    guard step <= lastStep, step < configuration.training.steps else { return [] }
    return configuration.quorums.serverIDs.filter { $0 != home && configuration.hasTurn($0, for: worker, at: step) }
  }

  /// Whether only the home server sends the model of `step`.
  func reliesOnHome(at step: Int) -> Bool { home != nil && step > lastStep && step < configuration.training.steps }

  /// Starts the wait for the home server, unless that runs. Returns nil once it is over.
  mutating func awaitHome(at step: Int, forMilliseconds milliseconds: Int) -> [Action]? {
    guard wait.step != step else { return wait.isOver ? nil : [] }
    wait = (step, false)
    return [.schedule(.home(step: step), afterMilliseconds: milliseconds)]
  }

  mutating func endWait(of step: Int) { if wait.step == step { wait.isOver = true } }

  /// Records that the home server has not sent the right model of `step` in time.
  mutating func noteFailure(at step: Int) { if home != nil { lastStep = step + Self.probationSteps } }
}

extension ProtocolConfiguration {
  /// How long a worker waits for its home server after a step that took `time`: a twelfth of that, from 1 ms to Delta.
  func homeWaitMilliseconds(afterStepOf time: Duration) -> Int {
    max(1, min((time / 12).wholeMilliseconds, agreementDeltaMilliseconds))
  }
}
