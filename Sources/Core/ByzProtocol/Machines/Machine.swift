// ByzProtocol has the training protocol of servers and workers, written as state machines. A `Machine` takes an `Event`
// and returns `Action`s, which its caller performs. In each step, a `WorkerMachine` computes a gradient at the servers'
// model and sends them its momentum, and a `ServerMachine` aggregates the momentums and updates its model.
// `GenerationMachine` wraps either one to recover from restarts, `SigningMachine` to control what it signs, and
// `Ending` to end the run with a certificate. `Message` lists what nodes send each other, and `ProtocolConfiguration`
// describes the run. The invariants are:
//
// - Machines are deterministic. They have no sockets and no clock, so the simulator runs the same code as real nodes.
// - No peer's message is trusted. An invalid one is dropped and counted (`Rejection`).
// - An honest node never signs two different vectors of one kind, step and generation, even across restarts.
//   Checkpoints are the only exception.
//
// Terms and symbols (`Documentation/glossary.md` has more):
//
// - n, f, q: the number of nodes of a role, how many of them may be Byzantine, and the *quorum*: how many nodes'
//   vectors are needed to proceed. The suffix _ps stands for (parameter) servers, and _w for workers.
// - theta, d, eta: the model's parameters, their number, and the learning rate.
// - R: the number of recent steps whose vectors a node keeps for slower peers.
// - Delta: the assumed bound on message delays, set by `delta_ms`. Names in this style are fields of the topology file.
// - momentum: a moving average of a worker's gradients. The *rule* aggregates the momentums of a step.
// - gather: every T steps, the servers exchange their models and move to the median.
// - grace period: the time for which a node that has its quorum waits for the remaining vectors.
// - agreement on inputs: the servers' vote on which vectors a step or gather uses. In a *dispute*, the votes differ.
// - adopt: to catch up by taking the median of other servers' newer models.
// - increment: the quantized change of a model in one step, sent instead of the whole model.
// - equivocate: to sign conflicting vectors. The two signatures *convict* the node, and its peers stop waiting for it.
// - generation: a numbered period of the run. If restarts stall it, all nodes resume from checkpoints in a new one.
// - linger: to keep answering slower peers after the node's own last step.

import ByzNumerics

/// The state machine of a node: events go in, actions come out.
///
/// It has no I/O, no clock and no randomness: the same events at the same times give the same actions, bit for bit.
/// Real processes and the simulator run the same machines. A Byzantine node is an honest machine whose actions are
/// rewritten.
///
///     var actions = machine.handle(.start, at: clock.now)
///     while true {
///       for action in actions { perform(action) }   // in order
///       actions = machine.handle(nextEvent(), at: clock.now)
///     }
///
/// A node's machine has layers, each of which wraps the one before it. `ProtocolConfiguration.honestMachine` builds
/// the first five.
///
/// 1. `ServerMachine` or `WorkerMachine` trains.
/// 2. `GenerationMachine` replaces that machine when the run continues after restarts.
/// 3. `SigningMachine` decides what the node may sign. It is outside, since what a node has signed outlives a
///    generation.
/// 4. `Ending` gets the final model and its certificate, serves them, and ends the node.
/// 5. `ReportRelay` exchanges what workers have measured on their data.
/// 6. The faults of a Byzantine node rewrite all of their actions.
///
/// No requirement has a default, so a wrapper that forgets to forward one does not compile.
package protocol Machine: Sendable {
  var id: NodeID { get }

  /// Returns the actions that an event causes, in order.
  ///
  /// - Parameters:
  ///   - event: what happened.
  ///   - time: when it happened, by a monotonic clock.
  mutating func handle(_ event: Event, at time: Duration) -> [Action]

  /// The checkpoints of the last steps, from which the node could resume.
  var checkpoints: [Checkpoint] { get }

  /// Whether the machine may still use or forward `author`'s vector of this kind and step.
  func holds(_ kind: VectorKind, of step: Int, by author: NodeID) -> Bool

  /// The vectors of other nodes that the machine keeps for servers that fall behind, as it would forward them.
  var keptVectors: [Message] { get }

  /// A violated invariant; nil if all hold. The simulator checks this after every event.
  func checkInvariants() -> String?
}

