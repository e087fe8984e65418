extension FaultSpecification {
  /// Whether a worker with this fault attacks only by the content of valid momentums. Such an attack has no effect in
  /// the steps in which they are late.
  public var needsArrival: Bool {
    typealias Catalogue = FaultCatalogue
    let ofMessages = Catalogue.equivocations + Catalogue.silences + Catalogue.links + Catalogue.stops
    return !has(.sendsInvalidVectors) && !ofMessages.contains { contains($0.name) }
  }

  /// The share of the honest servers to which such a worker sends its momentums at least.
  public var addressedShare: Double { has(.splitsServers) ? 0.5 : 1 }
}
