import ByzModels
import ByzNumerics
import ByzProtocol
import ByzSystem
import Foundation
import TestSupport
import Testing

@testable import ByzMetrics

@Suite struct MetricsTests {
  private let temporary = TemporaryDirectory()
  private var path: String { temporary["metrics.jsonl"] }

  @Test func followsWhatIsBeingWritten() throws {
    var follower = MetricsFollower(TailReader(path: path), steps: 20)
    follower.update()
    #expect(follower.step == 0)
    let log = try MetricsLog(path: path)
    log.write(.started(at: 5))
    log.write(.updated(step: 1, workers: [.worker(0), .worker(1)], selected: [.worker(1)]))
    log.write(.adopted(step: 9, servers: [.server(2)]))
    log.write(.evaluated(step: 9, accuracy: 0.5, loss: .nan))
    follower.update()
    #expect(follower.step == 9)
    // A restarted node continues the same file.
    let next = try MetricsLog(path: path)
    #expect(next.previousStarts == 1)
    next.write(.started(at: 6))
    next.write(.estimated(step: 12, loss: 2, servers: [], source: .median))
    follower.update()
    #expect(follower.step == 12 && follower.processes.starts == 2)
  }

  /// Changes of the time of day must not change a run's speed.
  @Test func timesOfAProcessFollowItsOwnClock() {
    let clock = NodeClock.starting(at: 1000)
    let first = clock.elapsed()
    let time = clock.time()
    let last = clock.elapsed()
    #expect((1000 + first)...(1000 + last) ~= time)
  }

  @Test func everyLineIsJSON() throws {
    let log = try MetricsLog(path: path)
    log.write(.estimated(step: 1, loss: .infinity, servers: [.server(0), .server(1)], source: .median))
    log.write(.evaluated(step: 3, accuracy: 1, loss: 0.25))
    let lines = try String(contentsOfFile: path, encoding: .utf8).split(separator: "\n")
    let objects = try lines.map { try JSONSerialization.jsonObject(with: Data($0.utf8)) as? [String: Any] }
    #expect(objects[0]?["servers"] as? [String] == ["server-0", "server-1"] && objects[0]?["loss"] is NSNull)
    #expect(objects[1]?["evaluated"] as? Int == 3 && objects[1]?["accuracy"] as? Double == 1)
  }

  /// The lines of `reports` two seconds after the start, without the time. Each line is JSON.
  private func lines(_ reports: [Report]) throws -> [String] {
    let log = try MetricsLog(path: path, clock: .virtual { 2 })
    for report in reports { log.write(try #require(MetricsEvent(report, seed: 1))) }
    let start = "{\"seconds\":2.0,"
    return try String(contentsOfFile: path, encoding: .utf8).split(separator: "\n").map { line in
      let object = try JSONSerialization.jsonObject(with: Data(line.utf8))
      #expect(object is [String: Any] && line.hasPrefix(start))
      return "{\(line.dropFirst(start.count))"
    }
  }

  /// `median` is the default source.
  @Test func estimatesNameTheSource() throws {
    let contributors = [NodeID.server(0), .server(2)]
    let reports =
      [Report.estimated(step: 4, loss: 0.5, contributors: contributors)]
      + ModelSource.allCases.map { Report.estimated(step: 4, loss: 0.5, contributors: contributors, source: $0) }
    #expect(
      try lines(reports) == [
        #"{"step":5,"loss":0.5,"servers":["server-0","server-2"]}"#,
        #"{"step":5,"loss":0.5,"servers":["server-0","server-2"]}"#,
        #"{"step":5,"loss":0.5,"servers":["server-0","server-2"],"source":"filtered"}"#,
        #"{"step":5,"loss":0.5,"servers":["server-0","server-2"],"source":"confirmed"}"#,
      ])
  }

  /// Numbers that JSON cannot represent are null.
  @Test func rejectionsNameServerAndReason() throws {
    let reasons: [ModelRejection] = [
      .lipschitz(value: 3.5, bound: 2), .outliers(value: 0.75, bound: 0.25), .absent,
      .outliers(value: .infinity, bound: 2),
    ]
    let reports = reasons.enumerated().map { step, reason in
      Report.rejected(step: step, server: .server(4 - step), reason)
    }
    #expect(
      try lines(reports) == [
        #"{"rejected":1,"server":"server-4","reason":"lipschitz","value":3.5,"bound":2.0}"#,
        #"{"rejected":2,"server":"server-3","reason":"outliers","value":0.75,"bound":0.25}"#,
        #"{"rejected":3,"server":"server-2","reason":"absent"}"#,
        #"{"rejected":4,"server":"server-1","reason":"outliers","value":null,"bound":2.0}"#,
      ])
  }

