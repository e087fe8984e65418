import ByzAggregation
import ByzNumerics
import ByzProtocol

@testable import ByzSimulation

/// An honest machine with a planted bug.
struct BuggyMachine: Machine {
  private struct Sighting: Hashable {
    let kind: VectorKind
    let step: Int
    let sender: NodeID
  }

  private var machine: any Machine
  private let bug: PlantedBug
  private let peers: [NodeID]
  private let signer: any Signer
  private var seen: Set<Sighting> = []
  /// The first signature that another node reported for each statement.
  private var firstSignatures: [Statement: SignedStatement] = [:]
  private var step = 0
  private var dimension = 0
  private var lastModel: (step: Int, vector: Vector)?
  private var hasResumed = false
  private var skippedSteps: Set<Int> = []
  /// The authors of the checkpoints that were accepted in this generation, by step.
  private var checkpointAuthors: [Int: Set<NodeID>] = [:]
  private let adoptionQuorum: Int
  private var hasReportedWait = false
  private var generation: Int?
  /// What the server has signed of final models.
  private var signedModels: [Statement] = []
  private var finalModels: [Vector] = []

  private static let earlyDistance = 32

  init(_ machine: any Machine, _ bug: PlantedBug, in quorums: Quorums, signer: any Signer) {
    self.machine = machine
    self.bug = bug
    self.signer = signer
    adoptionQuorum = quorums.adoptionQuorum
    peers = quorums.nodeIDs.filter { $0 != machine.id }
  }

  var id: NodeID { machine.id }
  var checkpoints: [Checkpoint] { machine.checkpoints }
  var keptVectors: [Message] { machine.keptVectors }
  func checkInvariants() -> String? { machine.checkInvariants() }
  func holds(_ kind: VectorKind, of step: Int, by author: NodeID) -> Bool {
    machine.holds(kind, of: step, by: author)
  }

  mutating func handle(_ event: Event, at time: Duration) -> [Action] {
    if bug == .doneWithoutCertificate, id.role == .worker,
      case .received(.vector(.finalModel, _, let model), _, _) = event
    {
      if finalModels.contains(model) { return [.notify(.finalModel(model, contributors: [])), .finish] }
      finalModels.append(model)
    }
    var actions: [Action] = []
    for event in alteredEvents(event) { actions += machine.handle(event, at: time) }
    for case .send(.ping(let step), let servers) in actions where bug == .ignoredDistance {
      for server in servers { _ = machine.handle(.received(.pong(step: step), from: server), at: time) }
    }
    for case .send(.generation(let vote), _) in actions { generation = vote.record.entered }
    for case .persistStatement(let signed) in actions where signed.statement.isOfFinalModel {
      signedModels.append(signed.statement)
    }
    for case .report(let report) in actions {
      if case .adopted = report { skippedSteps.formUnion(step + 1..<max(step + 1, report.step)) }
      if case .resumed = report { hasResumed = true }
      step = max(step, report.step)
    }
    for case .computeGradient(_, _, _, _, let parameters) in actions { dimension = parameters.count }
    for case .warn(.waits) in actions { hasReportedWait = true }
    if let (step, author) = Self.checkpoint(in: event),
      !actions.contains(where: { if case .reject = $0 { true } else { false } })
    {
      checkpointAuthors[step, default: []].insert(author)
    }
    return actions.compactMap(alteredAction)
  }

  /// The step and the author of a received vector that may count as a checkpoint.
  private static func checkpoint(in event: Event) -> (step: Int, author: NodeID)? {
    switch event {
    case .received(.vector(.checkpoint, let step, _), let author, _),
      .received(.forwarded(_, let step, _, let author), _, _):
      (step, author)
    default: nil
    }
  }

