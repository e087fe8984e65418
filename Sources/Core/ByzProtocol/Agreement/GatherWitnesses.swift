/// Ensures that a gather brings the honest models closer together when n <= 4f, even if its agreement fails.
///
/// Each server *reports*, once, the quorum of models that it means to use. A server is a *witness* for a set of models
/// if the set contains its report, and a server uses a set only with n - f witnesses. Any two honest servers then have
/// an honest witness in common, and so the 2f + 1 models that bring their results closer.
/// `Documentation/concepts/quorums.md` has an example, and the argument.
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

  /// The positions of the witnesses for the models of `inputs`.
  ///
  /// - Parameter convicted: the servers that have signed two models, so that no set can have all that were reported.
  func servers(for inputs: HashVector, besides convicted: Set<Int>) -> [Int] {
    reports.indices.filter { server in
      guard let report = reports[server] else { return false }
      return (0..<parameters.senders).allSatisfy {
        !report[$0].isHash || report[$0] == inputs[$0] || convicted.contains($0)
      }
    }
  }
}
