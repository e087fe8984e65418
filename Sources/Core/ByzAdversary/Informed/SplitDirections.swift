import ByzNumerics

/// The directions in which `SplitView` and `SplitGrowth` drive servers apart.
struct SplitDirections: Sendable {
  /// The first hidden layer.
  let layer: HiddenLayer?
  /// The indices of the output layer: the last matrix, and all trained parameters after it.
  let head: Range<Int>
  private let lastMatrix: LastMatrix?

  init(_ setting: FaultSetting) {
    let count = setting.configuration.dimension - setting.configuration.statistics
    layer = setting.layers.first
    lastMatrix = setting.lastMatrix
    head = (setting.lastMatrix?.range.lowerBound ?? count)..<count
  }

  /// Elements 1 and -1. A step against them raises the input of every unit.
  func growth(for input: MeanInput) -> Vector {
    let raising = Vector(repeating: -1, count: head.upperBound)
    return layer?.loweringDarkWeights(in: raising, below: 0, of: input) ?? raising
  }

  /// `growth`, but with alternating signs for the outputs, since a change that all of them share has no effect.
  func separation(for input: MeanInput) -> Vector {
    let growth = growth(for: input)
    return lastMatrix?.replacingOutputs(in: growth) { $0.isMultiple(of: 2) ? 1 : -1 } ?? growth
  }

  func onlyInHead(_ vector: Vector) -> Vector { vector.scaling(0..<head.lowerBound, by: 0) }
}
