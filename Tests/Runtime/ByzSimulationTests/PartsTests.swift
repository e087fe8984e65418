import ByzNumerics
import ByzProtocol
import Testing

@testable import ByzSimulation

@Suite struct NodeSetTests {
  @Test func behavesLikeASet() {
    for seed in 0..<100 as Range<UInt64> {
      var generator = SeededGenerator(seed: seed, path: [1])
      let bound = [1, 63, 64, 65, 128, 129, 201][generator.index(below: 7)]
      var set = NodeSet()
      var naive = Set<Int>()
      for _ in 0..<generator.index(below: 2 * bound + 1) {
        let index = generator.index(below: bound)
        set.insert(index)
        naive.insert(index)
        #expect(set.count == naive.count, "seed \(seed)")
      }
      #expect((0...200).filter(set.contains) == naive.sorted(), "seed \(seed)")
    }
  }
}

@Suite struct IdealSignaturesTests {
  @Test func onlyRecentStatementsAreKept() {
    let quorums = Quorums(servers: (1, 0), workers: (1, 0))
    var signatures = IdealSignatures(isHonest: [true, true], roster: Roster(quorums))
    func isContradiction(_ step: Int, _ fingerprint: UInt64) -> Bool {
      let hash = Statement.Hash(SIMD4(fingerprint, 0, 0, 0))
      let statement = Statement(by: .worker(0), of: .vector(.momentum, step: step), hash)
      return signatures.contradicts(signatures.signer.sign(statement))
    }
    for step in 0..<IdealSignatures.retainedSteps { #expect(!isContradiction(step, 1)) }
    #expect(!isContradiction(0, 1) && isContradiction(0, 2))
    #expect(!isContradiction(IdealSignatures.retainedSteps, 1) && !isContradiction(0, 1))
  }
}

@Suite struct CoordinateRangeTests {
  private var range: CoordinateRange {
    var range = CoordinateRange(Vector([1, -2, 0]))
    range.include(Vector([3, -2, -1]))
    range.include(Vector([2, -2, 0.5]))
    return range
  }

  @Test(
    arguments: [
      ([1, -2, -1], nil), ([3, -2, 0.5], nil), ([2, -2, -0.0], nil), ([0.99, -2, 0], 0), ([3.01, -2, 0], 0),
      ([2, -2.01, 0], 1), ([2, -1.99, 9], 1), ([2, -2, 0.51], 2), ([2, -2, -.infinity], 2),
    ] as [([Float], Int?)])
  func findsTheFirstCoordinateOutside(elements: [Float], expected: Int?) {
    #expect(range.coordinate(outside: Vector(elements)) == expected)
  }

  @Test func showsItsBounds() {
    #expect((0..<3).map(range.text) == ["1.0 to 3.0", "-2.0 to -2.0", "-1.0 to 0.5"])
  }
}

@Suite struct TraceDigestTests {
  private func digest(_ write: (inout TraceDigest) -> Void) -> UInt64 {
    var digest = TraceDigest()
    write(&digest)
    return digest.value
  }

  /// All sequences of one to five words.
  @Test func differsWithEveryWordAndTheirOrder() {
    var sequences: [[UInt64]] = [[]]
    var all: [[UInt64]] = []
    for _ in 0..<5 {
      sequences = sequences.flatMap { start in [0, 1, 2, 1 << 63, .max].map { start + [$0] } }
      all += sequences
    }
    let digests = all.map { words in digest { for word in words { $0.add(word) } } }
    #expect(Set(digests).count == all.count)
    #expect(all.count == 5 + 25 + 125 + 625 + 3125)
  }

  @Test func tellsNodesApart() {
    let nodes = (0..<1000).map(NodeID.server) + (0..<1000).map(NodeID.worker)
    #expect(Set(nodes.map { node in digest { $0.add(node) } }).count == nodes.count)
  }

  /// No message contains the parameters of the last step.
  @Test func tellsReportsApart() {
    let reports: [Report] = [
      .updated(step: 1, parameters: Vector([1]), contributors: [.worker(0)], selected: [.worker(0)]),
      .updated(step: 1, parameters: Vector([2]), contributors: [.worker(0)], selected: [.worker(0)]),
      .updated(step: 2, parameters: Vector([1]), contributors: [.worker(0)], selected: [.worker(0)]),
      .updated(step: 1, parameters: Vector([1]), contributors: [.worker(1)], selected: [.worker(0)]),
      .estimated(step: 1, loss: 1, contributors: [.server(0)]),
      .estimated(step: 1, loss: 2, contributors: [.server(0)]),
      .estimated(step: 1, loss: 1, contributors: [.server(0)], source: .filtered),
      .estimated(step: 1, loss: 1, contributors: [.server(0)], source: .confirmed),
    ]
    #expect(Set(reports.map { report in digest { $0.add(.reported(report)) } }).count == reports.count)
  }

