import ByzProtocol

/// The names of a run's objects in Kubernetes. They are DNS labels, since a Service's name is its address.
package struct KubernetesNames {
  /// What all names begin with, and the value of the label `byzsgd/run`.
  package let run: String

  package init(run name: String) { run = "byzsgd-\(Self.label(name, atMost: 30))" }

  /// The name of the node's Job, claim and Service.
  package func name(of node: NodeID) -> String { "\(run)-\(node)" }

  package var secret: String { "\(run)-keys" }

  /// `text` in lower case, with a hyphen in place of anything but letters and digits.
  package static func label(_ text: String, atMost length: Int) -> String {
    let words = text.lowercased().prefix(length).split { !$0.isASCII || !($0.isLetter || $0.isNumber) }
    return words.isEmpty ? "x" : words.joined(separator: "-")
  }
}
