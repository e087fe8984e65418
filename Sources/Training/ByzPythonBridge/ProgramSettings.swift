import ByzModels
import ByzProtocol
import ByzSchema
import ByzText

/// What is the same in all requests of a node. A process gets it once.
///
/// Each entry becomes the field of that name of a request in `messages.py`, which explains it. So does each field of
/// the topology's section `training` whose value is a number or a word.
struct ProgramSettings: Encodable, Equatable {
  private let values: [String: JSONValue]

  var balancesClasses: Bool { values["balances_classes"] == true }

  init(of model: PythonModel, in run: WorkloadRun) {
    let examples = run.training.publicExamples
    let file = examples?.path.map { Confinement.location(of: "\(parentDirectory(of: model.program.path))/\($0)") }
    let own: [String: JSONValue?] = [
      "threads": .integer(run.threads), "workers": .integer(run.workers), "steps": .integer(run.steps * run.localSteps),
      "full_batch": .integer(run.batch), "state": run.state.map { .text($0.path) },
      "reproducible": .bool(run.isReproducible), "stays_at_site": .bool(run.staysAtSite),
      "precedes_resumption": .bool(run.precedesResumption),
      "path": .text(run.dataPath ?? model.dataPath), "partition_value": .number(model.partition.value),
      "partition": .text((run.usesAllExamples ? .own : model.partition.kind).rawValue),
      "balances_classes": .bool(run.training.balance == .classes || examples != nil),
      "counts_classes": .bool(run.training.balance == .adjusted || examples != nil),
      "public_count": examples?.count.map { .integer($0) }, "public_path": file.map { .text($0) },
      "max_train_calls": .integer(TrainingParameters.maxTrainCalls),
    ]
    values = TrainingParameters.fields.scalars(of: run.training).merging(own.compactMapValues(\.self)) { $1 }
  }

  func encode(to encoder: any Encoder) throws { try values.encode(to: encoder) }
}