  @Test func linesAreReadAsTheyAreWritten() throws {
    var generator = SeededGenerator(seed: 4)
    func number() -> Double { Double(generator.normal()) * 1e3 }
    func counts(_ step: Int) -> MomentumCounts {
      var counts = MomentumCounts()
      for (index, field) in MomentumCounts.fields.enumerated() { counts[keyPath: field.path] = step + index }
      counts.used = Double(step) / 4
      return counts
    }
    func nodes() -> [NodeID] {
      (0..<generator.index(below: 5)).map { generator.index(below: 2) == 0 ? .server($0) : .worker($0) }
    }
    for _ in 0..<2_000 {
      let step = generator.index(below: 1_000_000)
      let some = generator.index(below: 2) == 0 ? nil : number()
      let events: [MetricsEvent] = [
        .started(at: number()),
        .updated(
          step: step, workers: nodes(),
          selected: Selection([.worker(0), .worker(3)], weights: [0.07, 1], demoted: nodes())),
        .updated(
          step: step, workers: nodes(), selected: Selection(nodes()), projection: [generator.normal(), 0, -1e-20]),
        .updated(step: step, workers: nodes(), selected: Selection(nodes()), noise: [0.5, 1.5]),
        .estimated(step: step, loss: some, servers: [.server(1)], source: .median, distances: [0.25]),
        .adopted(step: step, servers: nodes()),
        .estimated(
          step: step, loss: some, servers: nodes(), source: ModelSource.allCases[generator.index(below: 3)]),
        .rejected(step: step, server: .server(step % 9), reason: "lipschitz", value: some, bound: number()),
        .rejected(step: step, server: .server(step % 9), reason: "absent", value: nil, bound: nil),
        .forged(step: step, samples: step % 7, areOverheard: step % 2 == 0), .nonFinite(step: step), .ready,
        .evaluated(step: step, accuracy: some, loss: number()), .continued(at: number()), .resumed(step: step),
        .fellBack(Fallbacks(nonfinite: step, unusableExamples: 2, resets: 3)),
        .sent(["model": .init(messages: step, bytes: step * 64)]), .spent(step: step, epsilon: 0.25),
        .sent(["model": .init(messages: 0, bytes: 1), "modelRequest": .init(messages: 2, bytes: step)]), .sent([:]),
        .omitted(
          step: step,
          Tally(
            steps: 7, arrived: [0, step], used: step % 2 == 0 ? [] : [3, 4.07], demoted: step % 2 == 0 ? [] : [0, 2]),
          bestAccuracy: some),
        .counted(step: step, [.worker(0): counts(step), .worker(12): MomentumCounts()]),
      ]
      for event in events {
        let line = MetricsLine(seconds: number(), event: event)
        var text = ""
        line.write(to: &text)
        #expect(text.hasSuffix("}\n") && MetricsLine(Data(text.utf8)) == line, "\(text)")
        let found = Array(text.utf8).withUnsafeBytes { MetricsLine.step(of: $0) }
        switch event {
        case .updated, .adopted, .estimated: #expect(found?.step == step && found?.topic == .step, "\(text)")
        case .evaluated: #expect(found?.step == step && found?.topic == .evaluated, "\(text)")
        case .counted: #expect(found?.step == step && found?.topic == .counted, "\(text)")
        case .omitted: #expect(found?.step == step && found?.topic == .omitted, "\(text)")
        case .rejected: #expect(found?.step == step && found?.topic == .rejected, "\(text)")
        case .forged: #expect(found?.step == step && found?.topic == .forged, "\(text)")
        case .nonFinite: #expect(found?.step == step && found?.topic == .nonFinite, "\(text)")
        default: #expect(found == nil, "\(text)")
        }
      }
    }
    for text in ["", "[]", "{}", "{\"seconds\":1}", "{\"rejected\":1}", "{\"step\":\"x\"}"] {
      #expect(MetricsLine(Data(text.utf8)) == nil, "\(text)")
    }
    // A disk was full in the middle of 1234.
    #expect(Array("{\"seconds\":99.1,\"step\":12".utf8).withUnsafeBytes { MetricsLine.step(of: $0) } == nil)
  }

