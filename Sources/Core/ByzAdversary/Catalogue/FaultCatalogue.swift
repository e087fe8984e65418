import ByzAggregation
import ByzNumerics
import ByzProtocol
import ByzText

/// An entry of the catalogue: a fault's name, parameters and help text, and the function that builds it.
package struct FaultDescription: Sendable {
  package let name: String
  package let roles: [Role]
  package let parameters: [Parameter]
  /// What a node with the fault does: a sentence without subject and full stop, which fits a line beside the name.
  package let summary: String
  /// Whole sentences that follow the summary.
  package let details: String?
  /// The vector y that the node sends in place of the true vector x.
  package let formula: String?
  /// The paper that first described or used the fault.
  package let source: String?
  /// Whether workers with this fault compute their vectors from honest momentums.
  package let usesHonestMomentums: Bool
  /// Whether the fault searches against the run's aggregation rule, unless its parameter `search` is 0.
  var searches = false
  var needs = Need.momentums
  let traits: Set<Trait>
  /// Returns why valid parameters cannot be combined on a node of this role; nil if they can.
  fileprivate let conflict: Conflict
  /// Builds an attack; nil for a failure.
  fileprivate private(set) var make: (@Sendable (FaultSetting) -> any Fault)?

  /// What a fault must know of a run.
  enum Need {
    case momentums
    case model
    /// The model, which must have a `HiddenLayer`.
    case hiddenLayer
  }

  /// What other parts of a run must know of a fault.
  enum Trait {
    /// Receivers reject all its vectors.
    case sendsInvalidVectors
    /// Its vectors are true, though its other messages may not be.
    case sendsHonestVectors
    /// Workers may send their momentums to only half of the honest servers.
    case splitsServers
    /// See `FaultSpecification.usesAllExamples`.
    case usesAllExamples
  }

  typealias Conflict = @Sendable (_ role: Role, _ values: [String: Double]) -> String?

  /// Describes an attack.
  ///
  /// - Parameter isTimed: whether its own parameters say when it happens. All other attacks have `from` and `until`.
  init(
    _ name: String, of roles: [Role] = Role.allCases, _ parameters: [Parameter] = [], isTimed: Bool = false,
    usesHonestMomentums: Bool = false, traits: Set<Trait> = [], summary: String, details: String? = nil,
    formula: String? = nil, source: String? = nil, conflict: @escaping Conflict = { _, _ in nil },
    make: @escaping @Sendable (FaultSetting) -> any Fault
  ) {
    self.name = name
    self.roles = roles
    self.parameters = parameters + (isTimed ? [] : Self.schedule)
    self.summary = summary
    self.details = details
    self.formula = formula
    self.source = source
    self.usesHonestMomentums = usesHonestMomentums
    self.traits = traits
    self.conflict = conflict
    if isTimed { self.make = make } else { self.make = { Scheduled(fault: make($0), steps: $0.steps) } }
  }

  /// Describes a failure.
  init(_ kind: InjectedFailure.Kind, _ parameters: [Parameter], summary: String, details: String? = nil) {
    name = kind.rawValue
    roles = Role.allCases
    self.parameters =
      [.integer("step", 0, in: 0...1e9, "it begins when the node has completed this many steps")] + parameters
    self.summary = summary
    self.details = details
    formula = nil
    source = nil
    usesHonestMomentums = false
    traits = []
    conflict = { _, _ in nil }
  }

  /// The `values` that are parameters of this fault, and not of a user's function.
  package func ownParameters(in values: [String: Double]) -> [String: Double] {
    values.filter { value in parameters.contains { $0.name == value.key } }
  }

  /// Returns an error message if the parameters leave no step in which the fault happens.
  fileprivate func emptySchedule(_ values: [String: Double]) -> String? {
    let begin = values["from"] ?? 0
    guard let end = values["until"], end <= begin else { return nil }
    return "'until' of '\(name)' must be above 'from', which is \(Int(begin))"
  }

  private static let schedule: [Parameter] = [
    .integer("from", 0, in: 0...1e9, "the first step with the fault"),
    .integer("until", nil, in: 0...1e9, "the first step without the fault; by default it never ends"),
  ]
}

extension Parameter {
  static func integer(
    _ name: String, _ defaultValue: Double?, in range: ClosedRange<Double>, _ explanation: String
  ) -> Parameter {
    Parameter(name: name, defaultValue: defaultValue, explanation: explanation, range: range, isInteger: true)
  }
}

/// Everything from which one fault of one node is built: the node, the run, and the values of the fault's parameters.
struct FaultSetting: Sendable {
  let node: NodeID
  let configuration: ProtocolConfiguration
  let seed: UInt64
  let faultPlan: FaultPlan
  let specification: Specification
  /// The given parameters, and the defaults of those not given.
  fileprivate let values: [String: Double]

