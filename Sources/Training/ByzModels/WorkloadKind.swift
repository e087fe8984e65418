import ByzSchema

/// A kind of workload that a topology can name. Its sections `model` and `data`, and its part of the digest, follow
/// from the declarations of its fields.
package protocol WorkloadKind: Workload {
  /// Its fields in the section `model`.
  static var fields: [FieldDeclaration<Self>] { get }
  /// Its fields in the section `data`. Without any, nodes cannot have their own data directories either.
  static var dataFields: [FieldDeclaration<Self>] { get }
  /// The keys of `fields` that select this kind. A topology must have one of them.
  static var identifyingKeys: [String] { get }

  /// The workload that the identifying keys of `model` name, with all defaults; nil after it has reported an error.
  init?(namedIn model: Field)

  /// Called when all fields are read. Reports contradictions, and sets the defaults that depend on other fields.
  mutating func complete(model: Field, data: Field)

  /// Reports fields that are invalid for this number of workers.
  func check(_ model: Field, workers: Int)
}

extension WorkloadKind {
  /// By default, only the first key.
  package static var identifyingKeys: [String] { [keys[0]] }

  package static var keys: [String] { fields.map(\.key) }

  package static var hasData: Bool { !dataFields.isEmpty }

  /// The JSON Schema of each of `fields`.
  package static var schemas: [JSONValue.Member] { fields.schema()["properties"]?.members ?? [] }

  /// By default, any number of workers is valid.
  package func check(_ model: Field, workers: Int) {}

  /// Reads the sections `model` and `data`, and reports their errors, except for unknown keys of `model`.
  package static func read(_ model: Field, data: Field) -> Self? {
    guard var workload = Self(namedIn: model) else { return nil }
    fields.read(model, into: &workload, isComplete: false)
    if hasData { dataFields.read(data, into: &workload) }
    workload.complete(model: model, data: data)
    return workload
  }

  package var digestInput: [String] { (Self.fields + Self.dataFields).digestLines(of: self) }

  package var yaml: (model: String, data: String?) {
    (Self.fields.yaml(of: self).yamlMapping, Self.hasData ? Self.dataFields.yaml(of: self).yamlMapping : nil)
  }
}

/// The fields of the section `data` that several kinds have.
extension FieldDeclaration where Owner: DataWorkload {
  package static var dataPath: Self {
    Self(
      "path", \.dataPath, .path,
      "The directory of the data. A Python program gets it as `worker.path`, and by default gets the topology's "
        + "directory. Nodes do not compare these files.")
  }

  package static func partition(_ path: WritableKeyPath<Owner, DataPartition> & Sendable, digestRank: Int = 0) -> Self {
    let schema = JSONValue.either(.anyText, .mapping(from: ".*", to: .number(in: .finite)))
    let form = Form<DataPartition>(schema, yaml: { "\($0)".yamlScalar }, read: { DataPartition.read($0) })
    return Self(
      "partition", path, form.withDefault(.equal), scope: .shared,
      "How training examples are divided among workers: `equal` (random shares of equal size), `dirichlet:alpha=0.1` "
        + "(shares of each class from a Dirichlet distribution; a smaller alpha gives more label skew), "
        + "`classes:count=1` (mostly one class for each worker), `sizes:exponent=1` (random shares of decreasing "
        + "size), or `own` (all examples in the node's own directory). `byzsgd check --all` lists the shares. "
        + "[Non-IID data](../non-iid-data.md) has the remedies for label skew."
    ).inDigest(rank: digestRank) { owner, _ in owner[keyPath: path].digestInput }
  }
}

/// A workload that reads files.
package protocol DataWorkload: Workload {
  /// The absolute path of the data directory. Nodes can have their own.
  var dataPath: String { get set }
}
