/// Counts the steps that a server computes again after the run has gone back to a checkpoint.
package struct RepeatedSteps: Equatable, Sendable {
  package private(set) var count: Int
  /// The highest step that any process of the server has reached.
  package private(set) var highestStep: Int

  package init(count: Int = 0, highestStep: Int = 0) {
    self.count = count
    self.highestStep = highestStep
  }

  /// Records that the server has reached `step`, by an update of its own or by taking an existing model.
  package mutating func reach(_ step: Int, isComputed: Bool) {
    if isComputed, step <= highestStep { count += 1 }
    highestStep = max(highestStep, step)
  }
}
