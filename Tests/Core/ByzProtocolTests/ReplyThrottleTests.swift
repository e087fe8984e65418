import ByzNumerics
import Testing

@testable import ByzProtocol

/// Repeated requests for the same vector.
@Suite struct ReplyThrottleTests {
  private var replies = ReplyThrottle(ProtocolSettings(retryMilliseconds: 250), dimension: 10)

  /// The `times`, in milliseconds, at which a request of `peer` gets a reply.
  private mutating func answered(_ times: some Sequence<Int>, by peer: NodeID = .server(4), step: Int = 7) -> [Int] {
    times.filter { replies.grant(.vector(.model, step: step, Vector([1])), to: peer, at: .milliseconds($0)) }
  }

  @Test mutating func pausesGrowForConstantRequests() {
    #expect(answered(0...5000) == [0, 125, 375, 875, 1875, 2875, 3875, 4875])
  }

  @Test mutating func regularRequestsAreAnsweredToTheEnd() {
    #expect(answered(stride(from: 0, through: 5000, by: 250)) == [0, 250, 500, 1000, 2000, 3000, 4000, 5000])
  }

  /// Otherwise a server that ignores a restarted one could keep it from catching up.
  @Test func aRationHoldsOneForwardedQuorum() {
    var replies = ReplyThrottle(ProtocolSettings(), dimension: 1, precision: .int4)
    replies.lateness = 0
    let counts = [7, 8].map { step in
      let quorum = (0..<5).map { Message.forwarded(.model, step: step, Vector([1]), of: .server($0)) }
      return replies.send(quorum, to: .server(6), at: .zero).count
    }
    #expect(counts == [5, 0])
  }

  @Test mutating func eachVectorAndPeerCountsByItself() {
    #expect(answered([0, 1]) == [0])
    #expect(answered([0, 1], by: .worker(4)) == [0])
    #expect(answered([0, 1], step: 8) == [0])
    let isGranted = replies.grant(.vector(.gatherModel, step: 7, Vector([1])), to: .server(4), at: .zero)
    #expect(isGranted)
    // Grants of steps that are no longer kept are forgotten.
    replies.forget(before: 8)
    #expect(answered([2]) == [2] && answered([2], step: 8) == [])
  }
}
