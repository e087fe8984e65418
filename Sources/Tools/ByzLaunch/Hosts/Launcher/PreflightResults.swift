import ByzText
import Foundation

/// The results of the preflights on all hosts that could be reached.
package struct PreflightResults: CustomStringConvertible {
  private var reports: [(host: RemoteHost, report: PreflightReport)] = []
  /// The hosts without a result, and why.
  private(set) var unreachable: [(host: RemoteHost, reason: String)] = []

  init(of contacts: [HostContact]) {
    for contact in contacts {
      if let report = contact.connection?.status?.preflight {
        reports.append((contact.host, report))
      } else if case .refused(let reason) = contact.connection?.state {
        reports.append((contact.host, PreflightReport(problems: reason.components(separatedBy: "\n"))))
      } else {
        // The last line is what ssh has said.
        let line = contact.failure?.split(separator: "\n").last?.trimmingCharacters(in: .whitespaces)
        unreachable.append((contact.host, line ?? "it has sent no result"))
      }
    }
  }

  package var hasProblems: Bool { reports.contains { !$0.report.allProblems.isEmpty } }

  /// Whether other ports would solve all problems.
  package var needsOtherPorts: Bool { hasProblems && reports.allSatisfy(\.report.problems.isEmpty) }

  /// Whether the table says more than that all is well.
  package var isNotable: Bool { hasProblems || reports.contains { $0.report.python != nil } }

  /// A table with a row for each host, and one for each further problem.
  package var description: String {
    let hasPython = reports.contains { $0.report.python != nil }
    var rows = [["host", hasPython ? "Python" : "", "state"]]
    var firstHosts: [[String]: String] = [:]
    for (host, report) in reports {
      let state =
        report.isComplete
        ? "ready" : "no error in \(PreflightReport.maxMilliseconds / 1000) s; the preflight check was cut short"
      let problems = firstHosts[report.allProblems].map { ["the same as \($0)"] } ?? report.shownProblems
      firstHosts[report.allProblems] = firstHosts[report.allProblems] ?? host.name
      for (index, text) in (report.allProblems.isEmpty ? [state] : problems).enumerated() {
        rows.append((index == 0 ? [host.name, report.python?.sanitized ?? ""] : ["", ""]) + [text])
      }
    }
    rows += unreachable.map { [$0.host.name, "", "unreachable: \($0.reason)"] }
    return TextTable(rows).lines.joined(separator: "\n")
  }
}

extension PreflightReport {
  fileprivate var shownProblems: [String] { allProblems.prefix(10).map { $0.sanitized(atMost: 1000) } }
}