  func number(_ name: String) -> Double {
    guard let value = values[name] else {
      preconditionFailure("the fault has no parameter '\(name)', or was not checked")
    }
    return value
  }

  func float(_ name: String) -> Float { Float(number(name)) }

  func integer(_ name: String) -> Int { Int(number(name)) }

  func optional(_ name: String) -> Double? { values[name] }

  func generator(for purpose: UInt64) -> SeededGenerator {
    SeededGenerator(seed: seed, path: [purpose, node.role == .server ? 0 : 1, UInt64(node.index)])
  }

  fileprivate var steps: Range<Int> {
    let first = integer("from")
    return first..<max(first, optional("until").map { Int($0) } ?? .max)
  }
}

/// Lists all faults, validates their specifications, and builds faulty machines.
package enum FaultCatalogue {
  /// The attacks, and then the failures.
  package static let all: [FaultDescription] = groups.flatMap(\.faults)

  /// The fault called `name`.
  package static func named(_ name: String) -> FaultDescription? {
    let known = CustomFunction(Specification(name: name)) == nil ? name : CustomFunction.prefix
    return all.first { $0.name == known }
  }

  /// A sentence that says why `node` cannot have `fault`; nil if it can.
  package static func violation(of fault: FaultSpecification, on node: NodeID) -> String? {
    let possible = "\(executableName) faults lists the faults"
    for part in fault.parts {
      guard let description = named(part.name) else {
        let isJoined = part.name.isEmpty || part.name.contains("+") || part.name.contains(",")
        return isJoined
          ? "there is no fault '\(part.name)' (\(FaultSpecification.adviceOnJoining)); \(possible)"
          : Vocabulary.fault.problem(withUnknown: part.name, among: all.map(\.name), otherwise: possible)
      }
      guard description.roles.contains(node.role) else {
        return "'\(part.name)' is not for \(node.role.rawValue)s; \(possible)"
      }
      // A user's Python function has parameters that the catalogue does not know.
      let given = CustomFunction(part) == nil ? part.parameters : description.ownParameters(in: part.parameters)
      if let violation = description.parameters.violation(of: given, for: part.name)
        ?? description.emptySchedule(part.parameters) ?? description.conflict(node.role, part.parameters)
      {
        return violation
      }
    }
    return nil
  }

  /// A sentence that says why `fault` cannot attack a model with these trained `tensors`; nil if it can.
  package static func violation(of fault: FaultSpecification, on tensors: [ParameterShape]) -> String? {
    guard let part = fault.parts.first(where: { named($0.name)?.needs == .hiddenLayer }),
      HiddenLayer.all(in: tensors).isEmpty
    else { return nil }
    return "'\(part.name)' needs a hidden layer with biases, and the model has none"
  }

  /// A sentence that says why a part of `fault` would not begin in a run of `steps` steps; nil if all would.
  package static func violation(of fault: FaultSpecification, inRunOf steps: Int) -> String? {
    for part in fault.parts {
      let own = named(part.name)?.ownParameters(in: part.parameters) ?? [:]
      for name in ["step", "from"] where own[name, default: 0] > Double(steps) {
        return "'\(name)' of '\(part.name)' is \(Int(own[name, default: 0])), but the run has only \(steps) steps"
      }
    }
    return nil
  }

  /// `machine` with the attacks of `specification`.
  ///
  /// - Parameters:
  ///   - machine: a machine that has not handled any event.
  ///   - specification: a fault without a `violation(of:on:)`.
  ///   - configuration: that of `machine`.
  ///   - seed: the run's seed, from which the fault's randomness follows.
  ///   - faultPlan: the attacks of the run.
  package static func machine(
    _ machine: some Machine, playing specification: FaultSpecification, in configuration: ProtocolConfiguration,
    seed: UInt64, faultPlan: FaultPlan = FaultPlan()
  ) -> any Machine {
    var faults = specification.parts.compactMap { part -> (any Fault)? in
      guard let description = named(part.name) else {
        preconditionFailure("the fault '\(part)' was not checked against the catalogue")
      }
      return description.make?(
        FaultSetting(
          node: machine.id, configuration: configuration, seed: seed, faultPlan: faultPlan, specification: part,
          values: description.parameters.completed(part.parameters)))
    }
    // As the first fault, `Leak` receives the same events as the honest machine.
    if case .bus = faultPlan.channel, faultPlan.leakingServers.contains(machine.id) {
      faults.insert(Leak(faultPlan: faultPlan), at: 0)
    }
    return ByzantineMachine(machine, playing: faults, in: configuration)
  }
}
