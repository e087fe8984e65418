import ByzAggregation
import ByzModels
import ByzProtocol
import ByzSchema

/// What a worker tells other sites about its data, beside its updates.
package enum Disclosure: String, CaseIterable, Sendable {
  case inputSizes = "input_sizes", misfits, classShares = "class_shares", exampleCount = "example_count"

  /// The parts of a `DataReport`. The other disclosures serve the training itself.
  static let measurements: Set<Disclosure> = [.inputSizes, .misfits]

  package var explanation: String {
    switch self {
    case .inputSizes: "the root mean square of each input column, if it is above 1, rounded to about 9 %"
    case .misfits: "the loss on its two worst classes, unless well below guessing, and these classes if well above"
    case .classShares: "the shares of its classes, which only servers get"
    case .exampleCount:
      "its number of examples, which servers get; for equal work, workers learn it if the site is among the largest"
    }
  }
}

extension Topology {
  /// What workers disclose in this run.
  package var disclosures: [Disclosure] { Disclosure.allCases.filter { uses($0) && !withheld.contains($0) } }

  /// Whether the workers tell each other what they measure on their data (`DataReport`).
  package var comparesData: Bool { !Disclosure.measurements.isDisjoint(with: disclosures) }

  /// Whether the sites of a Flower app choose their work by their sizes (`EqualWork`).
  package var equalizesWork: Bool { !rule.isWeighted && disclosures.contains(.exampleCount) }

  private func uses(_ disclosure: Disclosure) -> Bool {
    guard training.privacy == nil else { return false }
    return switch disclosure {
    // Of two workers, either could be the wrong one.
    case .inputSizes, .misfits: !(model is AnalyticProblem) && !model.hasOwnRounds && quorums.workers.count > 2
    case .classShares: training.balance == .adjusted
    case .exampleCount where rule.isWeighted: quorums.workers.count > 1
    case .exampleCount: model.hasOwnRounds && quorums.workers.byzantine > 0 && training.examplesPerRound == nil
    }
  }

  /// Reports what `field` leaves out although the training needs it.
  ///
  /// - Parameter isStored: whether ByzSGD has written the topology. Its list then follows from the other fields.
  mutating func completeDisclosures(citing field: Field, isStored: Bool) {
    if field.value == nil { withheld = withheldByRelease ?? [] }
    let needs =
      [(Disclosure.classShares, "training.balance: adjusted")]
      + (rule.isWeighted ? [(.exampleCount, "the rule fedavg")] : [])
    if isStored, !field.origin.isOption { withheld.subtract(needs.map(\.0)) }
    withheld = withheld.filter(uses)
    for (needed, user) in needs where withheld.contains(needed) {
      field.report("\(user) needs \(needed.rawValue); add that to the list, or change the other field")
    }
  }
}

extension FieldDeclaration<Topology> {
  static var disclose: Self {
    let form = Form.list(of: Form<Disclosure>.choice(), "what sites disclose, such as input_sizes")
    return Self(
      "disclose",
      "[What each site may tell the others](../wrong-site.md#what-sites-disclose) about its data, beside its updates. "
        + "`[]` permits nothing. The terms that sites accept list what the run uses of it. Default: all that it can "
        + "use, which is nothing with `training.privacy`.",
      schema: form.schema, hasFixedDefault: false,
      yaml: { topology in
        let implied = topology.withheldByRelease.map { withheld in topology.with { $0.withheld = withheld }.disclosures
        }
        return topology.disclosures == implied ? nil : form.yaml(topology.disclosures)
      },
      read: { field, topology in
        if field.value != nil { topology.withheld = Set(Disclosure.allCases).subtracting(form.read(field) ?? []) }
      })
  }
}
