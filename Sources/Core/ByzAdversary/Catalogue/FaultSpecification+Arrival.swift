extension FaultSpecification {
  /// Whether a worker with this fault attacks only by the content of valid momentums. Such an attack has no effect in
  /// the steps in which they are late.
  package var needsArrival: Bool {
    typealias Catalogue = FaultCatalogue
    let messageFaults = Catalogue.equivocations + Catalogue.silences + Catalogue.disruptions
    return failures.isEmpty && !has(.sendsInvalidVectors) && !messageFaults.contains { contains($0.name) }
  }

  /// Whether other nodes may have accepted wrong vectors from a node with this fault until `step`. Other faults only
  /// lose or delay vectors, or lie about something else.
  package func forgesVectors(by step: Int) -> Bool {
    let deliveryFaults = (FaultCatalogue.silences + FaultCatalogue.disruptions).map(\.name)
    let begun = (attack?.parts ?? []).filter { $0.parameters["from", default: 0] <= Double(step) }
    return begun.contains { part in
      // A vector with damaged bytes may stay valid.
      if part.name == "corrupt" { return true }
      let fault = FaultSpecification([part])
      return !deliveryFaults.contains(part.name) && !fault.has(.sendsInvalidVectors) && !fault.has(.sendsHonestVectors)
    }
  }

  /// The share of the first `steps` steps in which a node with this fault forges vectors. If several of its faults
  /// forge, this is the largest of their shares.
  package func forgedShare(of steps: Int) -> Double {
    let lengths = parts.filter { FaultSpecification([$0]).forgesVectors(by: steps) }.map { part in
      min(part.parameters["until"] ?? .infinity, Double(steps)) - part.parameters["from", default: 0]
    }
    return (lengths.max() ?? 0) / Double(max(steps, 1))
  }

  /// The minimum share of the honest servers to which a worker with this fault sends its momentums.
  package var addressedShare: Double { has(.splitsServers) ? 0.5 : 1 }
}
