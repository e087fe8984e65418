import ByzGrid
import ByzHistory
import ByzMetrics
import ByzModels
import ByzNumerics
import ByzProtocol
import ByzRunStore
import ByzSystem
import ByzText
import ByzTopology
import Foundation

struct Figures {
  let runs: [RunHistory]
  /// The run whose workers and messages are shown, too.
  var subject: RunHistory?

  var all: [Figure] {
    let ofModel = ofRounds + [accuracy, loss, trainingLoss] + metrics + [lowestRecall, epsilon]
    // Real and virtual seconds cannot share an axis.
    let hasOneClock = Set(runs.compactMap(\.summary).map { $0.traceDigest == nil }).count <= 1
    let ofTime = hasOneClock ? [accuracyByTime, speed] : []
    var details = ([noise, spread] + ofTime + [subject.flatMap(traffic)]).compactMap(\.self)
    for index in details.indices { details[index].isDetail = true }
    return (ofModel + [subject.flatMap(DataBars.figure), subject.flatMap(workers)]).compactMap(\.self) + details
  }

  private var isOne: Bool { runs.count == 1 }

  private var isSimulated: Bool { runs.contains { $0.summary?.traceDigest != nil } }

  private var second: String { isSimulated ? "virtual second" : "second" }

  // MARK: - Accuracy and loss

  private var accuracy: Figure? {
    evaluations(
      "accuracy", "Accuracy by step", "The share of the test examples that the model gets right", within: 0...1,
      \.accuracy)
  }

  private var loss: Figure? {
    evaluations("loss", "Loss by step", "The mean loss on the test set; lower is better", \.loss)
  }

  private var trainingLoss: Figure? {
    // Single batches are too noisy to compare.
    let longest = runs.map(\.step).max() ?? 0
    let window = (Double(max(1, longest)) / 50).rounded(.up)
    func smoothed(_ worker: NodeHistory) -> [(x: Double, y: Double)] {
      // All workers get the same steps, so that none is alone in a median.
      let steps = worker.losses.sorted.filter { $0.step <= longest }
      return steps.map {
        (x: min(Double(longest), window * (Double($0.step) / window).rounded(.up)), y: $0.value.value)
      }
      .combined { mean(of: $0) }
    }
    let lines =
      isOne
      ? believable(nodeLines(runs[0].honestWorkers, smoothed))
      : lines { $0.honestWorkers.flatMap { smoothed($0.history) }.combined { median(of: $0) } }
    return figure(
      "training-loss", "Training loss by step",
      "The loss on a worker's own batches, as it reports it"
        + (window > 1 ? ", averaged over \(readable(window)) steps. " : ". ")
        + (isOne
          ? "Workers with a fault in the topology are left out, and so are extreme outliers."
          : "A line is the median of a run's honest workers."),
      lines, y: Axis("", isOne ? .linear : lines.scale, for: lines.ys))
  }

  /// A line for each of these nodes of a single run.
  private func nodeLines(
    _ nodes: [(id: NodeID, history: NodeHistory)], _ points: (NodeHistory) -> [(x: Double, y: Double)]
  ) -> [Chart.Line] {
    let labels = NodeLabels(runs[0].topology)
    return nodes.map { labels.line(of: $0.id, points($0.history)) }.filter { !$0.points.isEmpty }
  }

  private var metrics: [Figure?] {
    Set(runs.flatMap(\.metricNames)).filter { !ClassRecall.isName($0) }.sorted().map { name in
      evaluations(Grid.Metric.metricPrefix + name, "\(name) by step", "Measured on the test set") {
        $0.metrics[name]
      }
    }
  }

  private var lowestRecall: Figure? {
    guard runs.contains(where: { $0.metricNames.contains(where: ClassRecall.isName) }) else { return nil }
    return evaluations(
      "lowest-recall", "Lowest recall by step",
      "The accuracy on the class of the test set that the model recognises least often", within: 0...1
    ) { ClassRecall.lowest(in: $0.metrics)?.value }
  }

  private var accuracyByTime: Figure? {
    evaluations(
      "accuracy-by-time", "Accuracy by time",
      "The test accuracy over time\(isSimulated ? ", in which only messages and gradients count" : "")",
      byTime: true, within: 0...1, \.accuracy)
  }

