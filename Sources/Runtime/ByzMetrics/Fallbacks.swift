/// How often a worker has continued in another way than it should, in all of its processes.
package struct Fallbacks: Equatable, Sendable {
  /// Steps with a non-finite loss or gradient.
  package var nonfinite: Int
  /// Examples that cannot be used. A restarted program finds the same ones, so this is the largest count of a process.
  package var unusableExamples: Int
  /// Resets of the program's optimizer.
  package var resets: Int

  /// None by default.
  package init(nonfinite: Int = 0, unusableExamples: Int = 0, resets: Int = 0) {
    self.nonfinite = nonfinite
    self.unusableExamples = unusableExamples
    self.resets = resets
  }

  var areWithinBounds: Bool { [nonfinite, unusableExamples, resets].allSatisfy(Bounds.isCount) }
}
