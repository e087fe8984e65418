import ByzProtocol
import ByzSystem
import Foundation

/// A worker has got other rows of a common data set than in an earlier process of the run.
struct ChangedShares: NodeError, CustomStringConvertible {
  let nodeStatus = ExitStatus.unrecoverable
  let description =
    "worker.share gives this worker other rows than before, since the number of rows, their classes or the workers "
    + "have changed. Sites would then validate on rows that were trained. Resume with the previous data, and keep the "
    + "previous number of shares with worker.share(..., among=NUMBER). Or begin a new run"
}

extension RunDirectory {
  /// Records the `checksums` of a worker's shares, or compares them with those of its first process.
  ///
  /// A program that has begun in another epoch may have asked for more shares, or for fewer.
  ///
  /// - Throws: if they differ.
  package func confirm(shares checksums: [Int], of worker: NodeID) throws {
    guard !checksums.isEmpty else { return }
    let file = path(of: .shares, worker)
    let text = try? open(file).read(atMost: NodeFile.maxShareBytes)
    guard let known = text.flatMap({ try? JSONDecoder().decode(Set<Int>.self, from: $0) }) else {
      // A full disk must not end the worker.
      try? replaceFile(at: file, with: JSONEncoder().encode(checksums))
      return
    }
    guard known.isSubset(of: checksums) || known.isSuperset(of: checksums) else { throw ChangedShares() }
  }

  /// Lets `worker` begin with any shares.
  package func forgetShares(of worker: NodeID) { unlink(path(of: .shares, worker)) }
}
