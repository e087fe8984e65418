import ByzNumerics
import ByzProtocol
import ByzSchema
import ByzSystem
import ByzText
import Foundation
import Synchronization

/// The workload of `model.swift`: a user's `TrainableModel`, which is compiled into their executable.
///
/// Any executable can read the topology, and so verify and report its runs. Only computing needs the model's code.
package struct SwiftModel: Sendable {
  /// What all nodes must agree on, beside the name.
  private struct Description: Hashable {
    var version = 1
    var tensors: [ParameterShape] = []
    var classes: [String] = []

    /// The schema of Python models describes `tensors` and `classes`.
    static let fields = [
      FieldDeclaration<Self>.integer(
        "version", \.version, in: versions, scope: .shared,
        "The version of a Swift model, together with its `tensors`. A run records both in its directory. Default: "
          + "those of the executable."),
      FieldDeclaration<Self>("tensors", \.tensors, .tensors, scope: .shared),
      FieldDeclaration<Self>("classes", \.classes, .classes, scope: .shared),
    ].map(\.inDigestAsYAML)

    var fields: [String] { Self.fields.yaml(of: self) }
  }

  /// The model of this executable. A `FederatedApp` sets it before any topology is read.
  package static var compiled: (any TrainableModel)? {
    get { guest ?? compiledModel.withLock { $0 } }
    set { compiledModel.withLock { $0 = newValue } }
  }
  /// Takes the place of `compiled` while a library function reads a topology.
  @TaskLocal package static var guest: (any TrainableModel)?
  private static let compiledModel = Mutex<(any TrainableModel)?>(nil)
  private static let versions = 1...NumberBounds.maxValue

  package let name: String
  /// The absolute path of the data directory. Nodes can have their own.
  package var dataPath: String
  /// Nil if neither the topology nor the code has given it.
  private var description: Description?
  /// The code at hand, which may be that of another model. See `matchingCode()`.
  private var compiledCode: (any TrainableModel)?

  /// What a user who knows Python programs must not expect.
  package var caveat: String {
    "the model '\(name.shown())' is compiled code: it has no sandbox, "
      + "and hashes cover only its name, version, tensors and classes"
  }

  /// - Throws: if no topology could describe `model`.
  package static func validate(_ model: any TrainableModel) throws(Failure) {
    func failure(_ problem: String) -> Failure { Failure(description: "model '\(model.name.shown())': \(problem)") }
    guard Evaluation.isMetricName(model.name) else {
      throw failure("name must have 1 to 64 printable ASCII characters")
    }
    guard versions ~= model.version else {
      throw failure("version must be from 1 to \(versions.upperBound), not \(model.version)")
    }
    if let problem = model.tensors.problem() { throw failure("tensors \(problem)") }
    if let classes = (model as? any TrainableClassifier)?.classes, Set(classes).count < max(2, classes.count) {
      throw failure("classes must have at least two names, and none twice")
    }
    for tensor in model.tensors {
      if tensor.fanIn < 1 { throw failure("the fanIn of '\(tensor.name)' must be at least 1, not \(tensor.fanIn)") }
      if tensor.isPlaceholder || tensor.name == "__metadata__" {
        throw failure("the name '\(tensor.name)' has a special meaning in model files; rename this tensor")
      }
    }
  }

  /// The workload of a valid `model`, without data.
  package init(of model: any TrainableModel) {
    self = SwiftModel(name: model.name, dataPath: "/").computed(by: model)
  }

  private init(name: String, dataPath: String) {
    self.name = name
    self.dataPath = dataPath
  }

  /// The same workload with the code of a valid `model`, which describes it unless the topology has done so.
  package func computed(by model: any TrainableModel) -> SwiftModel {
    var result = self
    result.compiledCode = model
    if description == nil, model.name == name { result.description = Self.description(of: model) }
    return result
  }

  private static func description(of model: any TrainableModel) -> Description {
    // A topology does not record the fan-in, which only the code needs.
    Description(
      version: model.version, tensors: model.tensors.map { ParameterShape($0.name, $0.shape, fanIn: 1) },
      classes: (model as? any TrainableClassifier)?.classes ?? [])
  }

  /// - Throws: unless this process has the code of the model that the topology names.
  private func matchingCode() throws(Failure) -> any TrainableModel {
    func failure(_ problem: String) -> Failure {
      Failure(description: "model.swift: \(problem)", nodeStatus: ExitStatus.usage)
    }
    guard let code = compiledCode else {
      throw failure("\(executableName) does not contain the model '\(name.shown())'; use the executable that does")
    }
    guard code.name == name else { throw failure("must be '\(code.name)', the model's name, not '\(name.shown())'") }
    let absent = ["classes: []"]
    for (stated, own) in zip(description.map { $0.fields + absent } ?? [], Self.description(of: code).fields + absent)
    where stated != own {
      throw failure(
        "the topology has '\(stated.shown(atMost: 500))', but the code of '\(name)' has '\(own.shown(atMost: 500))'; "
          + "use the matching build, or start a new run from a topology without version and tensors")
    }
    return code
  }
}

