import ByzRecord
import Foundation

extension StepReport {
  /// Tables.
  var text: String {
    [stepText, cpuText, undefendedText, memoryText].joined(separator: "\n\n")
  }

  private var stepText: String {
    let megabytes = String(format: "%.1f MB at %.2f GB/s", Double(bytes) / 1e6, bytesPerSecond / 1e9)
    let each = "\(workers) of \(milliseconds(gradient.median)) ms, on \(cores) cores"
    return "\(topology) without faults: \(servers) servers, \(workers) workers, d = \(dimension); "
      + "medians of \(runs) run\(runs == 1 ? "" : "s")\n"
      + table([
        ["", "ms", ""],
        ["a step", milliseconds(step.median), String(format: "%.1f steps/s", 1 / step.median)],
        ["its bytes, as a bare libzmq loop moves them", milliseconds(bytesSeconds), megabytes],
        ["its gradients", milliseconds(gradientsSeconds), each],
        ["step / (bytes + gradients)", fixed(ratio), ""],
        ["an evaluation, in the background", milliseconds(evaluation.median), "of one core"],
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

  private var memoryText: String {
    let rows = memory.map { ["at step \($0.step)", fixed(Double($0.proportionalBytes) / 1e6, digits: 0)] }
    return String(format: "seconds to the first step: %.1f\n\n", secondsToFirstStep.median)
      + table([["memory of all \(servers + workers) processes, proportional", "MB"]] + rows)
  }
}