  private mutating func alteredEvents(_ event: Event) -> [Event] {
    switch (bug, event) {
    case (.countedTwice, .received(.vector(let kind, let step, let vector), let sender, let signed)):
      let others = [sender] + peers.filter { $0.role == sender.role }
      let credited = others.first { seen.insert(Sighting(kind: kind, step: step, sender: $0)).inserted }
      return [.received(.vector(kind, step: step, vector), from: credited ?? sender, signed: signed)]
    case (.uncheckedHashes, .received(.vector(.model, let step, let model), _, _)):
      lastModel = (step, model)
    case (.uncheckedHashes, .received(.hash(.model, let step, _), let sender, _)):
      guard let lastModel, lastModel.step == step else { break }
      return [.received(.vector(.model, step: step, lastModel.vector), from: sender)]
    case (.majorityOfModels, .received(let message, let sender, _)) where id.role == .worker:
      guard case .vector(.model, let step)? = message.subject else { break }
      seen.insert(Sighting(kind: .model, step: step, sender: sender))
      let servers = peers.filter { $0.role == .server }
      let missing = servers.filter { !seen.contains(Sighting(kind: .model, step: step, sender: $0)) }
      if 2 * missing.count < servers.count { return [event] + missing.map { .received(message, from: $0) } }
    case (.staleMomentum, .received(.vector(.momentum, let step, let vector), let sender, let signed)):
      return [event, .received(.vector(.momentum, step: step + 1, vector), from: sender, signed: signed)]
    case (.certificateOfOwnGeneration, .received(.done(let certificate), _, _))
    where certificate.contains(where: { $0.statement.generation != generation ?? 0 }):
      return []
    case (.firstAgreedStep, .restored):
      hasResumed = false
    case (.firstAgreedStep, .received(.resumption, _, _)) where hasResumed:
      return []
    case (.forgottenDepartures, .start) where id.role == .server,
      (.forgottenDepartures, .restored) where id.role == .server:
      // A request shows that a worker takes part.
      return [event] + peers.filter { $0.role == .worker }.map { .received(.request(.model, step: 0), from: $0) }
    case (.frozenClaims, .saved), (.ignoredDistance, .received(.pong, _, _)):
      return []
    case (.newestCheckpointsOnly, .restored):
      checkpointAuthors = [:]
    case (.newestCheckpointsOnly, .received):
      guard let (step, _) = Self.checkpoint(in: event) else { break }
      // The server's own checkpoint counts, too.
      if checkpointAuthors.contains(where: { $0.key > step && $0.value.count + 1 >= adoptionQuorum }) { return [] }
    case (.zerosAfterLoop, .left(let step)):
      return [.gradient(step: step, draw: 0, Vector(repeating: 0, count: dimension), loss: 0)]
    case (.steplessSignatures, .received(.statements(let topic, let statements), let sender, _)):
      return [.received(.statements(topic, statements.map(stepless)), from: sender)]
    case (.steplessSignatures, .received(let message, let sender, let signed?)):
      return [.received(message, from: sender, signed: stepless(signed))]
    case (.unreportedEarlyVectors, .received(let message, let sender, let signed?))
    where signed.statement.step > step + Self.earlyDistance:
      return [.received(message, from: sender)]
    case (.firstSignature, .received(.statements(.news, let statements), let sender, _)):
      let first = statements.filter { signed in
        let known = firstSignatures[signed.statement] ?? signed
        firstSignatures[signed.statement] = known
        return known == signed
      }
      return first.isEmpty ? [] : [.received(.statements(.news, first), from: sender)]
    default: break
    }
    return [event]
  }

  private func stepless(_ signed: SignedStatement) -> SignedStatement {
    guard case .vector(let kind, _) = signed.statement.subject, signer.isGenuine(signed) else { return signed }
    return signer.sign(Statement(by: signed.statement.author, of: .vector(kind, step: 0), signed.statement.hash))
  }

  private func alteredAction(_ action: Action) -> Action? {
    switch (bug, action) {
    case (.unforwardedModels, .forward), (.unreportedStatements, .send(.statements(.news, _), _)): nil
    case (.noFinalModel, .notify(.finalModel)): nil
    case (.unlistedDisks, .keepCheckpoint): .keepCheckpoint(step: step)
    case (.unlistedDisks, .keepSharedCheckpoints): nil
    case (.fixedFirstGrace, .schedule(.grace(.momentum, step: 0), let milliseconds)):
      .schedule(.grace(.momentum, step: 0), afterMilliseconds: min(milliseconds, 10_000))
    case (.workersDoNotServe, .send(.vector(.finalModel, _, _), _)) where id.role == .worker: nil
    case (.oneSignaturePerRun, .send(.statements(.finalModel, let signed), _))
    where signed.first?.statement.hash != signedModels.first?.hash && !signedModels.isEmpty:
      nil
    case (.signerNeverComplains, .send(.generation(let vote), let receivers))
    where signedModels.last?.generation == vote.record.entered:
      .send(
        .generation(GenerationVote(vote.record, isRestarted: vote.isRestarted, isWaiting: vote.isWaiting)),
        to: receivers)
    case (.earlyGivingUp, .schedule(.inputs(let instance, .decision), _)):
      .schedule(.inputs(instance, .decision), afterMilliseconds: 150)
    case (.unservedCatchUp, .send(.vector(.model, let step, _), _)) where skippedSteps.contains(step): nil
    case (.unservedCatchUp, .send(.vector(.gatherModel, let step, _), _))
    where skippedSteps.contains(step) || step > self.step:
      nil
    case (.newestCheckpointsOnly, .send(.generation(let vote), let receivers))
    where hasReportedWait && vote.record.entered > 0:
      .send(.generation(GenerationVote(vote.record, isWaiting: vote.isWaiting)), to: receivers)
    default: action
    }
  }
}

struct UncheckedSigner: Signer {
  let signer: any Signer

  func sign(_ statement: Statement) -> SignedStatement { signer.sign(statement) }
  func isGenuine(_ signed: SignedStatement) -> Bool { true }
  func canSign(for author: NodeID) -> Bool { signer.canSign(for: author) }
}
