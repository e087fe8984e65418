import ByzCommandLine
import ByzRecord
import ByzSimulation
import ByzSystem
import ByzTopology

/// A simulation of a run without its injected faults, and without the adversary of a simulated network.
struct BaselineRun {
  private let topology: Topology

  /// - Throws: `UsageFailure` if `run` was not attacked, or cannot be repeated on this host.
  init(of run: RunHistory, code: CodeOption) throws {
    try require(run.site == nil, "--without-attack: one site cannot repeat a run without its partners' data")
    try require(
      run.topology.training.privacy == nil,
      "--without-attack: a second private run would spend more privacy. If you want that, run byzsgd simulate with "
        + "--set 'faults={}', and pass both directories")
    let honest = run.topology.with {
      $0.faults = [:]
      $0.schedule.adversary = nil
    }
    try require(honest != run.topology, "--without-attack: this run has no injected faults; leave the option out")
    let path = run.directory.topology
    try requireSimulable(honest.training.steps, of: "\(path): training.steps")
    let consent = try code.consent(beside: path, assignments: [], isInRun: true)
    try consent.checkNeed(in: [run.topology], from: path)
    let admitted = try Admission(path, code.sandbox, run: run.directory).confine(honest, by: consent)
    topology = try admitted.prepare(running: honest.quorums.nodeIDs)
  }

  /// Trains in a new run directory.
  func simulate() throws -> RunHistory {
    let directory = RunDirectory(path: RunDirectory.newPath(for: "\(topology.name)-without-attack"))
    note("simulating the run without its attack in \(RunDirectory.shown(directory.path))")
    _ = try SimulatedRun(topology, directory: directory, display: Display(isQuiet: false)).run()
    return RunHistory(of: topology, in: directory).updated()
  }
}