  /// A line for each honest server of a single run, or the median for each of several runs.
  private func evaluations(
    _ id: String, _ title: String, _ what: String, byTime: Bool = false, within bounds: ClosedRange<Double>? = nil,
    _ value: (NodeHistory.Evaluation) -> Double?
  ) -> Figure? {
    func x(_ step: Int, _ time: Double) -> Double { byTime ? time : Double(step) }
    let medians = runs.map { run in run.evaluations(value).map { (x: x($0.step, $0.time), y: $0.value) } }
    func points(_ server: NodeHistory) -> [(x: Double, y: Double)] {
      server.evaluations.sorted.compactMap { step, evaluation in
        value(evaluation).map { (x: x(step, evaluation.time), y: $0) }
      }
    }
    let lines = isOne ? believable(nodeLines(runs[0].honestServers, points)) : curves(medians)
    let lasts = zip(runs, medians).compactMap { run, points -> String? in
      // The tables show the summary, which leaves lost servers out, and has the median of each class's recall.
      let summarized = run.summary.flatMap {
        value(NodeHistory.Evaluation(time: 0, accuracy: $0.accuracy, loss: $0.loss, metrics: $0.metrics ?? [:]))
      }
      guard let last = summarized ?? points.last?.y else { return nil }
      return (isOne ? "" : "\(run.name): ") + (bounds == nil ? readable(last) : String(format: "%.4f", last))
    }
    let whose =
      isOne ? "Each line is one server's result on its own data" : "A line is the median of a run's honest servers"
    let end = lines.xs.max() ?? 0
    let marks = isOne && !byTime ? runs[0].memberRecords.map { Double($0.step) }.filter { $0 <= end } : []
    return figure(
      id, title,
      "\(what). \(whose)." + (lasts.isEmpty ? "" : " Last: \(lasts.joined(separator: ", ")).")
        + (marks.isEmpty ? "" : " Strokes mark changes of the members."), lines,
      x: byTime ? "\(second)s" : "step", y: Axis("", lines.scale, for: lines.ys, within: bounds), marks: marks)
  }

  /// Omits values far outside the range of most nodes, since false values must not flatten the other lines.
  private func believable(_ nodes: [Chart.Line]) -> [Chart.Line] {
    guard let end = median(of: nodes.compactMap { $0.points.map(\.x).max() }),
      let top = median(of: nodes.compactMap { $0.points.map(\.y).max() }),
      let bottom = median(of: nodes.compactMap { $0.points.map(\.y).min() })
    else { return [] }
    let maximum = 10 * max(abs(top), abs(bottom))
    return nodes.map { node in
      var line = node
      line.points = node.points.filter { 0...max(2 * end, 0) ~= $0.x && abs($0.y) <= maximum }
      return line
    }.filter { !$0.points.isEmpty }
  }

  private func figure(
    _ id: String, _ title: String, _ caption: String, _ lines: [Chart.Line], x: String = "step", y: Axis,
    marks: [Double] = []
  ) -> Figure? {
    if lines.isEmpty { return nil }
    let chart = Chart(x: Axis(x, for: [0] + lines.xs), y: y, lines: lines.distinguishable, marks: marks)
    return Figure(id: id, title: title, caption: caption, drawing: chart.drawing, lines: lines)
  }

  private func lines(_ points: (RunHistory) -> [(x: Double, y: Double)]) -> [Chart.Line] { curves(runs.map(points)) }

  /// A line for each run.
  private func curves(_ points: [[(x: Double, y: Double)]]) -> [Chart.Line] {
    runs.indices.filter { !points[$0].isEmpty }.map {
      Chart.Line(owner: runs[$0].name, name: isOne ? nil : runs[$0].name, tint: .ofLine($0), points: points[$0])
    }
  }

  /// What a Flower app has measured.
  private var ofRounds: [Figure?] {
    func id(_ curve: RoundResults.Curve) -> String { "\(curve.kind.label)-\(curve.metric)" }
    let ofRuns = runs.map(\.rounds.curves)
    var seen: Set<String> = []
    return ofRuns.joined().filter { seen.insert(id($0)).inserted }.map { curve in
      let points = ofRuns.map { $0.first { id($0) == id(curve) }?.points ?? [] }
      let lines = curves(points.map { $0.map { (x: Double($0.round), y: $0.value) } })
      let (title, meaning) =
        switch curve.kind {
        case .federated:
          ("Federated \(curve.metric)", "The mean of the clients' evaluations, weighted by their examples")
        case .central: ("Centralised \(curve.metric)", "The median result of the app's evaluate_fn")
        }
      let last = curve.points.last.map {
        " Last: \(fourDigits($0.value)), by \($0.workers) of the workers."
      }
      return figure(
        id(curve), "\(title) by round",
        "\(meaning), as the honest workers in this directory report it.\(isOne ? last ?? "" : "")", lines, x: "round",
        y: Axis("", for: lines.ys))
    }
  }

