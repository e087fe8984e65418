import ByzNumerics
import ByzProtocol

/// Fuzzes the protocol: it drops, repeats or falsifies a `share` of the messages, or adds unsolicited ones.
struct Arbitrary: Fault {
  let share: Float
  let node: NodeID
  let steps: Int
  var generator: SeededGenerator

  mutating func rewrite(_ action: Action) -> [Action] {
    // Another fault has already damaged this message.
    if case .garble = action { return [action] }
    guard let (message, receivers) = action.transmission else { return [action] }
    // Momentum counts do not influence other nodes, so this claims zeros and draws no random number.
    if case .counts(var counts) = message, share > 0 {
      counts.early = 0
      counts.grace = 0
      counts.late = 0
      counts.used = 0
      return [.send(.counts(counts), to: receivers)]
    }
    return receivers.flatMap { receiver in
      tamper(message, receiver).map { action.replacingMessage(with: $0, to: [receiver]) }
    }
  }

  private mutating func tamper(_ message: Message, _ receiver: NodeID) -> [Message] {
    guard generator.uniform() < share else { return [message] }
    switch generator.index(below: 6) {
    case 0: return []
    case 1: return [message, message]
    case 2: return [message, distorted(message)]
    case 3: return [displaced(message)]
    case 4: return [message, unasked(for: receiver)]
    default: return [distorted(message)]
    }
  }

  /// `message` with another vector, or with other false content.
  private mutating func distorted(_ message: Message) -> Message {
    switch message {
    case .vector(let kind, let step, let vector): .vector(kind, step: step, distorted(vector))
    case .forwarded(let kind, let step, let vector, let author):
      .forwarded(kind, step: step, distorted(vector), of: author)
    case .hash(let kind, let step, let hash): .hash(kind, step: step, hash.complement)
    case .agreement(let message): .agreement(message.falsified(using: &generator))
    case .input(let instance, let vector, let author): .input(instance, distorted(vector), of: author)
    case .resumption(let vote):
      .resumption(
        ResumeVote(
          saved: claimed(vote.saved), ready: claimed(vote.ready), isWaiting: !vote.isListing, isListing: vote.isListing)
      )
    case .generation(let vote):
      .generation(
        GenerationVote(
          GenerationRecord(entered: vote.record.entered + generator.index(below: 2), ready: vote.record.ready + 1),
          isRestarted: true, isComplaining: true))
    case .statements(let topic, let statements): .statements(topic, falsified(statements))
    case .increment(let step, let increment): .increment(step: step, distorted(increment))
    case .done(let certificate): .done(certificate.isEmpty ? [] : falsified(certificate))
    case .classShares(let shares):
      // The number of classes may be wrong, too.
      ClassShares(
        proportionalTo: (0...shares.values.count - generator.index(below: 2)).map { _ in Double(generator.uniform()) }
      )
      .map(Message.classShares) ?? message
    case .examples(let count): .examples(generator.index(below: 100 * count))
    case .dataReports(let reports): .dataReports(reports.mapValues { falsified($0) })
    case .request, .incrementRequest, .counts, .ping, .pong, .left: message
    }
  }

  /// Small or huge noise, NaN or infinity, in place of `vector` or added to it.
  private mutating func distorted(_ vector: Vector) -> Vector {
    let scales: [Float] = [0.001, 1, 1000, 1e30, .infinity, .nan]
    let scale = scales[generator.index(below: scales.count)]
    let isShift = generator.index(below: 2) == 0
    return Vector(uninitialized: vector.count) { elements in
      for index in elements.indices {
        elements[index] = scale * generator.normal() + (isShift ? vector[index] : 0)
      }
    }
  }

  /// A report that makes its worker stand out.
  private func falsified(_ report: DataReport) -> DataReport {
    DataReport(sizes: report.sizes.map { ~$0 }, misfit: .max)
  }

  /// Changes a signed statement, or adds a second one as if its author had equivocated.
  private mutating func falsified(_ statements: [SignedStatement]) -> [SignedStatement] {
    let signed = statements[generator.index(below: statements.count)]
    let forged = signed.withOtherHash
    return generator.index(below: 2) == 0 ? [signed, forged] : statements.map { $0 == signed ? forged : $0 }
  }

  /// `message` with its step shifted by a random number from -4 to 4.
  private mutating func displaced(_ message: Message) -> Message {
    let shift = generator.index(below: 9) - 4
    switch message {
    case .vector(let kind, let step, let vector): return .vector(kind, step: max(step + shift, 0), vector)
    case .forwarded(let kind, let step, let vector, let author):
      return .forwarded(kind, step: max(step + shift, 0), vector, of: author)
    case .request(let kind, let step): return .request(kind, step: max(step + shift, 0))
    case .increment(let step, let increment): return .increment(step: max(step + shift, 0), increment)
    case .incrementRequest(let step, let base): return .incrementRequest(step: step, base: max(base + shift, 0))
    case .left(let step): return .left(step: max(step + shift, 0))
    case .hash(let kind, let step, let hash): return .hash(kind, step: max(step + shift, 0), hash)
    case .agreement(let message):
      var moved = message
      moved.instance = InstanceID(message.instance.kind, step: max(message.instance.step + shift, 0))
      return .agreement(moved)
    case .input(let instance, let vector, let author):
      return .input(InstanceID(instance.kind, step: max(instance.step + shift, 0)), vector, of: author)
    case .resumption, .generation, .statements, .counts, .classShares, .examples, .dataReports, .done: return message
    case .ping(let step), .pong(let step): return .pong(step: max(step + shift, 0))
    }
  }

  /// The steps that a false resume vote contains: a random subset of `steps`, and one random step.
  private mutating func claimed(_ steps: Set<Int>) -> Set<Int> {
    let kept = steps.sorted().filter { _ in generator.index(below: 2) == 0 }
    return Set(kept + [generator.index(below: self.steps)])
  }

  /// `done`, or a request that a node of this role may send to `receiver`, for a random step.
  private mutating func unasked(for receiver: NodeID) -> Message {
    let kinds = VectorKind.allCases.filter {
      $0.sender == receiver.role && Message.request($0, step: 0).traits.senders.contains(node.role)
    }
    let choice = generator.index(below: kinds.count + 1)
    return choice == kinds.count ? .done([]) : .request(kinds[choice], step: generator.index(below: steps))
  }
}
