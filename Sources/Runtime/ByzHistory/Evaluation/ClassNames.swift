import ByzModels
import ByzPythonBridge
import ByzText
import ByzTopology

/// What a reader calls the classes of a model.
package struct ClassNames {
  private let names: [String]
  /// The columns of an example's last table, if it has several.
  private let targets: [String]

  package init(in topology: Topology? = nil) {
    names = topology?.classNames ?? []
    targets = topology?.model.names.columns.dropFirst().last ?? []
  }

  /// For example `label 'edema'`, or `label 1` if the program does not name its `count` labels.
  package func label(_ index: Int, of count: Int) -> String {
    all(labelCount: count).dropFirst(index).first.map { "label '\($0.shown())'" } ?? "label \(index)"
  }

  /// The names of so many labels, or with nil those of the classes. Empty if the program does not name them.
  func all(labelCount: Int?) -> [String] {
    labelCount == nil ? names : [targets, names].first { $0.count == labelCount } ?? []
  }

  /// For example `class 'ill'`, or `class 1` if the program does not name its classes.
  package subscript(label: Int) -> String {
    ClassRecall.className(of: label, among: names)
  }
}
