import ByzNumerics
import ByzText

/// A user's function that combines vectors into one. Topologies name it `python:FILE.py:NAME`, or `python:byzfl:NAME`
/// for a class of ByzFL.
///
/// Other installed modules are rejected: functions get what peers send, which `pickle.loads`, for example, would
/// execute.
package struct CustomFunction: Hashable, Sendable {
  /// The path of the Python file, or the module name `byzfl`.
  package let location: String
  /// The name of a function there, or of a class whose objects can be called.
  package let name: String
  /// Passed to the function by name.
  package private(set) var parameters: [String: Double]
  /// The names of the given parameters that configure its fault. The function must have none of them.
  package private(set) var withheld: Set<String> = []

  /// The optional arguments of a function, besides the vectors. It receives those that its signature names.
  package struct Facts: Sendable {
    /// The number of vectors that a server aggregates, and how many of them may be Byzantine.
    package var n, f: Int
    /// For random numbers: different at each step, equal for all nodes.
    package var seed: UInt64
    /// Nil outside of a run.
    package var step: StepFacts?
    /// Nil for a rule.
    package var attack: AttackFacts?
    /// For a rule: `AggregationContext.senders`.
    package var workers: [Int]?

    package init(n: Int, f: Int, seed: UInt64, step: StepFacts? = nil) {
      self.n = n
      self.f = f
      self.seed = seed
      self.step = step
    }
  }

  /// The state of the training.
  package struct StepFacts: Sendable {
    /// The step, from 0, and the run's number of steps.
    package let number, steps: Int
    /// The learning rate: the factor of the aggregate in this step's update.
    package let rate: Double
    /// The trained tensors, in the order of a vector.
    package let tensors: [ParameterShape]
    /// Their newest values; nil if an attacker has none yet.
    package let model: Vector?

    package init(number: Int, steps: Int, rate: Double, tensors: [ParameterShape], model: Vector?) {
      self.number = number
      self.steps = steps
      self.rate = rate
      self.tensors = tensors
      self.model = model
    }
  }

  /// The optional arguments that only an attack can receive. Their vectors are as long as the function's inputs.
  package struct AttackFacts: Sendable {
    /// The run's aggregation rule.
    package let rule: String
    /// The node that gets the result; nil for all.
    package let receiver: String?
    /// The newest momentum of the attacker's own data; nil before the first.
    package let own: Vector?
    /// The predicted lasting deviations of the inputs of the rule, the attackers' last; empty if there are none.
    package let deviations: [Vector]

    package init(rule: String, receiver: String? = nil, own: Vector? = nil, deviations: [Vector] = []) {
      self.rule = rule
      self.receiver = receiver
      self.own = own
      self.deviations = deviations
    }
  }

  /// Calls a function with one or more vectors of the same length. Returns a vector of this length.
  package typealias Call = @Sendable (_ function: CustomFunction, _ vectors: [Vector], _ facts: Facts) -> Vector

  /// The prefix of functions' names in topologies.
  package static let prefix = "python"
  /// The only installed module whose functions can be used.
  package static let module = "byzfl"

  /// Nil if `specification` names no function, or one that is rejected.
  package init?(_ specification: Specification) {
    // The name of a directory may contain a colon.
    let rest = specification.name.dropFirst(Self.prefix.count + 1)
    guard specification.name.hasPrefix("\(Self.prefix):"), let colon = rest.lastIndex(of: ":"),
      colon > rest.startIndex, rest.index(after: colon) < rest.endIndex
    else { return nil }
    location = String(rest[..<colon])
    name = String(rest[rest.index(after: colon)...])
    parameters = specification.parameters
    guard isInFile || location == Self.module else { return nil }
  }

  /// The same function without the parameters `names`, which configure the fault that calls it.
  package func without(_ names: some Collection<String>) -> CustomFunction {
    var function = self
    function.parameters = parameters.filter { !names.contains($0.key) }
    function.withheld = Set(names)
    return function
  }

  /// Whether the function is in a file, not in a module.
  package var isInFile: Bool { location.hasSuffix(".py") }
}
