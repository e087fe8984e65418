import ByzHistory
import ByzNumerics
import ByzProtocol
import ByzRunStore
import ByzSystem
import ByzText
import ByzTopology
import Foundation

/// The progress of a run in a terminal or a log.
package struct RunProgress {
  private var run: RunHistory
  private var shown: MonotonicTime?
  private let created = MonotonicTime.now
  private var updated = MonotonicTime.now
  /// The steps between which the speed is measured, and when each was first seen.
  private var began: (time: MonotonicTime, step: Int)?
  private var latest: (time: MonotonicTime, step: Int)?
  private var hasShownSpeed = false
  private var diagnosis: Diagnosis?
  private var nextDiagnosis = MonotonicTime(milliseconds: 0)
  private var announcer = IncidentAnnouncer()
  private var links: LinkTable?
  private var linkAnnouncer = LinkAnnouncer()
  private var hasShownCaveat = false
  /// The step at which a site was told that it may have missed the end.
  private var advisedStep: Int?
  /// The workers that have been named as late or slow, and those named for their inputs.
  private var namedWorkers: Set<NodeID> = []
  private var namedForInputs: Set<NodeID?> = []
  private var stepsWithFewInputs = 0
  /// What the launcher knows of its nodes; nil in a simulation, whose nodes record no events.
  package var sight: Sight?

  /// Diagnoses get at most one part in so many of the launcher's time, however large the run or a hostile record is.
  private static let diagnosisShare = 30

  package init(of topology: Topology, in directory: RunDirectory) { run = RunHistory(of: topology, in: directory) }

  /// Keeps the incidents of earlier launches from being announced.
  package mutating func skipEarlierIncidents() {
    let accounts = run.nodes.keys.map { run.directory.readAccount(of: $0, in: run.topology) }
    announcer.skip(Diagnosis(of: accounts, in: run.topology, isOfSite: run.site != nil).incidents)
  }

  /// Reads the nodes' files, and shows the progress.
  ///
  /// - Parameter isDue: whether to show it even if it was shown a moment ago. Launchers on several hosts call this for
  ///   each piece of a file.
  package mutating func show(on display: Display, isDue: Bool = false) {
    let now = MonotonicTime.now
    let isWaiting = latest.map { now.milliseconds - $0.time.milliseconds > Self.waitingMilliseconds.after } == true
    let interval = isWaiting ? Self.waitingMilliseconds.refresh : Display.refreshMilliseconds
    if !isDue, let shown, now.milliseconds - shown.milliseconds < interval { return }
    shown = now
    if isDue { nextDiagnosis = now }
    for message in update(namesWorkers: !display.isQuiet) { display.show(message) }
    if let text = linkNews(isInView: display.isTerminal && !display.isQuiet && step == 0) { display.show(text) }
    // A log shows at once that training has begun.
    let isFirstSpeed = !hasShownSpeed && step > began?.step ?? .max
    hasShownSpeed = hasShownSpeed || isFirstSpeed
    display.show(progress: line, isMilestone: isFirstSpeed, view: view)
  }

  /// After so long without a step, the nodes' files are read only as often as their heartbeats change.
  private static let waitingMilliseconds = (after: 5_000, refresh: 1_000)

  /// Reads the nodes' files. Returns a message for each incident that has begun or ended, and for slow workers.
  @discardableResult mutating func update(now: MonotonicTime = .now, namesWorkers: Bool = true) -> [String] {
    // A launcher must watch its nodes and hosts while it reads the history of a long run.
    run.update(portion: 2 << 20)
    updated = now
    let messages = now < nextDiagnosis ? [] : diagnose(namesWorkers: namesWorkers)
    if step != latest?.step { latest = (now, step) }
    // The speed is measured anew after a stall.
    if step > 0, diagnosis?.isStalled == true || step < began?.step ?? .max { began = (now, step) }
    return messages
  }

  /// The table of links: before the first step, and later whenever this host loses or regains a link.
  private mutating func linkNews(isInView: Bool) -> String? {
    guard let links, !isInView, step < total else { return nil }
    return linkAnnouncer.news(in: links, onlyOfOwnLinks: step > 0)
  }

  private mutating func diagnose(namesWorkers: Bool) -> [String] {
    let start = nanoseconds(of: CLOCK_THREAD_CPUTIME_ID)
    let messages = incidentNews() + (namesWorkers && step < total ? workerNews() : [])
    let cost = (nanoseconds(of: CLOCK_THREAD_CPUTIME_ID) - start) / 1_000_000
    nextDiagnosis = MonotonicTime(milliseconds: updated.milliseconds + Self.diagnosisShare * cost)
    return messages
  }

  /// Names each worker that is late or slow, or whose inputs differ, once, and the first steps with few inputs.
  private mutating func workerNews() -> [String] {
    var messages: [String] = []
    let findings = run.nodeFindings(workers: [])
    for finding in findings where finding.isAboutTime {
      guard let worker = finding.node, run.topology.faults[worker] == nil else { continue }
      guard namedWorkers.insert(worker).inserted else { continue }
      messages.append("step \(step): \(finding.sentence(in: run.topology))")
    }
    let ofData = findings.filter { $0.isAboutInputs && namedForInputs.insert($0.node).inserted }
    messages += ofData.dataLines(in: run.topology, advising: Set(run.nodes.keys)).map(RunSummary.fitted)
    let isFirst = stepsWithFewInputs == 0
    stepsWithFewInputs = run.stepsWithFewInputs
    if isFirst, let sentence = run.topology.fewInputsSentence(in: stepsWithFewInputs, of: step) {
      messages.append(sentence)
    }
    return messages
  }

  private mutating func incidentNews() -> [String] {
    guard let sight else { return [] }
    let diagnosis = run.diagnosis(with: sight)
    self.diagnosis = diagnosis
    if run.site != nil { links = LinkTable(of: run, diagnosis) }
    var messages = announcer.news(in: diagnosis.incidents)
    let mayHaveMissedEnd = diagnosis.mayHaveMissedEnd(of: run) && links?.hasLocalCause != true
    if !hasShownCaveat, mayHaveMissedEnd || diagnosis.openIncidents.contains(where: { run.nodes[$0.node] == nil }) {
      hasShownCaveat = true
      messages.append(caveat(aboutUnrecorded: diagnosis.unrecorded))
    }
    if mayHaveMissedEnd, advisedStep != step {
      advisedStep = step
      messages.append(Topology.adviceAfterMissedEnd)
    }
    return messages
  }

  /// The median of the honest servers' steps, so that lost or fast servers don't matter.
  package var step: Int { run.step }

  private var total: Int { run.topology.training.steps }

  /// The median of the latest mini-batches of the honest workers that still run.
  private var trainingLoss: Double? {
    let losses = run.honestWorkers.map(\.history.losses)
    guard let newest = losses.compactMap({ $0.values.keys.max() }).max() else { return nil }
    return median(
      of: losses.flatMap { losses in
        losses.values.filter { $0.key > newest - 5 * losses.stride }.map(\.value.value)
      })
  }

  /// For example `starting: 5 of 12 nodes are ready (20 s)`. The time increases in steps of 10 s, so that logs stay
  /// short.
  private var startingText: String {
    let ready = run.nodes.values.count(where: \.processes.isReady)
    let count = run.nodes.count
    let seconds = (MonotonicTime.now.milliseconds - created.milliseconds) / 10_000 * 10
    let waiting = run.site == nil ? "all nodes are ready: waiting for the first step" : "ready: waiting for other sites"
    return
      (ready < count
      ? "starting: \(ready) of \(count) nodes are ready" : waiting)
      + (seconds > 0 ? " (\(seconds) s)" : "")
  }

  /// For example `step 120/500  training loss 0.31  accuracy 0.9123 at 100  34.1 steps/s  11 s left`.
  var line: String {
    var parts = ["step \(step)/\(total)"]
    if step > 0, let trainingLoss { parts.append("training loss \(readable(trainingLoss))") }
    if let last = run.evaluations(\.accuracy).last {
      parts.append(String(format: "accuracy %.4f at %d", last.value, last.step))
    }
    let hasOwnIncident = diagnosis?.openIncidents.contains { run.nodes[$0.node] != nil && $0.state != .waiting } == true
    if let text = links?.holdUp, !hasOwnIncident, step == 0 || diagnosis?.holdUp != nil {
      // The peers for which nodes wait may only be waiting themselves.
      parts = [parts[0], text]
    } else if let diagnosis, let text = diagnosis.holdUp {
      // A terminal cuts off the end of a long line. The error of a node that keeps failing was announced once.
      let hasFailingNodes = diagnosis.openIncidents.contains { $0.state == .restarting && $0.error != nil }
      parts = [parts[0], hasFailingNodes ? "waiting for nodes that failed; \(executableName) status shows them" : text]
    } else if step == 0 {
      parts.append(startingText)
    } else if step == total {
      parts.append("finishing")
    } else if let began, let latest, step > began.step {
      let stepSeconds =
        max(Double(latest.time.milliseconds - began.time.milliseconds) / 1000, 0.001) / Double(step - began.step)
      let spentOnStep = min(Double(updated.milliseconds - latest.time.milliseconds) / 1000, stepSeconds)
      parts.append(speedText(1 / stepSeconds))
      parts.append(String(format: "%.0f s left", Double(total - step) * stepSeconds - spentOnStep))
    }
    if stepsWithFewInputs > 0, step < total { parts.append("steps with few inputs: \(stepsWithFewInputs)") }
    return (run.site.map { "\($0.shown()): " } ?? "") + parts.joined(separator: "  ")
  }

  /// The progress with a row for each node, for a terminal.
  func view(in size: Display.Size) -> [String] {
    if step == 0, let links { return links.view(headedBy: line, in: size) }
    return RunView.lines(of: run, incidents: diagnosis?.openIncidents ?? [], headedBy: line, in: size)
  }
}
