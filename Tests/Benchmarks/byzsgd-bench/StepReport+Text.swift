import ByzRunStore
import Foundation

extension StepReport {
  /// Tables.
  var text: String {
    [stepText, cpuText, undefendedText].joined(separator: "\n\n")
  }

  private var stepText: String {
    "\(topology) without faults: \(servers) servers, \(workers) workers, d = \(dimension); "
      + "\(fixed(Double(bytes) / 1e6, digits: 1)) MB in a step; medians of \(runs) run\(runs == 1 ? "" : "s")\n"
      + table([
        ["", "ms", ""],
        ["a step", milliseconds(step.median), String(format: "%.1f steps/s", 1 / step.median)],
        ["until the first step", milliseconds(secondsToFirstStep.median), ""],
      ])
  }

  private var cpuText: String {
    let all = cpu["all"] ?? CPUTime()
    let idle = max(0, Double(cores) * step.median - all.total)
    let rows = CPUTime.parts.map { part, name in
      [explanations[name] ?? name]
        + ["all", "server", "worker"].map { milliseconds(cpu[$0]?[keyPath: part] ?? 0) }
    }
    let totals = ["all", "server", "worker"].map { milliseconds(cpu[$0]?.total ?? 0) }
    return table(
      [["CPU time of a step, ms", "all nodes", "a server", "a worker"]] + rows + [["together"] + totals]
        + [["\(cores) cores idle", milliseconds(idle), "", ""]])
  }

  private var explanations: [String: String] {
    [
      "machine": "checks, medians, aggregation, updates", "links": "receiving, sending, waking",
      "network": "libzmq's threads and the kernel", "work": "gradients, evaluations", "records": "metrics",
    ]
  }

  private var undefendedText: String {
    func row(_ name: String, _ defended: Double, _ undefended: Double) -> [String] {
      [name, milliseconds(defended), milliseconds(undefended), fixed(defended / undefended)]
    }
    func rows(_ defence: Defence, _ way: String) -> [[String]] {
      [
        row("a step \(way), ms", defence.step.median, defence.undefendedStep.median),
        row("CPU time of the costliest node, ms", defence.largest, defence.undefendedLargest),
      ]
    }
    return table(
      [["", "defended", "undefended", "ratio"]] + rows(acrossMachines, "over TCP")
        + rows(onOneMachine, "on one host"))
  }
}
