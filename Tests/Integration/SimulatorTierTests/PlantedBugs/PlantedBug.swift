import ByzProtocol

@testable import ByzSimulation

/// A bug that all nodes of a simulated run have, so that tests can show that the simulator finds it.
///
/// The bugs are real ones from the past, or likely ones. They are not in the machines, but in their configuration,
/// their links, or a `BuggyMachine` around them.
enum PlantedBug: String, CaseIterable, Sendable {
  /// A node keeps and serves only its newest step (R = 1).
  case oneRetainedStep = "one-retained-step"
  /// A server catches up only if it is more than R steps behind.
  case lateCatchUp = "late-catch-up"
  /// A server that caught up does not serve the steps that it skipped.
  case unservedCatchUp = "unserved-catch-up"
  /// A server catches up with the median of only f_ps + 1 models.
  case minorityCatchUp = "minority-catch-up"
  /// A second vector of a sender counts for another sender.
  case countedTwice = "counted-twice"
  /// A message counts for the sender that it claims.
  case trustedClaim = "trusted-claim"
  /// A worker takes the median of 2 f_ps models, so that honest ones need not be a majority.
  case noHonestMajority = "no-honest-majority"
  /// A server uses a momentum of step t again at step t + 1.
  case staleMomentum = "stale-momentum"
  /// Nodes do not forward signed models.
  case unforwardedModels = "unforwarded-models"
  /// Two signed vectors count as equivocation even if their steps differ.
  case steplessSignatures = "stepless-signatures"
  /// Nodes convict without checking signatures.
  case uncheckedSignatures = "unchecked-signatures"
  /// Nodes do not report the signatures that they received.
  case unreportedStatements = "unreported-statements"
  /// Nodes do not report the signatures of vectors that arrived many steps early.
  case unreportedEarlyVectors = "unreported-early-vectors"
  /// A forged signature blocks the genuine one for the same vector.
  case firstSignature = "first-signature"
  /// A forwarded checkpoint counts as a model.
  case disguisedCheckpoint = "disguised-checkpoint"
  /// A forwarded model counts for the server that forwards it.
  case creditedForwarder = "credited-forwarder"
  /// A link sends a vector again while it is in flight.
  case sentTwice = "sent-twice"
  /// A restarted node signs immediately, without knowing what it signed before.
  case earlySigning = "early-signing"
  /// Signatures do not cover the generation.
  case unsignedGeneration = "unsigned-generation"
  /// A restarted node has forgotten its generation, and in which one it has signed.
  case forgottenGeneration = "forgotten-generation"
  /// A node believes what f_ps servers say about generations.
  case hastyGeneration = "hasty-generation"
  /// A server that has resumed ignores further votes.
  case firstAgreedStep = "first-agreed-step"
  /// In a new generation or process, a server waits for workers that have left.
  case forgottenDepartures = "forgotten-departures"
  /// A server claims only the checkpoints with which it started.
  case frozenClaims = "frozen-claims"
  /// A server with enough signed checkpoints of a step takes none of earlier steps, and waits without a complaint.
  case newestCheckpointsOnly = "newest-checkpoints-only"
  /// A server deletes old checkpoints even if no quorum has a newer one.
  case unlistedDisks = "unlisted-disks"
  /// A node ends at its last step, and does not serve the others.
  case noLingering = "no-lingering"
  /// A worker whose training loop has ended sends zeros instead of leaving.
  case zerosAfterLoop = "zeros-after-loop"
  /// A worker ends without the model after the last step.
  case noFinalModel = "no-final-model"
  /// The deadlines of an agreement on inputs are shorter than the delays of votes.
  case shortDeadlines = "short-deadlines"
  /// A server gives an agreement up after a few usual steps, instead of after its deadlines.
  case earlyGivingUp = "early-giving-up"
  /// After a dispute, the grace period is only as long as honest workers need without one.
  case shortGrace = "short-grace"
  /// A late server adopts the others' model although its own decision can still come.
  case hastyAdoption = "hasty-adoption"
  /// A worker goes on once a majority of the servers has sent a model or its hash.
  case majorityOfModels = "majority-of-models"
  /// A hash counts as any model of its step that the worker has.
  case uncheckedHashes = "unchecked-hashes"
  /// Servers never compare the memories of their rules.
  case unrepairedMemory = "unrepaired-memory"
  /// The grace period does not include the round trip to the farthest server.
  case ignoredDistance = "ignored-distance"
  /// A server puts a fetch off for longer than the others wait for it in a gather.
  case lateFetch = "late-fetch"
  /// Few servers use the models of a gather without witnesses.
  case unwitnessedGathers = "unwitnessed-gathers"
  /// The grace period of the first step does not grow with the time of a gradient.
  case fixedFirstGrace = "fixed-first-grace"

