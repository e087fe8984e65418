import ByzGrid
import ByzSchema
import ByzText
import ByzTopology
import Foundation
import TestSupport
import Testing

@testable import ByzHistory
@testable import ByzRunStore
@testable import ByzSweep

@Suite struct ResultsTests {
  private static let topology = "\(Repository.root)/topologies/quadratic.yaml"

  private func grid(_ axes: String, columns: String = "~", metric: String = "~") throws -> Grid {
    try Grid(
      yaml: "topology: \(Self.topology)\naxes: \(axes)\ncolumns: \(columns)\nmetric: \(metric)", file: "grid.yaml")
  }

  private func rows(of grid: Grid) throws -> [SweepRow] {
    try grid.combinations().map {
      SweepRow(
        $0, as: .simulated, by: "a1",
        importing: SweptCode(topologyPath: Self.topology, executable: "/byzsgd", sweepPath: "/sweep"))
    }
  }

  private func summary(
    _ outcome: Outcome = .completed, accuracy: Double? = nil, loss: Double? = 0.5, reasons: [String] = []
  ) throws -> RunSummary {
    let topology = try TopologyFile(path: Self.topology).read()
    var summary = SummaryBuilder(
      topology: topology, directory: RunDirectory(path: "/nowhere"), launchedAt: 0, result: RunResult([:], in: topology)
    ).build()
    summary.outcome = outcome
    summary.reasons = reasons
    summary.accuracy = accuracy
    summary.loss = loss
    summary.steps = 200
    summary.workers[5].selected = 0
    summary.workers[6].selected = 0.5
    summary.workers[5].arrived = 1
    summary.workers[6].arrived = 0.25
    summary.servers[4].arrived = 0.75
    summary.workers[5].forged = NodeSummary.Forgeries(overheard: 4, estimated: 1)
    summary.workers[6].forged = NodeSummary.Forgeries(overheard: 3, estimated: 2)
    return summary
  }

  // MARK: - CSV

  @Test(arguments: [
    ("", ""), ("plain text", "plain text"), ("a,b", "\"a,b\""), ("say \"no\"", "\"say \"\"no\"\"\""),
    ("two\nlines", "\"two\nlines\""), ("two\r\nlines", "\"two\r\nlines\""), ("\"", "\"\"\"\""), ("größe 🦉", "größe 🦉"),
  ])
  func quoting(text: String, field: String) {
    #expect(CSV.text([[text, "x"], []]) == "\(field),x\n\n")
  }