extension SwiftModel: Hashable {
  package static func == (left: SwiftModel, right: SwiftModel) -> Bool { left.yaml == right.yaml }

  package func hash(into hasher: inout Hasher) { hasher.combine(yaml.model) }
}

extension SwiftModel: Workload {
  package var tensors: [ParameterShape] { description?.tensors ?? [] }

  package var names: DataNames { DataNames(classes: description?.classes ?? []) }

  package var isDescribed: Bool { description != nil }

  package func described(seed: UInt64) throws -> SwiftModel { try computed(by: matchingCode()) }

  package func initialParameters(seed: UInt64) throws -> Vector {
    try matchingCode().checkedInitialParameters(seed: seed)
  }

  package func gradientSource(of worker: Int, in run: WorkloadRun) throws -> any GradientSource {
    try matchingCode().makeSource(
      for: Worker(index: worker, count: run.workers, directory: directory(in: run)),
      sampler: BatchSampler(seed: run.seed, worker: worker, batchSize: run.batch), in: run)
  }

  package func evaluator(in run: WorkloadRun) throws -> any Evaluator {
    try matchingCode().makeEvaluator(in: directory(in: run))
  }

  private func directory(in run: WorkloadRun) -> URL {
    URL(filePath: run.dataPath ?? dataPath, directoryHint: .isDirectory)
  }

  package func violation(of poison: Poison) -> String? {
    "changes the examples, which only the code of a Swift model can read; choose an attack on the updates"
  }
}

extension SwiftModel: WorkloadKind, DataWorkload {
  private var stated: Description {
    get { description ?? Description() }
    set { description = newValue }
  }

  package static let fields: [FieldDeclaration<Self>] =
    [
      FieldDeclaration<Self>(
        "swift", scope: .shared,
        "The name of [your own model in Swift](../your-model.md#a-model-in-swift), which is compiled into the "
          + "executable that you run.",
        schema: .anyText, yaml: { $0.name.yamlScalar }
      ).inDigest { ["model \($1[0])"] }
    ] + Description.fields.within(\.stated, unless: { !$0.isDescribed })

  package static let dataFields: [FieldDeclaration<Self>] = [.dataPath]

  package init?(namedIn model: Field) {
    guard let name = model["swift"].text() else { return nil }
    self.init(name: name, dataPath: model.directory)
  }

  package mutating func complete(model: Field, data: Field) {
    if model["version"].value == nil, model["tensors"].value == nil {
      description = nil
      model.refuse(["classes"], "has no effect without version and tensors; leave it out, since the code names them")
    } else {
      _ = model["version"].required("the version that has these tensors")
      let tensors = model["tensors"].required("the shapes of this version's tensors, by name")
      if tensors.value != nil, let problem = stated.tensors.problem() { tensors.report(problem) }
    }
    self = Self.compiled.map(computed) ?? self
  }
}
