import ByzSchema
import ByzText

/// A few examples of every class that all sites know, and that each worker adds to its own.
///
/// A robust rule outvotes a minority, so attackers can erase a class that few honest sites hold. With public examples,
/// every honest site objects to that.
package enum PublicExamples: Hashable, Sendable {
  /// This many, drawn by the run's seed from a training set that all workers have, with equally many of each class.
  case drawn(count: Int)
  /// Those in a file that the user's program reads. The path is relative to the program's directory.
  case file(String)

  /// The number to draw; nil for a file.
  package var count: Int? { if case .drawn(let count) = self { count } else { nil } }

  /// The file's relative path; nil for drawn examples.
  package var path: String? { if case .file(let path) = self { path } else { nil } }
}

extension PublicExamples: CustomStringConvertible {
  /// The value as in a topology.
  package var description: String {
    switch self {
    case .drawn(let count): "\(count)"
    case .file(let path): path.yamlScalar
    }
  }
}

extension PublicExamples {
  fileprivate static let counts = 1...1_000_000

  fileprivate static func read(_ field: Field) -> PublicExamples? {
    guard let text = field.text() else { return nil }
    if Field.decimal(text) != nil { return .drawn(count: field.integer(in: counts) ?? 1) }
    if !text.isEmpty, !text.isAbsolutePath, !text.pathNames.contains("..") {
      return .file(text)
    }
    return field.fail("must be a number, or the name of a file in the program's directory, not '\(text.shown())'")
  }
}

extension FieldDeclaration<TrainingParameters> {
  static var publicExamples: FieldDeclaration {
    FieldDeclaration(
      "public_examples", scope: .shared,
      "[Examples of every class](../non-iid-data.md#share-a-few-public-examples) that each worker adds to its "
        + "own, which protects sites with very different classes. A number, such as 100, draws them from the training "
        + "set that `data.partition` divides. Real sites name a file in the program's directory instead, which "
        + "`public=` of `byzsgd.train` reads.",
      schema: .either(.integer(in: PublicExamples.counts), .anyText), yaml: { $0.publicExamples?.description },
      read: { field, training in training.publicExamples = PublicExamples.read(field) })
  }
}
