import ByzAggregation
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

  /// - Parameter rule: decides an omitted `workers.byzantine`.
  func quorums(servers: PopulationValues, workers: PopulationValues, rule: any AggregationRule) -> Quorums {
    func given(_ key: String) -> Int? {
      section[key].value.map { _ in section[key].integer(in: PopulationValues.counts, defaultValue: 1) }
    }
    let word = section["workers"].value?.text.flatMap { Field.integer($0) == nil ? $0.lowercased() : nil }
    if let word, word != "all" { section["workers"].report("must be a number or all, not '\(word.shown())'") }
    let byzantineServers = servers.byzantine ?? Quorums.maxByzantine(ofServers: servers.count, in: settings.kind)
    let byzantineWorkers =
      workers.byzantine
      ?? Quorums.maxByzantine(
        ofWorkers: workers.count, under: rule,
        awaitingAll: word == "all"
          || Quorums.awaitsAllWorkers(servers: (servers.count, byzantineServers), in: settings.kind))
    let quorums = Quorums(
      servers: (servers.count, byzantineServers), workers: (workers.count, byzantineWorkers),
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
      // A stated quorum may not fit the default.
      let role: Role = [.servers, .serverQuorum].contains(violation.subject) ? .server : .worker
      let bound = quorums.group(of: role).byzantine
      let isDefault = bound > 0 && (role == .server ? servers : workers).byzantine == nil
      let cause = isDefault ? " (\(role.rawValue)s.byzantine is \(bound) unless you state another number)" : ""
      citedField.reportViolation(violation.sentence + cause)
    }
  }
}
