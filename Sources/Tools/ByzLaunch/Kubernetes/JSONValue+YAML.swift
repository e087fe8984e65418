import ByzSchema
import Yams

extension JSONValue {
  /// This value as a YAML document for kubectl.
  func yamlDocument() throws -> String { try serialize(node: yamlNode, width: -1, explicitStart: true) }

  /// Lists and objects that contain no others take one line.
  var yamlNode: Yams.Node {
    func isFlat(_ nodes: [Yams.Node]) -> Bool { nodes.allSatisfy { $0.scalar != nil && $0.scalar?.style != .literal } }
    switch self {
    case .null, .bool, .integer, .number:
      return Yams.Node(description)
    case .text(let text):
      // kubectl reads more words as booleans and numbers than Yams does, such as `y`, `1e3` and `-_1`.
      let beginsAsWord = text.trimmingPrefix("--").first.map { $0.isASCII && $0.isLetter || $0 == "/" } ?? false
      let isWord = text.count > 1 && beginsAsWord && Yams.Node(text).tag == Tag(.str)
      return Yams.Node(text, Tag(.str), text.contains("\n") ? .literal : isWord ? .any : .doubleQuoted)
    case .list(let items):
      let nodes = items.map(\.yamlNode)
      return Yams.Node(nodes, .implicit, isFlat(nodes) ? .flow : .block)
    case .object(let members):
      let pairs = members.map { (JSONValue.text($0.name).yamlNode, $0.value.yamlNode) }
      return Yams.Node(pairs, .implicit, isFlat(pairs.map(\.1)) ? .flow : .block)
    }
  }
}
