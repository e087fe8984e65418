import ByzAdversary
import ByzProtocol
import ByzText

/// A line of a readable trace, such as `    12.345 ms  server-2  receives momentum 3 from worker-1`.
extension TraceEvent: CustomStringConvertible {
  package var description: String {
    let whole = time.microseconds / 1000
    let fraction = time.microseconds % 1000
    let digits = "\(whole).\(String(repeating: "0", count: 3 - "\(fraction)".count))\(fraction)"
    let name = "\(node)"
    return "\(digits.padded(to: 10, .right)) ms  \(name.padded(to: 9)) \(what)"
  }
}

extension TraceEvent.What: CustomStringConvertible {
  package var description: String {
    switch self {
    case .event(.start): "starts"
    case .stopped: "crashes, and will restart"
    case .injected(let failure): "gets the failure \(failure)"
    case .continued: "continues after its pause"
    case .event(.received(let message, let sender, _)): "receives \(message.text) from \(sender)"
    case .event(.gradient(let step, let draw, _, _, _)):
      "has computed the gradient of step \(step)" + (draw > 0 ? ", draw \(draw)" : "")
    case .event(.timer(.grace(let kind, let step))): "grace period for \(kind) \(step) ends"
    case .event(.timer(.retry(let kind, let step))): "retry timeout for \(kind) \(step)"
    case .event(.timer(.pull(let step, _))): "timeout for a server's model \(step)"
    case .event(.timer(.inputs(let instance, let wait))): "wait for \(wait) of \(instance.kind) \(instance.step) ends"
    case .event(.timer(.home(let step))): "timeout for the home server's model \(step)"
    case .event(.timer(.resume)): "retry timeout for resuming"
    case .event(.timer(.generation)): "retry timeout for generations"
    case .event(.restored(let checkpoints)): "loads its checkpoints \(checkpoints.map(\.step))"
    case .event(.saved(let checkpoint)): "has saved its checkpoint of step \(checkpoint.step)"
    case .event(.classShares): "has counted its classes"
    case .event(.examples(let count)): "has trained on \(count) examples"
    case .event(.measured): "has measured its data"
    case .reported(.compared(let reports)): "believes the reports on the data of \(reports.count) workers"
    case .event(.listed(let steps)): "has checkpoints of the steps \(steps.sorted()) on its disk"
    case .event(.cannotSign): "may not sign in this generation"
    case .entered(let generation, _): "enters generation \(generation)"
    case .warned(let warning): "\(warning)"
    case .event(.timer(.ending)): "retry timeout for the end of the run"
    case .event(.vouched(_, let signers)): "learns the final model of \(signers.text)"
    case .event(.timer(.fault)): "performs a delayed action"
    case .event(.reconnected(let peer)): "reconnects to \(peer)"
    case .event(.convicted(let node)): "learns that \(node) is convicted"
    case .event(.overheard(let message, let sender)): "learns \(message.text) of \(sender)"
    case .sent(let message, let receivers): "sends \(message.text) to \(receivers.text)"
    case .lost(let message, let receiver): "loses \(message.text) to \(receiver)"
    case .reported(.updated(let step, let parameters, let contributors, let selected, _)):
      "reaches step \(step) with \(contributors.text), selected \(selected.workers.text): \(parameters)"
    case .reported(.resumed(let step, let parameters)): "resumes from step \(step): \(parameters)"
    case .event(.left(let step)): "ends its training loop before step \(step)"
    case .notified(let notice): "\(notice)"
    case .reported(.adopted(let step, let parameters, let contributors)):
      "adopts step \(step) from \(contributors.text): \(parameters)"
    case .reported(.estimated(let step, _, let contributors, .median, _)):
      "completes step \(step) with models of \(contributors.text)"
    case .reported(.estimated(let step, _, let contributors, let source, _)):
      "completes step \(step) with the \(source.rawValue) model of \(contributors.text)"
    case .reported(.rejected(let step, let server, let refusal)):
      "rejects the model \(step) of \(server): \(refusal.text)"
    case .reported(.forged(let step, let samples, let areOverheard)):
      "forges momentum \(step) from \(samples) " + (areOverheard ? "honest momentums" : "estimates")
    case .reported(.nonFinite(let step)): "has a non-finite loss or gradient at step \(step)"
    case .reported(.inputs(let step, let report)): "reports of its inputs in step \(step): \(report)"
    case .reported(.counted(let step, let counts)):
      "counts momentums that arrived in time by step \(step): \(counts.text)"
    case .rejected(let sender, let reason): "rejects a message of \(sender): \(reason.rawValue)"
    case .convicted(let evidence): "can prove that \(evidence.text)"
    case .failed(let reason): "fails: \(reason)"
    case .ended(.finished): "ends: finished"
    case .ended(.diverged): "ends: diverged"
    case .ended(.crashed): "crashes"
    case .ended(.silenced): "falls silent"
    }
  }
}

