import ByzText
import ByzTopology
import ByzWorkload

/// What a reader calls the classes of a model.
package struct ClassNames {
  private let names: [String]

  package init(in topology: Topology? = nil) { names = topology?.model.python?.classNames ?? [] }

  /// For example `class 'ill'`, or `class 1` if the program does not name its classes.
  package subscript(label: Int) -> String {
    ClassRecall.className(of: label, among: names)
  }
}
