/// Code that reads untrusted bytes, and the requirements on its results.
struct FuzzTarget: Sendable {
  /// `Corpus` has an archive of inputs with this name, and a directory if there are regressions.
  let name: String
  /// Valid or almost valid inputs, which are mutated.
  let seeds: @Sendable () throws -> [[UInt8]]
  /// Reads an input. Crashes and thrown errors are findings.
  let read: @Sendable (UnsafeRawBufferPointer) throws -> Void

  static let all = [
    codec, pieces, topology, grid, draft, idx, safetensors, key, source, metrics, events, summary, host, launch,
    collection, python, proposal,
  ]
}

/// A violated requirement.
struct Finding: Error, CustomStringConvertible {
  let description: String
}

/// Throws a finding unless `condition` holds.
func demand(_ condition: Bool, _ sentence: @autoclosure () -> String) throws(Finding) {
  guard condition else { throw Finding(description: sentence()) }
}
