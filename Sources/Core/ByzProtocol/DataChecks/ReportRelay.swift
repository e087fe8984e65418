/// Wraps a node's machine, and gives each node the `DataReport`s of all workers. The wrapped machine waits for none.
///
/// Workers send their reports to all servers, and each server sends the first one of each worker to all nodes. A node
/// believes what f_ps + 1 servers have sent alike. So servers can neither forge nor withhold a report, and a worker
/// that sends different ones gives all nodes the same result. Together, a worker and a server can give nodes different
/// views of that worker's report. Signatures would not prevent that, and not all runs have keys.
struct ReportRelay: Machine {
  private var machine: any Machine
  private let configuration: ProtocolConfiguration
  /// The step from which workers report their misfit.
  private let misfitStep: Int
  /// A worker's own report, and the number of gradients that have come with it.
  private var own: (report: DataReport, count: Int)?
  /// What a server has got from the workers.
  private var received = DataReports()
  /// What each server has relayed, also this node.
  private var relayed: [NodeID: DataReports] = [:]
  /// Whether a worker has reported since this server last relayed.
  private var hasNews = false
  private var believed = DataReports()

  /// The step until which a server waits for all reports. Without one, a site's data may look more unusual than they
  /// are.
  private static let patience = 50

  init(_ machine: any Machine, _ configuration: ProtocolConfiguration) {
    self.machine = machine
    self.configuration = configuration
    misfitStep = configuration.training.misfitStep
  }

  var id: NodeID { machine.id }

  var checkpoints: [Checkpoint] { machine.checkpoints }

  func holds(_ kind: VectorKind, of step: Int, by author: NodeID) -> Bool { machine.holds(kind, of: step, by: author) }

  var keptVectors: [Message] { machine.keptVectors }

  func checkInvariants() -> String? { machine.checkInvariants() }

  mutating func handle(_ event: Event, at time: Duration) -> [Action] {
    switch event {
    case .measured(let report):
      return send(report)
    case .received(.dataReports(let reports), let sender, _):
      if let rejection = configuration.rejection(of: .dataReports(reports), from: sender, to: id) {
        return [.reject(from: sender, rejection)]
      }
      guard sender.role == .worker else {
        relayed[sender, default: [:]].complete(with: reports)
        return update()
      }
      received.complete(with: reports)
      hasNews = true
      return []
    default:
      let actions = machine.handle(event, at: time)
      return hasNews && actions.contains(where: reachesRelayStep) ? relay() + actions : actions
    }
  }

  /// Sends a report with its 1st, 2nd, 4th, 8th... gradient, since messages to a server that is not connected are lost.
  private mutating func send(_ report: DataReport) -> [Action] {
    let count = own.flatMap { $0.report == report ? $0.count + 1 : nil } ?? 1
    own = (report, count)
    guard count.nonzeroBitCount == 1 else { return [] }
    return [.send(.dataReports([id: report]), to: configuration.quorums.serverIDs)]
  }

  /// In the middle of a run, servers relay only every few steps, however often a worker repeats its report.
  private func reachesRelayStep(_ action: Action) -> Bool {
    switch action {
    case .report(.updated(let step, _, _, _, _)), .report(.adopted(let step, _, _)):
      let isComplete = received.count == configuration.quorums.workers.count
      let isDue = relayed[id] == nil || step.isMultiple(of: configuration.sharesInterval)
      return step > misfitStep || isDue && (isComplete || step >= Self.patience)
    default: return false
    }
  }

  private mutating func relay() -> [Action] {
    hasNews = false
    relayed[id] = received
    return [.send(.dataReports(received), to: configuration.quorums.peers(of: id))] + update()
  }

  private mutating func update() -> [Action] {
    let reports = DataReports(confirmedBy: relayed.values, of: configuration.quorums.servers.byzantine)
    // A restarted node keeps what it has recorded until it has enough for a comparison.
    guard reports != believed, reports.count > 2 || !believed.isEmpty else { return [] }
    believed = reports
    return [.report(.compared(reports))]
  }
}

extension TrainingParameters {
  /// The step at whose model workers measure their misfit. That model is nearly the final one, and the reports travel
  /// during the remaining steps, so that no node has to wait for them after the end.
  package var misfitStep: Int { max(0, steps - 2 - steps / 50) }
}