/// What can happen to a node.
package enum Event: Sendable {
  /// The node starts. This event comes first, and only once.
  case start
  /// A message arrived on the link from this peer, which need not be its author. If the run signs vectors, `signed` is
  /// the author's statement about the vector, and its signature has been verified.
  case received(Message, from: NodeID, signed: SignedStatement? = nil)
  /// The reply to `Action.enter`: all checkpoints of the node.
  case restored([Checkpoint])
  /// A server's checkpoint has reached the disk. If the disk is slow or full, not every `Action.save` gets this reply.
  indirect case saved(Checkpoint)
  /// A server has tried to save a checkpoint, and its disk now has those of these steps.
  case listed(Set<Int>)
  /// The node has lost its record of what it signed, so it must not sign some or all vectors of this generation.
  case cannotSign
  /// These f_ps + 1 or more servers have signed this final model in the server's generation (`Ending`).
  indirect case vouched(Vector, by: [NodeID])
  /// The given node is proven to have equivocated.
  case convicted(NodeID)
  /// The link to this peer was replaced. Earlier messages may be lost.
  case reconnected(NodeID)
  /// The result of `computeGradient`, with the mean loss of the mini-batch, and the worker's weight for `fedavg`.
  case gradient(step: Int, draw: Int, Vector, loss: Double, weight: Float = 1)
  /// The shares of the classes in a worker's examples. If it can adjust its labels, this precedes each `gradient`.
  indirect case classShares(ClassShares)
  /// The number of examples that a worker has trained on. If it is known, this precedes each `gradient`.
  case examples(Int)
  /// What a worker has measured on its data. If sites compare their data, this precedes each `gradient`.
  indirect case measured(DataReport)
  /// The worker's own training loop has ended. This event replaces the gradient of `step`.
  case left(step: Int)
  /// A timer that `Action.schedule` started has fired.
  case timer(Timer)
  /// A colluding Byzantine node leaked a message that the given node sent. Honest machines never receive this event.
  case overheard(Message, of: NodeID)
}

/// Identifies a timer by what the node waits for. Only `Action.enter` cancels timers, so a machine must ignore those
/// that it no longer needs.
package enum Timer: Hashable, Sendable {
  /// The grace period, or one of its consecutive parts, is over (`QuorumWait`).
  case grace(VectorKind, step: Int)
  /// A part of the wait for a pulled model is over. `attempt` counts the servers tried in this step, from 0.
  case pull(step: Int, attempt: Int)
  /// The wait for the model of a worker's home server is over (`StandIns`).
  case home(step: Int)
  /// Missing vectors must be requested again.
  case retry(VectorKind, step: Int)
  /// A wait within an agreement on inputs is over.
  case inputs(InstanceID, AgreementTimer)
  /// Votes and checkpoints for resuming must be requested again.
  case resume
  /// The vote about generations must be sent again.
  case generation
  /// The messages about the end of the run must be sent again, and its deadlines checked.
  case ending
  /// A timer of a faulty node.
  case fault(Int)
}

/// What a node must do.
///
/// Perform actions in order, because a node can crash between any two:
///
/// 1. What an action persists must be on disk before the next action, so that a restarted node knows what it
///    may have signed and said.
/// 2. `convict` comes before the proof is sent, so that the node can always send it again.
/// 3. `save` may complete at any time, except with the final model.
/// 4. `enter`, `diverge` and `finish` come last.
package enum Action: Sendable {
  /// Send the message to each of these nodes. If a peer does not read, a newer message replaces an older one
  /// (`Message.slot`).
  case send(Message, to: [NodeID])
  /// Send another node's vector (`Message.forwarded`) with that node's signature.
  indirect case forward(Message, SignedStatement, to: [NodeID])
  /// Compute the gradient at this vector on mini-batch `draw` of `step`. Draw 0 is the node's own mini-batch. Other
  /// draws and `poison` are for adversaries. `work` is nil for the run's full work.
  indirect case computeGradient(step: Int, draw: Int, poison: Poison? = nil, work: WorkSize? = nil, at: Vector)
  /// Compute all later gradients as if the worker's classes had the shares of this reference.
  indirect case adjustLabels(to: ClassShares)
  /// Return the event `timer` after this many milliseconds.
  case schedule(Timer, afterMilliseconds: Int)
  /// Record a report for metrics and progress.
  indirect case report(Report)
  /// Handle the end of this node's training: it has the final model, or nodes have left the run early.
  case notify(Notice)
  /// Write the checkpoint to disk. Nothing waits for it, unless it has the final model. A server that would sign that
  /// model must perform no further action until it is saved.
  indirect case save(Checkpoint)
  /// Do not delete the checkpoint of this step until the next such action: it is the newest that a quorum has.
  case keepCheckpoint(step: Int)
  /// Until the next such action, keep these checkpoints, also on a full disk. See `DiskListings`.
  case keepSharedCheckpoints(steps: Set<Int>)
  /// Tell the operator.
  indirect case warn(OperatorWarning)
  /// Persist the state that the node needs after a restart, such as its generation.
  indirect case persistGenerations(CrossGenerationState.Durable)
  /// Move the links to this generation, cancel all timers except those of faults, and write the checkpoints to disk.
  /// The next event must be `restored`. `claimants` are the nodes that said they had restarted, in the generation that
  /// ends or a later one.
  case enter(generation: Int, saving: [Checkpoint], claimants: [NodeID])
  /// Persist a limit below which this node may sign vectors. After a restart it signs nothing below that limit, so it
  /// cannot contradict itself (`SigningGuard`).
  case persistSigningLimit(below: SigningPosition)
  /// Persist a signed statement: either the first one known from its author, or the node's own of its final
  /// model.
  case persistStatement(SignedStatement)
  /// Persist that the final model just saved is the node's result, with this certificate. That is empty in a run
  /// without certificates.
  case persistResult([SignedStatement])
  /// Persist this proof that a node has equivocated.
  case convict(Evidence)
  /// Count the message just received from this peer as dropped.
  case reject(from: NodeID, Rejection)
  /// Exit with an error: a server's model is not finite, or most of a worker's recent gradients were not.
  case diverge(step: Int)
  /// Exit: all peers are done, or have had enough time.
  case finish
  // Only attackers take the actions below.

  /// Tell all accomplices that the given node sent the message.
  case leak(Message, of: NodeID)
  /// Send the message with damaged header bytes.
  indirect case garble(Message, to: [NodeID], [Damage])
}