  @Test func tellsRefusalsApart() {
    let reasons: [ModelRejection] = [
      .absent, .lipschitz(value: 3, bound: 2), .lipschitz(value: 4, bound: 2), .outliers(value: 3, bound: 2),
    ]
    let reports = reasons.flatMap { reason in
      [(1, 0), (1, 1), (2, 0)].map { step, server in Report.rejected(step: step, server: .server(server), reason) }
    }
    #expect(Set(reports.map { report in digest { $0.add(.reported(report)) } }).count == reports.count)
  }

  @Test func tellsVectorsApartByTheirBits() {
    let vectors: [[Float]] = [
      [0, 0], [0, 1], [1, 0], [1, 1], [-0.0, 0], [0, -0.0], [1, Float(1).nextUp], [.nan, 1], [.infinity, 1],
    ]
    #expect(Set(vectors.map { TraceDigest.of(Vector($0)) }).count == vectors.count)
    let one = Vector([1, 2])
    let same = Vector([1, 2])
    #expect(TraceDigest.of(one) == TraceDigest.of(same))
    #expect(digest { $0.add(one) } == TraceDigest.of(one))
  }

  @Test func isSixteenDigits() {
    #expect(TraceDigest().text == String(TraceDigest().value, radix: 16))
    for word in 1...100 as ClosedRange<UInt64> {
      var digest = TraceDigest()
      digest.add(word)
      #expect(digest.text.count == 16)
      #expect(UInt64(digest.text, radix: 16) == digest.value)
    }
  }
}

@Suite struct LinkQueuesTests {
  private var queue = EventQueue<Int>()
  private var links = LinkQueues<Int, Int>(nodes: 3, capacity: 2)

  /// Returns the message that is replaced.
  private mutating func send(_ item: Int, over link: (Int, Int) = (0, 1), in slot: Int = 5, atMost maxCount: Int = 1)
    -> Int?
  {
    links.send(item, from: link.0, to: link.1, in: slot, atMost: maxCount, arrivingAt: .start, in: &queue)
  }

  @Test mutating func onAFullLinkANewMessageReplacesTheOlderOne() {
    // The capacity is 2. The third message is the first that can be replaced.
    #expect((0..<5).map { send($0) } == [nil, nil, nil, 2, 3])
    // Other links are independent.
    #expect([(1, 0), (0, 2), (2, 1), (0, 0)].compactMap { send(9, over: $0) } == [])
    links.arrive(from: 0, at: 1)
    #expect([send(5), send(6, in: 6), send(7)] == [nil, nil, 5])
  }

  @Test mutating func aSlotForSeveralMessagesLosesItsOldest() {
    #expect((0..<8).map { send($0, atMost: 3) } == [nil, nil, nil, nil, nil, 2, 3, 4])
  }

  /// At most 2 R messages and one more in each slot.
  @Test func aLinkHoldsItsCapacityAndOneMessageInEachSlot() {
    var fullLinks = 0
    for seed in 0..<100 as Range<UInt64> {
      var generator = SeededGenerator(seed: seed, path: [1])
      let capacity = generator.index(below: 5)
      let slotCount = 1 + generator.index(below: 4)
      var queue = EventQueue<Int>()
      var links = LinkQueues<Int, Int>(nodes: 2, capacity: capacity)
      var inFlight = 0
      var maxCount = 0
      for now in 0..<500 {
        if generator.index(below: 3) == 0, queue.next() != nil {
          links.arrive(from: 0, at: 1)
          inFlight -= 1
        }
        let slot = generator.index(below: slotCount)
        let arrival = VirtualTime(microseconds: now + generator.index(below: 100))
        if links.send(now, from: 0, to: 1, in: slot, arrivingAt: arrival, in: &queue) == nil { inFlight += 1 }
        maxCount = max(maxCount, inFlight)
      }
      #expect(maxCount <= capacity + slotCount, "seed \(seed)")
      if maxCount == capacity + slotCount { fullLinks += 1 }
    }
    #expect(fullLinks > 0)
  }
}
