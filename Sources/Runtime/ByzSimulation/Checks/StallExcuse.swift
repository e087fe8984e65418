/// A limit of the protocol, because of which a stall or a missing certificate violates no invariant.
///
/// `Documentation/resuming.md` lists them for users. Swarm tests count them, since an excuse that is too broad
/// hides real defects.
package enum StallExcuse: String, CaseIterable, Sendable {
  case workersLeft = "too few workers remain after some have left"
  case awaitedWorker = "the servers await all workers, and one of these is faulty"
  case lateReturn = "a node was unreachable until its peers had waited in full and exited"
  case lossyLinks = "a node that keeps losing its messages did not get the result"
  case longOutage = "a failure lasted for more than ten minutes after the first final model"
  case differentModels = "the run is not timely, and the honest servers signed different final models"
  case beyondBounds = "more servers are faulty than the run tolerates"
  case endWithoutCertificates = "in a run without certificates, only some servers finished before a new generation"
  case tooFewCheckpoints = "too few servers have a checkpoint in common"
  case fullDisks = "too few servers have room for the final model"
  case knownStall = "the known stall of the paper's protocols"
}
