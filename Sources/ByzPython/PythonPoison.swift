import ByzProtocol

/// A `Poison` in a request to a program.
struct PythonPoison: Encodable {
  let kind: String
  let source, target: Int?

  init(_ poison: Poison) {
    switch poison {
    case .flippedLabels:
      kind = "label-flip"
      source = nil
      target = nil
    case .backdoor(let label):
      kind = "backdoor"
      source = nil
      target = label
    case .relabel(let old, let new):
      kind = "relabel"
      source = old
      target = new
    case .publicGap(let label):
      kind = "public-gap"
      source = label
      target = nil
    case .margin(let label):
      kind = "margin"
      source = label
      target = nil
    }
  }
}
