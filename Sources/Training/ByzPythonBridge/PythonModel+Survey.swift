import ByzModels
import ByzNumerics

extension PythonModel {
  private struct SurveyAnswer: Decodable {
    let names: DataNames
    let warnings: [String]?
  }

  /// Lets the program look at the nodes' data, as far as this host has them. It computes no gradient.
  ///
  /// - Parameters:
  ///   - workers: at least one, each with what it knows of the run.
  ///   - servers: what each server knows of the run.
  /// - Returns: the model with the names in these data, and the program's warnings. Private data give no names.
  /// - Throws: an error in the program. Data that cannot be loaded are no error.
  package func survey(
    workers: [(index: Int, run: WorkloadRun)], servers: [WorkloadRun]
  ) throws -> (model: PythonModel, warnings: [String]) {
    let run = workers[0].run
    // A site with a limit must not put names from its data into a topology.
    guard program.obeysPrivacy || run.privacy != nil,
      let worker = try? PythonWorker(workers[0].index, of: self, in: run)
    else { return (self, []) }
    var request = worker.makeRequest(step: 0)
    request.task = .survey
    request.workerData = workers.map { .init(index: $0.index, path: $0.run.dataPath ?? dataPath) }
    request.serverData = Set(servers.map { $0.dataPath ?? dataPath }).sorted()
    let (answer, _): (SurveyAnswer, Vector) = try perform(request, seed: run.seed)
    return (run.privacy == nil ? named(answer.names) : self, answer.warnings ?? [])
  }
}

extension Workload {
  /// Whether this is a program whose loss is one of PyTorch's for classes, and whose classes have no names.
  package var lacksClassNames: Bool {
    guard let loss = (self as? PythonModel)?.description?.loss, names.classes.isEmpty else { return false }
    return loss.lowercased().replacing("_", with: "").starts(with: /(binary)?crossentropy|nllloss|bce/)
  }
}
