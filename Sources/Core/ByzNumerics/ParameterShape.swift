/// A parameter tensor of a model.
public struct ParameterShape: Hashable, Sendable {
  /// The name as in PyTorch, such as `linear1.weight`.
  public let name: String
  /// The sizes in PyTorch's order: a weight of [100, 784] has a row for each of 100 outputs.
  public let shape: [Int]
  /// The number of inputs of each output of the layer. It determines the range of the initial values.
  public let fanIn: Int

  public init(name: String, shape: [Int], fanIn: Int) {
    self.name = name
    self.shape = shape
    self.fanIn = fanIn
  }

  /// The number of elements.
  public var count: Int { shape.reduce(1, *) }

  /// Whether this only stands for a tensor of a program that does not travel, so that nodes can compare their models:
  /// samples of a frozen tensor, or a zero for one that stays at each site.
  package var isPlaceholder: Bool { name.hasPrefix("frozen:") || isLocal }

  /// Whether this stands for a tensor that each site trains for itself.
  package var isLocal: Bool { name.hasPrefix("local:") }
}
