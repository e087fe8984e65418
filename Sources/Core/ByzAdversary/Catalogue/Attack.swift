import ByzNumerics
import ByzProtocol
import ByzText

/// Workers' attacks as plain functions, for use outside a run: honest momentums go in, and a forged vector comes out.
package enum Attack {
  /// Parameters that say when a worker attacks, from what it estimates momentums, how it rounds them, and what it does
  /// about its standing.
  private static let runOnlyParameters =
    ["from", "until", "known", "batches", "absent", "rounding"] + StandingTactics.parameters.map(\.name)

  /// The attacks that need no model and no training data, but only the honest momentums of a step.
  package static let all: [FaultDescription] =
    (FaultCatalogue.informed + FaultCatalogue.searching + FaultCatalogue.vectors)
    .filter { $0.needs == .momentums && Specification(name: $0.name).poison == nil }

  /// The parameters of `attack` that also apply outside a run.
  package static func parameters(of attack: FaultDescription) -> [Parameter] {
    attack.parameters.filter { !runOnlyParameters.contains($0.name) }
  }

  /// An error message if `specification` has an unknown name or invalid parameters; nil if it is valid.
  package static func violation(of specification: Specification) -> String? {
    guard let attack = all.first(where: { $0.name == specification.name }) else {
      let names = all.map(\.name)
      let possible = "there are: \(names.joined(separator: ", ")); other faults work only in a run"
      return Vocabulary.attack.problem(withUnknown: specification.name, among: names, otherwise: possible)
    }
    return parameters(of: attack).violation(of: specification.parameters, for: attack.name)
      ?? FaultCatalogue.violation(of: FaultSpecification([specification]), on: .worker(0))
  }

  /// The vector that each of the f last workers sends in step 0. The first workers send `honest`.
  ///
  /// Attacks that change a worker's own momentum get the mean of `honest` in its place.
  ///
  /// - Parameters:
  ///   - specification: an attack without a ``violation(of:)``.
  ///   - honest: from 1 to n - f vectors.
  ///   - configuration: has n, f, the length of the vectors, the rule that a search attacks, and the seed.
  package static func vector(
    of specification: Specification, from honest: [Vector], in configuration: ProtocolConfiguration
  ) -> Vector? {
    let workers = configuration.quorums.workers
    let attackers = (workers.count - workers.byzantine..<workers.count).map(NodeID.worker)
    let fault = FaultSpecification([specification])
    let plan = FaultPlan(Dictionary(uniqueKeysWithValues: attackers.map { ($0, fault) }), channel: .bus)
    var machine = FaultCatalogue.machine(
      Sender(id: attackers[0], vector: Forgery.mean(of: honest)), playing: fault, in: configuration,
      seed: configuration.seed, faultPlan: plan)
    let events = honest.enumerated().map { Event.overheard(.vector(.momentum, step: 0, $1), of: .worker($0)) }
    for event in events + [.start] {
      for case .send(.vector(.momentum, _, let vector), _) in machine.handle(event, at: .zero) { return vector }
    }
    return nil
  }
}

/// A worker that only sends this momentum, when it starts.
private struct Sender: Machine {
  let id: NodeID
  let vector: Vector

  var checkpoints: [Checkpoint] { [] }
  var keptVectors: [Message] { [] }
  func checkInvariants() -> String? { nil }
  func holds(_ kind: VectorKind, of step: Int, by author: NodeID) -> Bool { false }

  func handle(_ event: Event, at time: Duration) -> [Action] {
    if case .start = event { [.send(.vector(.momentum, step: 0, vector), to: [.server(0)])] } else { [] }
  }
}