/// A change to one byte of a frame.
package struct Damage: Hashable, Sendable {
  /// The index of the byte, modulo the length of the frame.
  package let byte: Int
  /// The bits to flip.
  package let bits: UInt8

  package init(byte: Int, bits: UInt8) {
    self.byte = byte
    self.bits = bits
  }
}

/// What a machine reports for metrics and progress.
package enum Report: Sendable {
  /// A server reached `step`. Before that, it aggregated the momentums of `contributors`, and the rule averaged those
  /// of `selected`. Some steps (`includesNoise`) have a `sample`.
  case updated(
    step: Int, parameters: Vector, contributors: [NodeID], selected: Selection, sample: AggregationSample? = nil)
  /// A restarted server continues from its own checkpoint of `step`.
  case resumed(step: Int, parameters: Vector)
  /// A server that fell behind adopted the median of the models of `contributors`, or the final model that they signed.
  case adopted(step: Int, parameters: Vector, contributors: [NodeID])
  /// A worker computed a gradient at the median of the models of `contributors`, or at the one that it pulled. In some
  /// steps, `distances` holds each model's distance from the median, relative to the median's norm.
  case estimated(
    step: Int, loss: Double, contributors: [NodeID], source: ModelSource = .median, distances: [Double] = [])
  /// A worker's loss, gradient or momentum was not finite. It sent earlier values instead.
  case nonFinite(step: Int)
  /// A worker rejected the model that it pulled from `server`, or did not receive one.
  case rejected(step: Int, server: NodeID, ModelRejection)
  /// A faulty worker forged its vector from this many momentums of honest workers, which it overheard or else estimated
  /// from its own gradients.
  case forged(step: Int, samples: Int, areOverheard: Bool)
  /// How many momentums up to `step` arrived in time and were used. A server reports its counts for all workers. A
  /// worker reports the median of the counts that servers sent it.
  case counted(step: Int, [NodeID: MomentumCounts])
  /// The workers' reports on their data, as far as this node believes them. They replace all earlier ones.
  case compared(DataReports)
  /// A notable event, such as a missed deadline, while collecting the inputs of `step` or of the gather after it.
  case inputs(step: Int, InputReport)

  /// Whether servers measure the noise of the momentums that lead to `step`. That takes several passes over the
  /// vectors. The interval is 8 steps, or less in a short run. It is a power of two, like those between the steps that
  /// long runs record.
  package static func includesNoise(of step: Int, in training: TrainingParameters) -> Bool {
    step.isMultiple(of: [8, 4, 2].first { $0 <= training.fiftieth } ?? 1)
  }
}

/// Why a message was dropped.
package enum Rejection: String, CaseIterable, Sendable {
  /// The message's step is over. This is harmless: the network or the sender was slow.
  case late
  /// The sender has already sent a vector of this kind and step.
  case duplicate
  /// The sender already sent a vector of a newer step, and this one is not of the step in progress.
  case superseded
  /// The sender's role does not send such messages, or not to this node.
  case unexpected
  /// The run has no such step.
  case outOfRange
  /// The vector has the wrong number of elements.
  case wrongDimension
  /// The vector contains a NaN or an infinity.
  case nonFinite
  /// The momentum has a negative weight. It still completes a quorum, with the weight 0.
  case negativeWeight
  /// A fetched vector does not have the hash that the servers agreed on.
  case wrongHash
  /// A server's increments do not lead to its model. An honest one can cause that if it differs from the others.
  case wrongIncrements
  /// The sender is proven to have equivocated.
  case convicted
  /// The sender presented a statement that its alleged author did not sign.
  case falseAccusation
}
