import ByzSchema

extension Topology {
  /// The topology with all fields, in the documented order, and absolute paths. Reading it gives an equal topology.
  ///
  /// Sites compare this text, and sweeps hash it, so that of a stored run must never change. See `EarlierReleases`.
  package var yaml: String { Self.fields.yaml(of: self).map { "\($0)\n" }.joined() }
}
