import ByzRunStore
import Foundation
import TestSupport
import Testing

@testable import ByzLaunch

/// What the summary says about hosts that a launcher did not see.
@Suite struct OutageLogTests {
  private let temporary = TemporaryDirectory()
  private var directory: RunDirectory { RunDirectory(path: temporary["run"]) }

  init() throws { try temporary.makeDirectory("run/hosts") }

  @Test func hostsThatAreAwayTogetherHaveOneOutage() {
    var log = OutageLog(in: directory, now: 0)
    for (host, began, ended) in [("b", 10.0, 100.0), ("a", 12, 104), ("c", 11, 300), ("a", 400, 401), ("b", 402, 403)] {
      log.begin(of: host, at: began)
      #expect(log.end(of: host, hasRestarted: false, now: ended) == ended - began)
    }
    log.begin(of: "c", at: 500)
    let outages = log.outages(now: 520)
    #expect(outages.map(\.hosts) == [["a", "b"], ["c"], ["a"], ["b"], ["c"]])
    #expect(outages[0].sentence.hasSuffix("  a, b were unreachable for 90 s"))
    #expect(outages[4].sentence.hasSuffix("  c was unreachable for 20 s, until the end"))
  }

  @Test(arguments: [true, false]) func onlyAKilledLauncherLeavesAnOutage(isLeaving: Bool) {
    var log = OutageLog(in: directory, now: 0)
    log.begin(of: "a", at: 10)
    log.save(now: 30, isLeaving: isLeaving)
    let absence = isLeaving ? [] : [Outage(hosts: [], beganAt: 30, seconds: 70)]
    #expect(
      OutageLog(in: directory, now: 100).outages(now: 200) == [Outage(hosts: ["a"], beganAt: 10, seconds: 20)] + absence
    )
  }

  @Test func anOutageStaysOneIfTheLauncherIsKilledWhileTheHostsReturn() {
    var log = OutageLog(in: directory, now: 0)
    log.begin(of: "a", at: 10)
    log.begin(of: "b", at: 11)
    _ = log.end(of: "b", hasRestarted: false, now: 100)
    log.save(now: 101)
    #expect(OutageLog(in: directory, now: 120).outages(now: 200).map(\.hosts) == [["a", "b"], []])
  }

  @Test func aHostThatFailsAllTheTimeDoesNotFillTheLog() {
    var log = OutageLog(in: directory, now: 0)
    for time in 0..<1_100 {
      log.begin(of: "a", at: Double(time))
      _ = log.end(of: "a", hasRestarted: false, now: Double(time) + 0.5)
    }
    #expect(log.outages(now: 2_000).map(\.beganAt) == (100..<1_100).map(Double.init))
  }
}
