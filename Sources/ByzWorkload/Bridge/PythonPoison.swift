import ByzProtocol

/// A `Poison` in a request to a program.
struct PythonPoison: Encodable {
  let kind: String
  let source, target: Int?

  init(_ poison: Poison) {
    switch poison {
    case .flippedLabels: (kind, source, target) = ("label-flip", nil, nil)
    case .backdoor(let label): (kind, source, target) = ("backdoor", nil, label)
    case .relabel(let old, let new): (kind, source, target) = ("relabel", old, new)
    case .margin(let label): (kind, source, target) = ("margin", label, nil)
    }
  }
}