  /// A line for each honest worker of a single run, or the worker that has spent most for each of several runs.
  private var epsilon: Figure? {
    func points(_ worker: NodeHistory) -> [(x: Double, y: Double)] {
      worker.spending.map { (Double($0.step), $0.epsilon) }
    }
    if isOne, runs[0].topology.training.privacy == nil { return nil }
    let lines = isOne ? nodeLines(runs[0].honestWorkers, points) : lines(\.highestSpending)
    return figure(
      "epsilon", "Privacy spent by step",
      "Epsilon of \(isOne ? "each honest worker" : "the honest worker that has spent most") in this run, by its own "
        + "account, with repeated steps. \(executableName) ledger adds other runs on the same data.",
      lines, y: Axis("epsilon", for: [0] + lines.ys))
  }

  private var noise: Figure? {
    var lines = lines { $0.noise(0) }
    guard let first = runs.first, !lines.isEmpty else { return nil }
    let isExact = runs.contains { !$0.noise(1).isEmpty }
    var bound = ""
    if isOne {
      let limit = first.varianceToNorm ?? 0
      let ends: [(x: Double, y: Double)] =
        limit.isFinite && limit > 0 ? [0, lines.xs.max() ?? 0].map { (x: $0, y: limit) } : []
      let parts = [("momentums", lines[0].points), ("gradients", first.noise(1)), ("bound", ends)]
      lines = parts.enumerated().filter { !$0.element.1.isEmpty }.map { index, part in
        Chart.Line(owner: part.0, name: part.0, tint: .ofLine(index), points: part.1)
      }
      if !ends.isEmpty {
        bound =
          " Below the bound, it is proven that no attack can turn a step against that mean. Healthy runs are usually "
          + "above it, so that is not a sign of an attack."
      }
    }
    return figure(
      "noise", "Differences between honest workers",
      "The more they differ, the more room attackers have. This is the standard deviation of their vectors, divided "
        + "by the norm of their mean"
        + (isExact ? "." : ", as the servers estimate it.")
        + bound,
      lines, y: Axis("", .logarithmic(hasZero: lines.ys.contains(0)), for: lines.ys))
  }

  // MARK: - Servers

  private var spread: Figure? {
    let lines = lines(\.spread)
    guard let first = runs.first, !lines.isEmpty else { return nil }
    let equal = Double(lines.ys.count { $0 == 0 }) / Double(lines.ys.count)
    let gather = first.topology.training.gatherEvery
    let sampled = runs.flatMap(\.honestServers).map(\.history.steps.stride).max() ?? 1
    // Sampled steps may all follow a gather.
    let steps = sampled > 1 ? "the steps shown, which are multiples of \(sampled)" : "the steps"
    // More marks would look like a line.
    let areFew = isOne && first.step / gather <= 100
    let marks = areFew ? stride(from: gather, through: first.step, by: gather).map(Double.init) : []
    return figure(
      "spread", "Spread of the honest servers' models",
      "The estimated distance between the two honest servers that differ most, divided by their models' norm."
        + (isOne && equal > 0 ? " The models were equal in \(percent(equal)) of \(steps)." : "")
        + (marks.isEmpty ? "" : " Strokes mark gathers, in which servers bring their models together."),
      lines, y: Axis("", .logarithmic(hasZero: equal > 0), for: lines.ys), marks: marks)
  }

  private var speed: Figure? {
    let lines = lines(\.speed)
    return figure(
      "speed", "Steps per \(second)", "The speed of the median honest server.", lines, y: Axis("", for: [0] + lines.ys))
  }

  // MARK: - Nodes and messages

  private func workers(of run: RunHistory) -> Figure? {
    if run.step == 0 || !run.hasServers { return nil }
    let rule = run.topology.aggregation.description
    return Figure(
      id: "workers", title: "Weights of the workers' updates",
      caption: """
        The dark part of a band is the weight that the rule \(rule) gave the worker's update. It is empty where none \
        arrived on time, according to the median server.
        """,
      drawing: WorkerBands.drawing(of: run), isDetail: run.topology.quorums.workers.count > 2 * NodeLabels.maxCount)
  }

  private func traffic(of run: RunHistory) -> Figure? {
    // As integers, a sum of untrusted counts could overflow.
    let named = run.sent.map { kind, sent in
      (Self.messageNames[kind] ?? "coordination", (bytes: Double(sent.bytes), messages: Double(sent.messages)))
    }
    let sums = Dictionary(named) { (bytes: $0.bytes + $1.bytes, messages: $0.messages + $1.messages) }
    let kinds = sums.sorted { ($0.value.bytes, $1.key) > ($1.value.bytes, $0.key) }
    guard let maximum = kinds.first?.value.bytes else { return nil }
    let rows = kinds.enumerated().map { index, kind -> Markup in
      let top = 8 + 22 * Double(index)
      let width = 120 * kind.value.bytes / max(maximum, 1)
      let text = "\(byteSize(kind.value.bytes)) in \(readable(kind.value.messages)) messages"
      return """
        <text x="130" y="\(top + 12)" text-anchor="end">\(kind.key)</text>\
        <path class="area \(Tint.blue.name)" d="M136 \(top)h\(max(1, width))v15H136z"/>\
        <text x="\(142 + width)" y="\(top + 12)">\(text)</text>
        """
    }
    return Figure(
      id: "traffic", title: "Messages sent",
      caption: "What \(run.site == nil ? "all honest nodes" : "the nodes of this site") have sent.",
      drawing: SVGDrawing(height: 14 + 22 * Double(kinds.count), content: rows.joined()))
  }

