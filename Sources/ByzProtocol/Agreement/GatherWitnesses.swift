/// Makes a gather contract with n <= 4f servers, even if its agreement fails.
///
/// The results of two honest servers come closer if their inputs have 2f + 1 models in common. Two quorums have only
/// n - 2f in common, so attackers that delay links could keep the servers apart for ever. With four servers, of which
/// Z is Byzantine:
///
/// | server | its quorum              | median |
/// | ------ | ----------------------- | ------ |
/// | A, B   | A = 3, B = 3, C = 0     | 3      |
/// | C      | B = 3, C = 0, Z = -100  | 0      |
///
/// So each server *reports*, once, the quorum that it means to use. A server is a *witness* for a set of models if the
/// set has all models of its report, and a server uses a set only with n - f witnesses. Any two honest servers have an
/// honest witness in common, and so the n - f models of its report. In the example, C needs A or B as a witness, and
/// so the model of A. It then has the median 1.5.
///
/// While votes are in time, all honest servers report the decision, which costs the time of one message. Otherwise
/// they forward each other the signed models that they hold, until each has enough witnesses.
///
/// Source: Abraham, Amit and Dolev, "Optimal Resilience Asynchronous Approximate Agreement", OPODIS 2004.
struct GatherWitnesses {
  private let parameters: AgreementParameters
  /// By server, including this one.
  private(set) var reports: [HashVector?]

  init(_ parameters: AgreementParameters) {
    self.parameters = parameters
    reports = Array(repeating: nil, count: parameters.servers)
  }

  /// Keeps the first report of `server` that has a quorum of models. Returns whether this is it.
  @discardableResult mutating func note(_ report: HashVector?, of server: Int) -> Bool {
    guard parameters.needsWitnesses, reports[server] == nil, let report, parameters.hasQuorum(report) else {
      return false
    }
    reports[server] = report
    return true
  }

  /// Whether a server may use the models of `inputs`.
  ///
  /// - Parameter convicted: the servers that have signed two models, so that no set can have all that were reported.
  func suffice(for inputs: HashVector, besides convicted: Set<Int>) -> Bool {
    guard parameters.needsWitnesses else { return true }
    let witnesses = reports.compactMap(\.self).count { report in
      (0..<parameters.senders).allSatisfy { !report[$0].isHash || report[$0] == inputs[$0] || convicted.contains($0) }
    }
    return witnesses >= parameters.responsive
  }
}
