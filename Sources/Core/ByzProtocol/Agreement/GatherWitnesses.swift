/// Ensures that a gather brings the honest models closer together when n <= 4f, even if its agreement fails.
///
/// Each server *reports*, once, the quorum of models that it means to use. A server is a *witness* for a set of models
/// if the set contains its report, and a server uses a set only with n - f witnesses. Any two honest servers then have
/// an honest witness in common, and so the 2f + 1 models that bring their results closer.
///
/// Without witnesses, attackers could keep the server C at 0, and A and B at 3, for ever:
///
/// | server | its quorum | median |
/// | --- | --- | --- |
/// | A and B | A = 3, B = 3, C = 0 | 3 |
/// | C, which A's messages reach late | B = 3, C = 0, the attacker's -100 | 0 |
///
/// Here C has only itself and the attacker as witnesses. With the model of A, it also has A and B, and its median is
/// 1.5.
///
/// Whatever the delays, a gather with witnesses shrinks the range of the honest values:
///
/// 1. Two honest servers have n - f witnesses each, and so n - 2f >= f + 1 in common. One of these is honest, and has
///    sent both the same report.
/// 2. Both sets thus contain the models of that report, which are at least 2f + 1. Let m be the median of 2f + 1 of
///    them.
/// 3. Of these common values, f others are at or below m, and f at or above it. So m remains when a server drops the f
///    lowest and the f highest values. With n <= 4f, the widened median is the mean of all that remain.
/// 4. At most n - 2f values remain, all between honest ones. So m has a weight of at least 1 / (n - 2f) in both
///    results.
/// 5. The results therefore differ by at most 1 - 1 / (n - 2f) of the honest range: by half of it with four servers.
///
/// That does not cover a gather in which a server is restarted or convicted. In the last gather, a model of more than
/// half of all servers becomes the result, so that they can all sign it.
///
/// No honest server waits for ever:
///
/// 1. If an honest server has skipped the gather, it holds enough later models, with which the others catch up.
///    Otherwise all honest servers report.
/// 2. An honest server holds each model of such a report with its author's signature, and forwards it to a server that
///    waits.
/// 3. If the author has signed two models, the waiting server gets both signatures, and convicts it. From then on, no
///    model of that author is needed.
/// 4. So the n - f honest servers all become its witnesses.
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
