import Foundation
import TestSupport

@testable import ByzModels

/// The repository's copy of MNIST.
enum PublishedMNIST {
  static let directory =
    "\(Repository.root)/Datasets/mnist"

  /// Whether the copy exists. A partial copy of the repository may lack it.
  static let isPresent = MNIST.missingFiles(in: directory).isEmpty
}
