import ByzText

extension Tree {
  /// The longest scalar shown, in characters.
  package static let maxFlowLength = 200

  /// The value on one line, in YAML's flow style without quotes.
  package var flow: String {
    switch content {
    case .scalar(let text, _): isNull ? "null" : text.shown(atMost: Tree.maxFlowLength)
    case .sequence(let items): "[\(items.map(\.flow).joined(separator: ", "))]"
    case .mapping(let entries): "{\(entries.map { "\($0.key.shown()): \($0.value.flow)" }.joined(separator: ", "))}"
    }
  }
}
