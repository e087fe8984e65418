import ByzProtocol

/// A `Poison` in a request to a program.
struct PythonPoison: Encodable {
  let kind: String
  var source, target: Int?
  var size: Double?

  init(_ poison: Poison) {
    switch poison {
    case .flippedLabels:
      kind = "label-flip"
    case .backdoor(let label, let share):
      kind = "backdoor"
      target = label
      size = share
    case .relabel(_, let label):
      kind = "relabel"
      target = label
    case .publicGap:
      kind = "public-gap"
    case .margin:
      kind = "margin"
    }
    source = poison.attackedClass
  }
}
