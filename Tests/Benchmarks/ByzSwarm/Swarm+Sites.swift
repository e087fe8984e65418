import ByzAdversary
import ByzProtocol
import ByzSimulation
import ByzTopology

extension Swarm {
  /// The random scenario of `seed` in which four sites, each with a server and a worker, have the settings of
  /// `byzsgd init`. One site is hostile, and an honest one is down for up to five minutes around the last step.
  static func sitesScenario(seed: UInt64, steps: Int? = nil) -> Topology {
    var draw = Draw(seed: seed)
    let steps = steps ?? draw.integer(1...8)
    let gradient = draw.pick([200.0, 1000, 10_000, 60_000])
    let delay = draw.pick([1.0, 20, 100])
    let sites = draw.shuffled((0..<4).map { .server($0) }).map(\.index)
    let text = """
      seed: \(seed)
      model: {analytic: quadratic, dimension: 3}
      training: {steps: \(steps)}
      quorum: {start_grace_ms: 600000}
      servers: {count: 4, byzantine: 1}
      workers: {count: 4, byzantine: 1}
      faults:
        server-\(sites[0]): "\(draw.serverFault(atTheEndOf: steps))"
        worker-\(sites[0]): "\(draw.pick(Draw.workerFaults))"
      simulation: {gradient_ms: \(gradient), delay_ms: {from: \(delay / 4), to: \(delay)}}
      """
    var topology: Topology
    do { topology = try Topology(yaml: text, file: "sites.yaml") } catch { preconditionFailure("\(error)") }
    let end = min(1e7, Swarm.run(topology).end.seconds * 1000)
    let start = max(0, end - draw.time(within: draw.pick([delay, 3 * delay, 10 * delay, gradient, 2 * gradient])))
    let absence = draw.time(within: draw.pick([1000, 30_000, 300_000, 300_000]))
    topology.schedule.restarts = [NodeID.server(sites[1]), .worker(sites[1])].map {
      Schedule.Restart($0, at: start, after: absence, hasDisk: true)
    }
    return topology
  }
}

extension Draw {
  fileprivate static let workerFaults = [
    "reversed", "little-is-enough", "complain", "complain + false-votes", "arbitrary", "silent:from=1", "split",
  ]

  fileprivate mutating func serverFault(atTheEndOf steps: Int) -> String {
    let withholding = "withheld-models:share=\(pick([0, 1])),shows=\(pick([0, integer(1...7)]))"
    let fault = pick([
      withholding, withholding, withholding, "false-votes + \(withholding)", "crash:step=\(integer(steps - 1...steps))",
      "silent:from=\(steps)", "partial:share=0.5,step=\(steps - 1)", "false-votes", "arbitrary", "equivocation",
    ])
    return happens(0.3) ? "complain + \(fault)" : fault
  }
}
