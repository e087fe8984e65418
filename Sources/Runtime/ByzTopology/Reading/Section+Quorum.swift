import ByzProtocol
import ByzSchema
import ByzText

struct QuorumValues {
  let section: Section<String>
  private(set) var settings: ProtocolSettings

  init(_ field: Field, checkpoint: Field, in kind: ProtocolKind) {
    settings = ProtocolSettings(kind: kind)
    section = Section(field, known: ["servers", "workers"] + ProtocolSettings.fields.map(\.key))
    ProtocolSettings.fields.read(section, into: &settings)
    let fields = ProtocolSettings.checkpointFields
    fields.read(Section(checkpoint, known: fields.map(\.key)), into: &settings)
  }

  func quorums(servers: PopulationValues, workers: PopulationValues) -> Quorums {
    func given(_ key: String) -> Int? {
      section[key].value.map { _ in section[key].integer(in: PopulationValues.counts, defaultValue: 1) }
    }
    let word = section["workers"].value?.text.flatMap { Int($0) == nil ? $0 : nil }
    if let word, word != "all" { section["workers"].report("must be a number or all, not '\(word.shown())'") }
    let quorums = Quorums(
      servers: (servers.count, servers.byzantine), workers: (workers.count, workers.byzantine),
      serverQuorum: given("servers"), workerQuorum: word == nil ? given("workers") : nil, in: settings.kind
    ).numbered(servers: servers.indices, workers: workers.indices)
    return word == "all" ? quorums.awaitingAllWorkers : quorums
  }

  /// Reports violated inequalities, each at the field that it is about.
  func check(_ quorums: Quorums, servers: PopulationValues, workers: PopulationValues, training: TrainingValues) {
    for violation in quorums.violations(under: training.rule, in: settings.kind) {
      let citedField =
        switch violation.subject {
        case .servers: servers.citedField
        case .workers: workers.citedField
        case .serverQuorum: section["servers"]
        case .workerQuorum: section["workers"]
        case .rule: training.section["aggregation"]
        }
      citedField.reportViolation(violation.sentence)
    }
  }
}