  @Test func everyColumn() throws {
    let grid = try grid("{training.aggregation: [mda, bulyan], \"faults.worker-0, faults.worker-1\": [none, zero]}")
    var rows = try rows(of: grid)
    #expect(rows.count == 4)
    var first = try summary(accuracy: 0.1 + 0.2, reasons: ["because", "of \"that\""])
    first.seconds = 4
    first.realSeconds = 2
    first.stepsPerSecond = 50
    first.modelSpread = 1e-20
    first.modelsPerStep = 11.5
    first.pulled = ["confirmed": 0.25, "filtered": 0.5, "median": 0.125]
    rows[0].state = .ended(first)
    rows[1].state = .lost("its process exited with status 70 without a result")
    let lines = SweepRow.csv(rows, of: grid).split(separator: "\n")
    let ids = rows.map { $0.run?.id ?? "none" }
    // In an expectation, this sum of literals would take the compiler 12 s.
    let heading: String =
      "training.aggregation,\"faults.worker-0, faults.worker-1\",made,case,outcome,reason,steps,accuracy,"
      + "best_accuracy,loss,model_spread,seconds,real_seconds,steps_per_second,models_per_step,pulled_confirmed,"
      + "pulled_filtered,pulled_median,byzantine_workers_arrived,byzantine_workers_selected,"
      + "byzantine_servers_arrived,forged_overheard,forged_estimated,beyond_bounds,excluded"
    #expect(lines[0] == heading)
    #expect(
      lines[1]
        == "mda,none,simulated,\(ids[0]),completed,\"because; of \"\"that\"\"\",200,0.30000000000000004,,0.5,1e-20,4.0,"
        + "2.0,50.0,11.5,0.25,0.5,0.125,0.625,0.25,0.75,7,3,no,"
    )
    #expect(
      lines[2]
        == "mda,zero,simulated,\(ids[1]),failed,its process exited with status 70 without a "
        + "result,,,,,,,,,,,,,,,,,,yes,"
    )
    #expect(
      lines[3].hasPrefix("bulyan,none,,,invalid,\"with 5 momentums (q_w) of which 2 may be Byzantine (f_w), bulyan"))
    #expect(lines[3].hasSuffix(",,,,,,,,,,,,") && lines.count == 5)
    // Measurements of a failed run are no results.
    first.outcome = .failed
    rows[0].state = .ended(first)
    let failed = SweepRow.csv(rows, of: grid).split(separator: "\n")[1]
    #expect(failed.contains(",failed,\"because; of \"\"that\"\"\",200,,,,,4.0,"), "\(failed)")
    rows[0].state = .open
    #expect(SweepRow.csv(rows, of: grid).split(separator: "\n").dropFirst().first?.hasPrefix("mda,zero") == true)
  }

  // MARK: - Names of runs

  @Test func theNameOfARunCoversAllThatMatters() throws {
    func id(_ set: [String] = [], as kind: RunKind = .simulated, by program: String = "a1") throws -> String {
      let topology = try TopologyFile(path: Self.topology).read(overriding: set)
      return SweptRun(
        topology, as: kind, by: program,
        importing: SweptCode(topologyPath: Self.topology, executable: "/byzsgd", sweepPath: "/sweep")
      ).id
    }
    let base = try id()
    #expect(base.count == 16 && base.allSatisfy(\.isHexDigit))
    #expect(try id() == base && id(["training.steps=200"]) == base)
    for set in ["seed=2", "faults.worker-0=zero", "training.evaluate_every=1", "quorum.grace_ms=1", "name=other"] {
      #expect(try id([set]) != base, "\(set)")
    }
    #expect(try id(["simulation.delay_ms={from: 1, to: 2}"]) != base && id(as: .processes) != base)
    #expect(try id(by: "a2") != base)
  }

  /// Results of other code must not be reused.
  @Test func theNameOfARunCoversTheModulesThatItMayImport() throws {
    let root = TemporaryDirectory()
    func id() throws -> String {
      let set = ["training.aggregation=python:\(root.path)/own/rules.py:middle"]
      let topology = try TopologyFile(path: Self.topology).read(overriding: set)
      var code = SweptCode(topologyPath: Self.topology, executable: root["byzsgd"], sweepPath: "/sweep")
      try code.add(topology)
      return SweptRun(topology, as: .simulated, by: "a1", importing: code).id
    }
    try root.write("from parts.inner import middle", to: "own/rules.py")
    try root.write("middle = 1", to: "own/parts/inner/__init__.py")
    // Without the package, its changes would go unnoticed.
    #expect(throws: (any Error).self) { try id() }
    try root.write("from ._node import functions", to: "byzsgd_ByzPythonBridge.resources/Python/byzsgd/__main__.py")
    let first = try id()
    #expect(try id() == first)
    try root.write("1", to: "plot.py")
    #expect(try id() == first)
    try root.write("middle = 2", to: "own/parts/inner/__init__.py")
    let changed = try id()
    #expect(changed != first)
    // No import statement names this module, but a computed name may.
    try root.write("pass", to: "own/elsewhere/other.py")
    #expect(try id() != changed)
    let second = try id()
    try root.write("pass", to: "byzsgd_ByzPythonBridge.resources/Python/byzsgd/_node/functions.py")
    #expect(try id() != second)
  }

  @Test func twoCombinationsMayBeTheSameRun() throws {
    let rows = try rows(of: grid("{a: {x: {training.steps: 200}, y: {}, z: {training.steps: 100}}}"))
    #expect(rows[0].run?.id == rows[1].run?.id && rows[0].run?.id != rows[2].run?.id)
  }

  // MARK: - The table

  @Test func aTableOfAccuracies() throws {
    let grid = try grid(
      "{\"faults.worker-5, faults.worker-6\": [none, zero, random], training.aggregation: [mda, bulyan, median], "
        + "seed: [1, 2]}", columns: "training.aggregation")
    var rows = try rows(of: grid)
    // In the order of the rows: mda, bulyan and median for each fault, with two seeds each.
    let states: [SweepRow.State?] = [
      .ended(try summary(accuracy: 0.96124)), .ended(try summary(accuracy: 0.95)), nil, nil,
      .ended(try summary(.diverged)),
      .ended(try summary(.diverged, accuracy: 0.1)),
      .ended(try summary(accuracy: 0.9)), .ended(try summary(.failed, accuracy: 0.2)), nil, nil, .lost("gone"),
      .ended(try summary(.diverged)),
      .ended(try summary(accuracy: 0.5)), .open, nil, nil, .open, .open,
    ]
    for (index, state) in states.enumerated() { if let state { rows[index].state = state } }
    #expect(
      SweepTable(rows, of: grid).text() == """
        grid (simulated): accuracy, mean and standard deviation over 2 seeds, by aggregation; in all runs server-4: \
        reversed

        | worker-5, worker-6 | mda                      | bulyan  | median                         |
        | ------------------ | ------------------------ | ------- | ------------------------------ |
        | none               | **0.956 ± 0.008**        | invalid | diverged                       |
        | zero               | 0.900, 1 of 2 failed     | invalid | 1 of 2 diverged, 1 of 2 failed |
        | random             | 0.500, 1 of 2 unfinished | invalid | unfinished                     |

        """)
  }

  /// The faults that all runs share, in the caption.
  private let faults =
    "; in all runs server-4: reversed, worker-5: reversed, worker-6: little-is-enough"

  @Test func aTableOfLosses() throws {
    let grid = try grid("{seed: [1, 2, 3]}")
    var rows = try rows(of: grid)
    for (index, loss) in [0.25, 1, 1e-9].enumerated() { rows[index].state = .ended(try summary(loss: loss)) }
    #expect(
      SweepTable(rows, of: grid).text() == """
        grid (simulated): loss, mean and standard deviation over 3 seeds\(faults)

        | loss          |
        | ------------- |
        | 0.417 ± 0.520 |

        """)
  }

  /// Papers report the best accuracy even if the model diverged later.
  @Test func aTableOfBestAccuraciesForAPaper() throws {
    let grid = try grid("{seed: [1, 2], training.aggregation: [mda, median]}", metric: "best_accuracy")
    var rows = try rows(of: grid)
    for (index, accuracy) in [0.5, 0.25, 0.75, 0.75].enumerated() {
      var summary = try summary(index == 1 ? .diverged : .completed, accuracy: 0.1)
      summary.bestAccuracy = accuracy
      rows[index].state = .ended(summary)
    }
    let table = SweepTable(rows, of: grid)
    #expect(table.text(as: .csv) == "mda,median\n\"0.375 ± 0.177, 1 of 2 diverged\",0.750 ± 0.000\n")
    #expect(
      table.text(as: .latex) == #"""
        % grid (simulated): best accuracy, mean and standard deviation over 2 seeds, by aggregation\#(faults)
        \begin{tabular}{rr}
        \hline
        mda & median \\
        \hline
        0.375 $\pm$ 0.177, 1 of 2 diverged & \textbf{0.750 $\pm$ 0.000} \\
        \hline
        \end{tabular}

        """#)
  }

  @Test func labelsStayTextInSpreadsheetsAndLaTeX() throws {
    let labels = ["=1+1", "[a]", "*b", "c%\u{301}"].map { "'\($0)': {name: x}" }.joined(separator: ", ")
    let grid = try grid("{training.aggregation: [mda, median], label: {\(labels)}}")
    let table = SweepTable(try rows(of: grid), of: grid)
    #expect(table.text(as: .csv).contains("\n'=1+1,"))
    #expect(table.text(as: .latex).contains("c\\%\u{301}"))
    #expect(table.text(as: .latex).contains("\n{[}a] &") && table.text(as: .latex).contains("\n{*}b &"))
  }

  @Test(arguments: [
    ("metrics.f1_macro", "metrics.f1_macro, by aggregation", "| 0.250 | diverged |"),
    ("metrics.f2", "metrics.f2, by aggregation; no run has this result", "| without result | diverged |"),
  ]) func programsMeasureFiguresOfTheirOwn(metric: String, caption: String, row: String) throws {
    let grid = try grid("{training.aggregation: [mda, median]}", metric: metric)
    var rows = try rows(of: grid)
    var first = try summary()
    first.metrics = ["f1_macro": 0.25]
    rows[0].state = .ended(first)
    rows[1].state = .ended(try summary(.diverged))
    let lines = SweepRow.csv(rows, of: grid).split(separator: "\n")
    #expect(lines[0].hasSuffix(",excluded,metrics.f1_macro"))
    #expect(lines[1].hasSuffix(",no,,0.25") && lines[2].hasSuffix(",no,,"))
    let table = SweepTable(rows, of: grid).text()
    #expect(table.hasPrefix("grid (simulated): \(caption)\(faults)\n"), "\(table)")
    #expect(table.replacing(#/ +/#, with: " ").contains(row), "\(table)")
  }

  @Test func aTableWithoutSeeds() throws {
    let grid = try grid("{a: {\"x|y\": {}, z: {training.batch: 2}}, training.steps: [10, 20]}")
    var rows = try rows(of: grid)
    for index in rows.indices { rows[index].state = .ended(try summary(loss: Double(index))) }
    #expect(
      SweepTable(rows, of: grid).text() == """
        grid (simulated): loss, by a\(faults)

        | steps | x\\|y      | z    |
        | ----- | --------- | ---- |
        | 10    | **0.000** | 2.00 |
        | 20    | **1.00**  | 3.00 |

        """)
  }

  // MARK: - The worst and the best over an axis

  /// The table of one rule, for the results of the rates 0.1 and 0.2, each under the attacks `zero` and `random`.
  private func fairTable(metric: String, _ states: [SweepRow.State], as format: SweepTable.Format = .csv) throws
    -> String
  {
    let yaml = """
      topology: \(Self.topology)
      set: {faults: {}}
      axes: {training.learning_rate: [0.1, 0.2], faults.worker-6: [zero, random], training.aggregation: [mda]}
      worst_over: faults.worker-6
      best_over: training.learning_rate
      metric: \(metric)
      """
    let grid = try Grid(yaml: yaml, file: "grid.yaml")
    var rows = try rows(of: grid)
    for (index, state) in states.enumerated() { rows[index].state = state }
    return SweepTable(rows, of: grid).text(as: format)
  }

  /// Taking the best rate for each attack first would give 0.7, as if a site knew the attack in advance.
  @Test func attackersChooseAfterTheRate() throws {
    let states = try [0.9, 0.2, 0.4, 0.7].map { SweepRow.State.ended(try summary(accuracy: $0, loss: $0)) }
    #expect(try fairTable(metric: "accuracy", states) == "mda\n\"0.400 (zero, 0.2)\"\n")
    #expect(try fairTable(metric: "loss", states) == "mda\n\"0.700 (random, 0.2)\"\n")
    let caption =
      "grid (simulated): loss, by aggregation; each cell is the worst over worker-6 (2 tried), and then the best over "
      + "learning_rate (2 tried), named in brackets\n"
    #expect(try fairTable(metric: "loss", states, as: .markdown).hasPrefix(caption))
  }

  @Test func aMissingResultDoesNotFlatterARule() throws {
    let good = SweepRow.State.ended(try summary(accuracy: 0.9))
    let poor = SweepRow.State.ended(try summary(accuracy: 0.3))
    let diverged = SweepRow.State.ended(try summary(.diverged))
    let cases: [(states: [SweepRow.State], cell: String)] = [
      ([good, diverged, good, poor], "0.300 (random, 0.2)"),
      ([good, diverged, diverged, good], "diverged (random, 0.1)"),
      ([good, .open, good, poor], "unfinished (random, 0.1)"),
      ([good, poor, .lost("gone"), good], "failed (zero, 0.2)"),
      ([.invalid("no"), .invalid("no"), poor, .invalid("no")], "0.300 (zero, 0.2)"),
      // Nothing is worse than divergence, so the missing result cannot matter.
      ([.open, diverged, poor, good], "0.300 (zero, 0.2)"),
    ]
    for (states, cell) in cases { #expect(try fairTable(metric: "accuracy", states) == "mda\n\"\(cell)\"\n") }
  }

  @Test func aLuckySeedIsNoWorstCase() throws {
    let axes = "axes: {faults.worker-6: [zero, random], seed: [1, 2]}\nworst_over: faults.worker-6"
    let grid = try Grid(yaml: "topology: \(Self.topology)\n\(axes)", file: "grid.yaml")
    var rows = try rows(of: grid)
    for (index, accuracy) in [0.1, 0.1, 0.9].enumerated() {
      rows[index].state = .ended(try summary(accuracy: accuracy))
    }
    #expect(SweepTable(rows, of: grid).text(as: .csv) == "accuracy\n1 of 2 unfinished (random)\n")
  }

  // MARK: - Progress

  @Test func progress() {
    var progress = SweepProgress(total: 5, finishedBefore: 2, execution: "3 at once")
    #expect(progress.previous == "2 of 5 runs already have results")
    #expect(SweepProgress(total: 5, finishedBefore: 0, execution: "").previous == nil)
    #expect(progress.line == "2 of 5 runs, 3 at once")
    progress.note("seed 2: accuracy 0.9611")
    #expect(progress.line == "3 of 5 runs, 3 at once; seed 2: accuracy 0.9611; 0 s left")
    progress.note("seed 3: diverged")
    progress.note("seed 4: diverged")
    #expect(progress.line == "5 of 5 runs, 3 at once; seed 4: diverged")
    #expect([7, 99, 2400, 7200].map(SweepProgress.text) == ["7 s", "99 s", "40 min", "2.0 h"])
  }
}
