/// A limit of the protocol, because of which a stall violates no invariant.
///
/// `Documentation/guides/resuming.md` lists them for users. Swarm tests count them, since an excuse that is too broad
/// hides real defects.
package enum StallExcuse: String, CaseIterable, Sendable {
  case workersLeft = "too few workers remain after some have left"
  case lateReturn = "a node returned after others had completed the run and exited"
  case lateGeneration = "a generation began after nodes had completed the run and exited"
  case tooFewCheckpoints = "too few servers have a checkpoint in common"
  case knownStall = "the known stall of the paper's protocols"
}
