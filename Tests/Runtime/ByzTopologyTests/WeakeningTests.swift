import Testing

@testable import ByzTopology

/// A continued run loses protection only by a field that the user names.
@Suite struct WeakeningTests {
  private static let text = """
    model: {python: a.py, tensors: {w: [2]}}
    training: {steps: 100, gradient_clip: 2, gather_every: 1, privacy: {clip: 1, epsilon: 2, delta: 1.0e-6}}
    servers: {count: 7, byzantine: 2}
    workers: {count: 7, byzantine: 2}
    quorum: {workers: all}
    """

  private func weakened(by changes: [String], naming named: [String]) throws -> [String] {
    let previous = try Examples.read(Self.text)
    let next = try Examples.read(previous.yaml, set: previous.continuedFields + changes)
    return next.weakenedFields(since: previous, unlessNamedIn: named)
  }

  @Test(arguments: [
    "training.privacy=null", "training.privacy.epsilon=3", "training.privacy.delta=1e-5", "servers.byzantine=1",
    "workers.byzantine=1", "quorum.workers=null", "quorum.grace_ms=5", "quorum.grace_share=1", "quorum.delta_ms=9",
    "training.aggregation=median", "training.momentum=0.1", "training.gradient_clip=null", "training.cooldown_steps=1",
    "training.gather_every=50",
  ]) func aWeakerFieldMustBeNamed(change: String) throws {
    #expect(try weakened(by: [change], naming: ["training.steps=200"]) == [String(change.prefix { $0 != "=" })])
    #expect(try weakened(by: [change], naming: [change]) == [])
  }

  @Test(arguments: [
    ["training.steps=9000"], ["training.steps=20"], ["training.privacy.epsilon=1"], ["training.gradient_clip=1"],
    ["training.batch=64"], ["workers={count: 6, byzantine: 1}"], ["training.momentum=0.99"],
  ]) func otherChangesNeedNoName(changes: [String]) throws {
    #expect(try weakened(by: changes, naming: []) == [])
  }

  @Test func aSectionNamesOnlyItsKeys() throws {
    #expect(try weakened(by: ["training=null"], naming: ["training=null"]).contains("training.privacy"))
    let mapping = ["training={privacy: {epsilon: 3}}"]
    #expect(try weakened(by: mapping + ["training.privacy.delta=0.1"], naming: mapping) == ["training.privacy.delta"])
  }

  @Test func fewerWorkersExcuseOnlyTheBoundThatTheyForce() throws {
    #expect(try weakened(by: ["workers={count: 6, byzantine: 0}"], naming: []) == ["workers.byzantine"])
  }

  @Test(arguments: ["training.batch=99", "training.steps=200", "training.local_steps=2", "training.privacy.reserve=9"])
  func withAStatedNoiseMoreWorkMustBeNamed(change: String) throws {
    let previous = try Examples.read(Self.text, set: ["training.privacy={epsilon: null, noise: 2}"])
    let next = try Examples.read(previous.yaml, set: [change])
    #expect(next.weakenedFields(since: previous, unlessNamedIn: []) == [String(change.prefix { $0 != "=" })])
  }

  @Test func moreDisclosuresMustBeNamed() throws {
    let previous = try Examples.read(Examples.documented, set: ["disclose=[]"])
    let weakened = try Examples.read(Examples.documented).weakenedFields(since: previous, unlessNamedIn: [])
    #expect(weakened == ["disclose", "training.balance"])
  }
}
