import ByzProtocol
import ByzSystem
import Foundation

/// Reads a node's `metrics.jsonl`, also while it is being written. Skips impossible times and steps, since the file may
/// be untrusted.
package struct MetricsFollower: Sendable {
  private var lines: TailReader
  private var recent: TailReader?
  /// The valid numbers of completed steps.
  package let steps: ClosedRange<Int>
  package private(set) var processes = ProcessHistory()
  /// The node's last step according to each file.
  private var keptStep = 0
  private var recentStep = 0
  package var step: Int { max(keptStep, recentStep) }
  package var problem: ReadFailure? { lines.problem }

  /// - Parameters:
  ///   - lines: the file's reader.
  ///   - recent: the reader of the node's `recent.jsonl`, which has the last step of a long run.
  ///   - steps: the number of steps of the run.
  package init(_ lines: TailReader, recent: TailReader? = nil, steps: Int = .max) {
    self.lines = lines
    self.recent = recent
    self.steps = 0...steps
  }

  /// Takes an event that the file lacks.
  mutating func add(_ event: MetricsEvent) { processes.note(event) }

  /// Reads new complete lines.
  ///
  /// - Parameters:
  ///   - portion: see `TailReader.read`. The last step of a long run is read in any case.
  ///   - isWanted: whether to parse the rest of a line about this step, since that is slow. Lines about the last step
  ///     are always parsed.
  ///   - note: gets the event of each parsed line, and its time in seconds since the run's start.
  package mutating func update(
    portion: Int = .max,
    _ isWanted: (Int, MetricsLine.Topic) -> Bool = { _, _ in false },
    _ note: (MetricsEvent, Double) -> Void = { _, _ in }
  ) {
    lines.read(portion: portion) { text in
      if let (step, topic) = MetricsLine.step(of: text) {
        guard steps ~= step else { return }
        if topic == .step { keptStep = step }
        guard step == steps.upperBound || isWanted(step, topic) else { return }
      }
      guard let line = MetricsLine(Data(text)), Bounds.isTime(line.seconds) else { return }
      if case .resumed(let step) = line.event {
        guard steps ~= step else { return }
        keptStep = step
      }
      processes.note(line.event)
      note(line.event, processes.time(of: line))
    }
    recent?.read { text in
      if let (step, topic) = MetricsLine.step(of: text) {
        if topic == .step, steps ~= step { recentStep = step }
      } else if case .resumed(let step)? = MetricsLine(Data(text))?.event, steps ~= step {
        recentStep = step
      }
    }
  }
}