extension Message {
  fileprivate var text: String {
    switch self {
    case .vector(let kind, let step, let vector): "\(kind) \(step) \(vector)"
    case .forwarded(let kind, let step, let vector, let author): "\(kind) \(step) \(vector) of \(author), forwarded"
    case .request(let kind, let step): "a request for \(kind) \(step)"
    case .hash(let kind, let step, let hash): "hash of \(kind) \(step) \(hash)"
    case .agreement(let message): "\(message)"
    case .input(let instance, let vector, let author):
      "\(instance.kind) \(instance.step) \(vector) of \(author), on request"
    case .resumption(let vote): "its checkpoints \(vote.saved.sorted()), ready for \(vote.ready.sorted())"
    case .generation(let vote):
      "generation \(vote.record.entered), ready for \(vote.record.ready)" + (vote.isRestarted ? ", restarted" : "")
        + (vote.isComplaining ? ", complaining" : "")
    case .statements(.news, let statements): "\(statements.count) signed statements"
    case .statements(.proof, let statements): "proof against \(statements.first?.statement.author ?? .server(0))"
    case .statements(.finalModel, _): "its signature of the final model"
    case .statements(.incarnation, _): "its incarnation"
    case .statements(.firstStatement, _): "the first statement of the receiver"
    case .dataReports(let reports): "reports on the data of \(reports.count) workers"
    case .examples(let count): "\(count) examples"
    case .classShares(let shares): "shares of \(shares.values.count) classes"
    case .counts(let counts): "counts: \(counts.inTime) momentums in time in \(counts.steps) steps"
    case .increment(let step, _): "increment \(step)"
    case .incrementRequest(let step, let base) where base == step: "request for the hash of model \(step)"
    case .incrementRequest(let step, let base): "request for the increments from model \(base) to model \(step)"
    case .ping(let step): "ping \(step)"
    case .pong(let step): "pong \(step)"
    case .left(let step): "left \(step)"
    case .done(let certificate): certificate.isEmpty ? "done" : "done, with a certificate"
    }
  }
}

extension Evidence {
  /// Such as `worker-5 signed two different vectors of kind momentum, step 3`.
  fileprivate var text: String {
    guard case .vector(let kind, let step) = subject else { return "\(author) signed two different statements" }
    return "\(author) signed two different vectors of kind \(kind), step \(step)"
  }
}

extension ModelRejection {
  fileprivate var text: String {
    switch self {
    case .lipschitz(let value, let bound): "the gradient changes by \(value), above \(bound)"
    case .outliers(let value, let bound): "its distance is \(value), not below \(bound)"
    case .absent: "it has not arrived"
    }
  }
}

extension [NodeID: MomentumCounts] {
  fileprivate var text: String { sorted { $0.key < $1.key }.map { "\($0.value.inTime)" }.joined(separator: ", ") }
}

extension [NodeID] {
  /// Such as `server-0 1 2, worker-3`.
  fileprivate var text: String {
    Role.allCases.compactMap { role in
      let indices = filter { $0.role == role }.map { "\($0.index)" }
      return indices.isEmpty ? nil : "\(role.rawValue)-\(indices.joined(separator: " "))"
    }.joined(separator: ", ")
  }
}
