/// A parameter tensor of a model.
public struct ParameterShape: Hashable, Sendable {
  /// The name as in PyTorch, such as `linear1.weight`.
  public let name: String
  /// The sizes in PyTorch's order: a weight of [100, 784] has a row for each of 100 outputs.
  public let shape: [Int]
  /// The number of inputs of each output of the layer. It determines the range of the initial values.
  public let fanIn: Int

  /// Describes a tensor, as in `ParameterShape("weight", [10, 784])`.
  ///
  /// - Parameters:
  ///   - name: Its name, which is also that in exported files.
  ///   - shape: Its sizes, each at least 1.
  ///   - fanIn: At least 1. By default, it is the product of all sizes but the first, or the length of a vector.
  public init(_ name: String, _ shape: [Int], fanIn: Int? = nil) {
    self.name = name
    self.shape = shape
    // A shape that overflows is rejected with its model.
    self.fanIn = fanIn ?? shape.dropFirst(shape.count > 1 ? 1 : 0).reduce(1, &*)
  }

  /// The number of elements.
  public var count: Int { shape.reduce(1, *) }

  /// Whether this only stands for a tensor of a program that does not travel, so that nodes can compare their models:
  /// samples of a frozen tensor, or a zero for one that stays at each site.
  package var isPlaceholder: Bool { name.hasPrefix("frozen:") || isLocal }

  /// Whether this stands for a tensor that each site trains for itself.
  package var isLocal: Bool { name.hasPrefix("local:") }
}
