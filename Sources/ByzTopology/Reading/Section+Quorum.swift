import ByzFields
import ByzProtocol

struct QuorumValues {
  let section: Section<String>
  private var settings = ProtocolSettings()
  private let statesCheckpointEvery: Bool

  init(_ field: Field, checkpoint: Field) {
    section = Section(field, known: ["servers", "workers"] + ProtocolSettings.fields.map(\.key))
    ProtocolSettings.fields.read(section, into: &settings)
    let fields = ProtocolSettings.checkpointFields
    let checkpoints = Section<String>(checkpoint, known: fields.map(\.key))
    statesCheckpointEvery = checkpoints["every"].value != nil
    fields.read(checkpoints, into: &settings)
  }

  func quorums(servers: PopulationValues, workers: PopulationValues, in mode: TrainingMode) -> Quorums {
    func given(_ key: String) -> Int? {
      section[key].value.map { _ in section[key].integer(in: PopulationValues.counts, defaultValue: 1) }
    }
    return Quorums(
      servers: (servers.count, servers.byzantine), workers: (workers.count, workers.byzantine),
      serverQuorum: given("servers"), workerQuorum: given("workers"), in: mode, signed: settings.areVectorsSigned
    ).numbered(servers: servers.indices, workers: workers.indices)
  }

  /// The settings with the defaults that depend on `training` and `quorums`.
  func settings(for training: TrainingParameters, _ quorums: Quorums) -> ProtocolSettings {
    var settings = settings
    if section["agreement"].value == nil {
      settings.wantsAgreement = quorums.obstacleToAgreement(in: training.mode) == nil
    }
    if let privacy = training.privacy, !statesCheckpointEvery {
      settings.checkpointEvery = min(settings.checkpointEvery, privacy.checkpointInterval(steps: training.steps))
    }
    return settings
  }

  /// Reports violated inequalities, each at the field that it is about.
  func check(_ quorums: Quorums, servers: PopulationValues, workers: PopulationValues, training: TrainingValues) {
    for violation in quorums.violations(under: training.rule, in: training.parameters.mode) {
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
