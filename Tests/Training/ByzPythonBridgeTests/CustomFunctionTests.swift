import ByzAggregation
import ByzNumerics
import ByzText
import Foundation
import TestSupport
import Testing

@testable import ByzPrograms
@testable import ByzPythonBridge

/// A user's rules and attacks, in a separate process.
@Suite(.needsNumPy) struct CustomFunctionTests {
  private let temporary = TemporaryDirectory()
  private var path: String { temporary["own.py"] }
  private let functions = CustomFunctions()
  private let vectors = [Vector([1, 2]), Vector([3, 5]), Vector([8, 5])]
  private let facts = {
    var facts = CustomFunction.Facts(n: 3, f: 1, seed: 11)
    facts.step = CustomFunction.StepFacts(
      number: 7, steps: 9, rate: 0.5, tensors: [ParameterShape("w", [1, 2], fanIn: 2)],
      model: Vector([10, 20]))
    facts.attack = CustomFunction.AttackFacts(rule: "mda", deviations: [Vector([1, 1]), Vector([2, 3])])
    return facts
  }()

  init() { PermittedCode.add([path]) }

  private func call(_ name: String, _ parameters: [String: Double] = [:], in text: String) throws -> Vector {
    try text.write(toFile: path, atomically: true, encoding: .utf8)
    let specification = Specification(name: "python:\(path):\(name)", parameters: parameters)
    return functions.call(try #require(CustomFunction(specification)), of: vectors, knowing: facts)
  }

  @Test func functionsGetValuesForTheirParameters() throws {
    let text = """
      from __future__ import annotations
      import dataclasses
      import numpy as np
      def middle(vectors): return np.median(vectors, axis=0)
      def reported(vectors, step, f, rule, factor=1): return [step * factor, f * 10 + len(rule)]
      def all(vectors, **facts): return [len(facts), facts["n"]]
      def informed(vectors, model, own, deviations, rate, tensors, receiver):
        assert own is None and receiver is None
        return rate * model + deviations[-1] + tensors["w"][1]
      def optional(vectors, step=None, rate=1.0): return [step, rate]
      class Sum:
        def __init__(self, f, more=0): self.more = f + more
        def __call__(self, vectors): return vectors.sum(axis=0) + self.more
      @dataclasses.dataclass
      class Late:
        n: int
        def __call__(self, vectors, step, seed): return [step, self.n + seed]
      """
    #expect(try call("middle", in: text) == Vector([3, 5]))
    #expect(try call("reported", in: text) == Vector([7, 13]))
    #expect(try call("reported", ["factor": 2], in: text) == Vector([14, 13]))
    #expect(try call("all", in: text) == Vector([12, 3]))
    #expect(try call("informed", in: text) == Vector([9, 15]))
    #expect(try call("optional", ["rate": 3], in: text) == Vector([7, 3]))
    #expect(try call("Sum", in: text) == Vector([13, 13]))
    #expect(try call("Sum", ["more": 4], in: text) == Vector([17, 17]))
    #expect(try call("Late", in: text) == Vector([7, 14]))
    #expect(functions.failure == nil, "\(String(describing: functions.failure))")
    // More and longer vectors need more memory.
    let long = (1...50).map { Vector(repeating: Float($0), count: 5_000) }
    let middle = try #require(CustomFunction(Specification(name: "python:\(path):middle")))
    let facts = CustomFunction.Facts(n: 50, f: 1, seed: 11)
    #expect(functions.call(middle, of: long, knowing: facts) == Vector(repeating: 25.5, count: 5_000))
  }

  /// Each file imports modules from its own directory, at the start and during calls, even if other directories have
  /// modules of the same name.
  @Test func modulesOfTheSameName() throws {
    let found = try ["a", "b"].map { name in
      for (file, text) in [
        ("utils", "name = '\(name)'"), ("later", "name = '\(name)'"),
        ("rules", "import utils\ndef reported(vectors):\n  import later\n  return [ord(utils.name), ord(later.name)]"),
      ] { try temporary.write(text, to: "\(name)/\(file).py") }
      PermittedCode.add([temporary["\(name)/rules.py"]])
      return try #require(CustomFunction(Specification(name: "python:\(temporary.path)/\(name)/rules.py:reported")))
    }
    for _ in 0..<2 {
      #expect(found.map { functions.call($0, of: vectors, knowing: facts) } == [Vector([97, 97]), Vector([98, 98])])
    }
    #expect(functions.failure == nil, "\(String(describing: functions.failure))")
  }

  @Test(arguments: [
    ("nothing", "def middle(vectors): pass", "has no function or class 'nothing'"),
    ("short", "def short(vectors): return [1]", "must return an array of 2 numbers, not one of shape (1,)"),
    ("wrong", "def wrong(vectors):\n  return 1 / 0", "ZeroDivisionError: division by zero ("),
    ("lacking", "import nowhere_to_be_found", "lacks the module nowhere_to_be_found"),
    ("asks", "def asks(vectors, workers): pass", "no value for 'workers': all functions can get n, f, seed, step,"),
    ("Early", "class Early:\n  def __init__(self, model): pass", "no value for 'model': a constructor can get n, f,"),
    ("slow", "def slow(vectors, rate=0.1): pass", "has a default for 'rate', the name of a value of the run"),
    ("Long", "class Long:\n  def __init__(self, steps=3): pass", "has a default for 'steps'"),
    // Data from peers would reach it.
    ("loads", "from pickle import loads", "only imports 'loads': define a function that calls it"),
  ])
  func errorsAreReported(name: String, text: String, problem: String) throws {
    #expect(try call(name, in: text).elements.allSatisfy(\.isNaN))
    #expect("\(try #require(functions.failure))".contains(problem), "\(String(describing: functions.failure))")
  }

  @Test func anAttackCannotShareAParameterWithItsFault() throws {
    try temporary.write("def mixed(honest, batches=2): pass", to: "own.py")
    let function = try #require(CustomFunction(Specification(name: "python:\(path):mixed")))
    #expect(functions.problem(with: [function]) == nil)
    #expect(functions.problem(with: [function.without(["batches"])])?.contains("never gets 'batches'") == true)
  }

  @Test func unknownParameter() throws {
    _ = try call("one", ["tau": 1], in: "def one(vectors, sigma=1): return vectors[0]")
    #expect("\(try #require(functions.failure))".hasSuffix(":one has no parameter 'tau'; it has sigma"))
  }
}
