import ByzSites
import ByzPrograms
import ByzProtocol
import ByzTopology

/// What a site chooses for its pods. Other sites need not know it.
package struct PodSettings {
  package var image: String
  /// A directory of the image with the data.
  package var dataPath: String?
  /// The claim with the data of each node; under nil, that of all other nodes.
  package var dataClaims: [NodeID?: String] = [:]
  /// The code of the nodes. With terms, it is that of the sealed copy.
  package var programs: [ProgramFiles] = []
  /// The terms that the site has accepted, which each pod checks again; nil in a run of one person.
  package var terms: Terms?
  package var storageClass: String?
  /// The request and the limit of each pod, from which its threads follow; nil for a small request and a limit of 1.
  package var processors: Int?
  /// The request and the limit of each pod, as a quantity of Kubernetes; nil to request what the model needs.
  package var memory: String?
  /// NVIDIA GPUs for each worker.
  package var gpus = 0

  package init(image: String) { self.image = image }

  func dataClaim(of node: NodeID) -> String? { dataClaims[node] ?? dataClaims[nil] }
}