  /// A model's projection can overflow a float though no element does.
  @Test func nonFiniteNumbersAreOmitted() throws {
    let log = try MetricsLog(path: path)
    log.write(.updated(step: 1, workers: [], selected: [], projection: [1, .infinity], noise: [1e300]))
    log.write(.estimated(step: 2, loss: 1, servers: [.server(0)], source: .median, distances: [.nan]))
    let lines = try String(contentsOfFile: path, encoding: .utf8).split(separator: "\n").map {
      MetricsLine(Data($0.utf8))
    }
    #expect(lines[0]?.event == .updated(step: 1, workers: [], selected: []))
    #expect(lines[1]?.event == .estimated(step: 2, loss: 1, servers: [.server(0)], source: .median))
  }

  @Test func rejectionsAreNoSteps() throws {
    let log = try MetricsLog(path: path)
    log.write(.estimated(step: 3, loss: 1, servers: [.server(0)], source: .filtered))
    log.write(.rejected(step: 8, server: .server(1), reason: "absent", value: nil, bound: nil))
    var follower = MetricsFollower(TailReader(path: path), steps: 20)
    follower.update()
    #expect(follower.step == 3)
    log.write(.estimated(step: 8, loss: 1, servers: [.server(0)], source: .confirmed))
    follower.update()
    #expect(follower.step == 8)
  }

  @Test func missingAccuraciesAreOmitted() throws {
    try MetricsLog(path: path).write(.evaluated(step: 3, accuracy: nil, loss: 0.25))
    let text = try String(contentsOfFile: path, encoding: .utf8)
    #expect(text.hasSuffix(",\"evaluated\":3,\"loss\":0.25}\n"))
  }

  /// Also those of untrusted hosts.
  @Test func linesAreBounded() throws {
    let long = "{\"seconds\":1,\"step\":7,\"x\":\"" + String(repeating: "x", count: 700_000)
    try Data("{\"seconds\":1,\"step\":2}\n\(long)".utf8).write(to: URL(filePath: path))
    var follower = MetricsFollower(TailReader(path: path), steps: 20)
    follower.update()
    #expect(follower.step == 2)
    try OwnedDescriptor.appending(to: path).write(contentsOf: Data("\"}\n{\"seconds\":1,\"step\":3}\n".utf8))
    follower.update()
    #expect(follower.step == 3)
  }

  /// The file is read in pieces, and some lines are in two of them.
  @Test func everyLineOfALongFileIsRead() throws {
    let lines = (0...40_000).map { "{\"started\":\($0)}\n" }
    try Data(lines.joined().utf8).write(to: URL(filePath: path))
    var follower = MetricsFollower(TailReader(path: path), steps: 40_000)
    follower.update()
    #expect(follower.processes.starts == 40_001)
  }

  @Test func impossibleLinesAreSkipped() throws {
    let facts = ["\"step\":21", "\"step\":-1", "\"resumed\":21", "\"step\":9223372036854775808"]
    try Data(facts.map { "{\"seconds\":1,\($0)}\n" }.joined().utf8).write(to: URL(filePath: path))
    var follower = MetricsFollower(TailReader(path: path), steps: 20)
    follower.update()
    #expect(follower.step == 0)
  }

  /// A killed node, or one on a full disk, may leave an incomplete line.
  @Test func aTornLineIsSkipped() throws {
    let lines = ["\"step\":4}", "\"step\":5,\"work", "\"step\":6}", "\"step\":7,\"work"].map { "{\"seconds\":1,\($0)" }
    try Data(lines.joined(separator: "\n").utf8).write(to: URL(filePath: path))
    var follower = MetricsFollower(TailReader(path: path), steps: 20)
    follower.update()
    #expect(follower.step == 6)
  }

  @Test func waitsForTheEndOfALine() throws {
    var follower = MetricsFollower(TailReader(path: path), steps: 20)
    try Data("{\"seconds\":1,\"step\":4}\n{\"seconds\":1,\"step\":".utf8).write(to: URL(filePath: path))
    follower.update()
    #expect(follower.step == 4)
    try OwnedDescriptor.appending(to: path).write(contentsOf: Data("5}\nno JSON\n".utf8))
    follower.update()
    #expect(follower.step == 5)
  }
}