  // The weakened variants of the end in Tests/Integration/specification.

  /// A worker ends with a final model that it has from two servers, and waits for no certificate.
  case doneWithoutCertificate = "done-without-certificate"
  /// A node ignores the certificates of other generations than its own.
  case certificateOfOwnGeneration = "certificate-of-own-generation"
  /// A restarted node has lost its certificate.
  case resultForgotten = "result-forgotten"
  /// A server that has signed a final model does not complain about its generation.
  case signerNeverComplains = "signer-never-complains"
  /// Workers do not send the final model.
  case workersDoNotServe = "workers-do-not-serve"
  /// A server hands out no signature of another final model than its first.
  case oneSignaturePerRun = "one-signature-per-run"
}

extension PlantedBug {
  /// Plants this bug. Faulty nodes have it, too. Otherwise the honest machine in them would expose their faults.
  var hooks: Simulation.Hooks {
    var hooks = Simulation.Hooks(machine: { BuggyMachine($0, self, in: $1, signer: $2) }, received: misread)
    switch self {
    case .oneRetainedStep: hooks.configure = { $0.settings.retainedSteps = 1 }
    case .noLingering: hooks.configure = { $0.settings.lingerMilliseconds = 0 }
    case .minorityCatchUp: hooks.configure = { $0.hooks.adoptionQuorum = $0.quorums.servers.byzantine + 1 }
    case .lateCatchUp: hooks.configure = { $0.hooks.toleratedLag = $0.settings.retainedSteps }
    case .noHonestMajority:
      hooks.configure = { configuration in
        let servers = configuration.quorums.servers
        let few = Group(count: servers.count, byzantine: servers.byzantine, quorum: max(1, 2 * servers.byzantine))
        configuration.quorums = Quorums(servers: few, workers: configuration.quorums.workers)
      }
    case .uncheckedSignatures: hooks.signer = { UncheckedSigner(signer: $0) }
    case .earlySigning: hooks.disk = { $0.reserved = SigningPosition() }
    case .forgottenDepartures: hooks.disk = { $0.promised?.departures = [:] }
    case .unsignedGeneration: hooks.signsGenerations = false
    case .forgottenGeneration:
      hooks.disk = { disk in
        disk.promised?.generations = GenerationRecord()
        disk.reserved?.generation = 0
      }
    case .hastyGeneration: hooks.configure = { $0.hooks.generationQuorum = $0.quorums.servers.byzantine }
    case .shortDeadlines: hooks.configure = { $0.settings.deltaMilliseconds = 0 }
    case .shortGrace: hooks.configure = { $0.settings.graceMilliseconds = min($0.settings.graceMilliseconds, 12) }
    case .hastyAdoption: hooks.configure = { $0.hooks.awaitsDecisions = false }
    case .unrepairedMemory: hooks.configure = { $0.settings.memoryCheckEvery = 1_000_000 }
    case .resultForgotten: hooks.disk = { $0.statements.removeAll(where: \.statement.isOfFinalModel) }
    case .lateFetch: hooks.configure = { $0.hooks.capsFetchDelay = false }
    case .unwitnessedGathers: hooks.configure = { $0.hooks.awaitsWitnesses = false }
    case .sentTwice: hooks.hasHonestLinks = false
    case .trustedClaim: hooks.authenticatesPeers = false
    default: break
    }
    return hooks
  }

  /// What `event` becomes on a link with this bug.
  private func misread(_ event: Event) -> Event {
    guard case .received(.forwarded(let kind, let step, let vector, let author), let peer, let signed) = event else {
      return event
    }
    return switch self {
    case .disguisedCheckpoint: .received(.forwarded(.model, step: step, vector, of: author), from: peer, signed: signed)
    case .creditedForwarder: .received(.vector(kind, step: step, vector), from: peer, signed: signed)
    default: event
    }
  }
}
