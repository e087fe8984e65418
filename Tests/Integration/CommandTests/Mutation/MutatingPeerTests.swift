import Foundation
import TestSupport
import Testing

@testable import CommandSupport

/// Peers with random actions, with valid keys or on unprotected links. All honest nodes must survive.
///
/// To run longer, or to repeat a failure:
///
///     BYZSGD_MUTATION_SECONDS=3600 scripts/test commands --filter MutatingPeerTests
///     BYZSGD_SEED=123 BYZSGD_MUTATION_CONNECTIONS=45 scripts/test commands --filter MutatingPeerTests
@Suite(.slow, .serialized) struct MutatingPeerTests {
  @Test(arguments: [true, false]) func serversSurviveDialingPeers(hasKeys: Bool) throws {
    try survives("dialing", maxOpen: 40, hasKeys: hasKeys) { campaign, _ in campaign.dial() }
  }

  @Test(arguments: [true, false]) func nodesSurviveAHostileServer(hasKeys: Bool) throws {
    try survives("listening", maxOpen: 1, hasKeys: hasKeys) { campaign, victims in
      campaign.listen(at: victims.port(of: 0))
    }
  }

  /// Both kinds of peers attack until the end.
  @Test func aRunComesToItsEnd() throws {
    let victims = try Victims(steps: 100)
    let campaigns = try ["end-dialing", "end-listening"].enumerated().map { index, name in
      try Campaign(.init(name), against: victims, from: 0, maxOpen: 40 - 39 * index)
    }
    campaigns[0].dial()
    campaigns[1].listen(at: victims.port(of: 0))
    let failures = victims.waitForAll(atMostSeconds: 300)
    let actions = campaigns.map { $0.stop().actions }
    #expect(failures.isEmpty, "\(failures.joined(separator: "\n"))\n\(actions.joined(separator: "\n"))")
  }

  /// Attacks nodes for the given time. Replaces them from time to time, to delete their files.
  private func survives(
    _ name: String, maxOpen: Int, hasKeys: Bool, _ attack: (Campaign, Victims) -> Void
  ) throws {
    let settings = Campaign.Settings(hasKeys ? name : "\(name)-without-keys")
    print("mutating peers: seed \(settings.seed), journal \(settings.journal)")
    let end = ContinuousClock.now + .seconds(settings.seconds)
    var first = 0
    while ContinuousClock.now < end {
      let victims = try Victims(hasKeys: hasKeys)
      let campaign = try Campaign(settings, against: victims, from: first, maxOpen: maxOpen)
      attack(campaign, victims)
      let trouble = watch(victims, until: min(end, .now + .seconds(300)))
      let (next, actions) = campaign.stop()
      first = next
      print("\(next) connections; a node had \(victims.maxMemory) MB and \(victims.maxFiles) files at most")
      try #require(trouble.isEmpty, "\(trouble.joined(separator: "\n"))\nseed \(settings.seed)\n\(actions)")
    }
  }

  /// Waits until a node has a problem, and returns the problems.
  private func watch(_ victims: Victims, until end: ContinuousClock.Instant) -> [String] {
    while ContinuousClock.now < end {
      _ = victims.ended.wait(timeout: .now() + .seconds(1))
      let problems = victims.problems()
      guard problems.isEmpty else { return problems }
    }
    return []
  }
}