  /// The kinds of messages that carry vectors. All others are small, and count as coordination.
  private static let messageNames = [
    "model": "models", "increment": "models", "momentum": "momentums", "gatherModel": "models in gathers",
    "forwardedModel": "forwarded models", "checkpoint": "checkpoints", "forwardedCheckpoint": "checkpoints",
  ]
}

extension [Chart.Line] {
  fileprivate var xs: [Double] { flatMap { $0.points.map(\.x) } }
  fileprivate var ys: [Double] { flatMap { $0.points.map(\.y) } }

  /// One diverged line would flatten all others on a linear scale.
  fileprivate var scale: Axis.Scale {
    let lowest = ys.min() ?? 0
    return lowest > 0 && ys.max() ?? 0 > 1000 * lowest ? .logarithmic(hasZero: false) : .linear
  }

  /// These lines, or their median and their extremes if there are too many for a legend.
  fileprivate var distinguishable: [Chart.Line] {
    if count <= NodeLabels.maxCount { return self }
    func line(_ name: String, _ tint: Tint, _ statistic: ([Double]) -> Double?) -> Chart.Line {
      Chart.Line(owner: name, name: name, tint: tint, points: flatMap(\.points).combined(by: statistic))
    }
    return [
      line("highest", .grey) { $0.max() }, line("median of \(count) nodes", .ink) { ByzNumerics.median(of: $0) },
      line("lowest", .grey) { $0.min() },
    ]
  }
}

extension [(x: Double, y: Double)] {
  /// One point for each x, in order.
  fileprivate func combined(by statistic: ([Double]) -> Double?) -> Self {
    sorted { $0.x < $1.x }.grouped(by: \.x).compactMap { same in statistic(same.map(\.y)).map { (same[0].x, $0) } }
  }
}

extension RunHistory {
  /// Epsilon by step, of the honest worker that has spent most.
  var highestSpending: [(x: Double, y: Double)] {
    if topology.training.privacy == nil { return [] }
    let spending = honestWorkers.map(\.history.spending).max { $0.last?.epsilon ?? 0 < $1.last?.epsilon ?? 0 }
    return spending?.map { (Double($0.step), $0.epsilon) } ?? []
  }

  /// The relative distance between the honest servers' models, after steps that at least two of them report.
  var spread: [(x: Double, y: Double)] {
    func distance(_ left: [Float], _ right: [Float]) -> Double {
      let differences: [Double] = zip(left, right).map { Double($0) - Double($1) }
      return differences.map { $0 * $0 }.reduce(0, +).squareRoot()
    }
    let zero = [Float](repeating: 0, count: 8)
    let projections = honestServers.map(\.history.steps).byStep { $0.projection.isEmpty ? nil : $0.projection }
    return projections.filter { $0.values.count > 1 }.compactMap { step, values in
      let length = values.reduce(0) { $0 + distance($1, zero) } / Double(values.count)
      let farthest = values.indices.flatMap { left in values[..<left].map { distance(values[left], $0) } }.max() ?? 0
      let ratio = farthest == 0 ? 0 : farthest / length
      return ratio.isFinite ? (Double(step), ratio) : nil
    }
  }

  /// The variance to norm of honest momentums (0) or gradients (1): the median of the honest servers.
  func noise(_ index: Int) -> [(x: Double, y: Double)] {
    honestServers.map(\.history.steps).byStep { $0.noise.count > index ? $0.noise[index] : nil }
      .compactMap { step, values in median(of: values).map { (Double(step), $0) } }
  }

  var speed: [(x: Double, y: Double)] {
    let steps = honestServers.map(\.history).upperMedian { $0.step < $1.step }?.steps.sorted ?? []
    let part = max(1, steps.count / 50)
    return stride(from: part, to: steps.count, by: part).compactMap { index in
      let from = steps[index - part]
      let to = steps[index]
      let seconds = to.value.time - from.value.time
      // Times that a faulty server reports may be almost equal.
      return seconds > 1e-9 ? (Double(to.step), Double(to.step - from.step) / seconds) : nil
    }
  }
}
