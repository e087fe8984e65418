import ByzAggregation
import ByzNumerics
import Testing

@testable import ByzProtocol

/// One server and one worker with `int8`. A model has two parameters and a statistic, and a step takes a second.
@Suite struct PrecisionTests {
  private static let start = Vector([0.001, 0.001, 0])
  private let configuration: ProtocolConfiguration
  private var server: ServerMachine
  private var worker: WorkerMachine
  private var step = 0

  init() {
    var training = TrainingParameters(steps: 99, gatherEvery: 4, learningRate: LearningRate(initial: 1), momentum: nil)
    training.precision = .int8
    var configuration = ProtocolConfiguration(
      quorums: Quorums(servers: (1, 0), workers: (1, 0)), training: training, settings: ProtocolSettings(kind: .agreed),
      rule: Average(), dimension: 3, statistics: 1)
    configuration.firstQuantization = Quantization(bits: 8, step: 0, rounding: [0..<2])
    self.configuration = configuration
    server = ServerMachine(0, configuration, model: Self.start)
    worker = WorkerMachine(0, configuration)
    _ = server.handle(.start, at: .zero)
    _ = worker.handle(.start, at: .zero)
    _ = deliver([.vector(.model, step: 0, Self.start)])
  }

  private func sent(_ actions: [Action]) -> [Message] {
    actions.compactMap { if case .send(let message, _) = $0, message.step != nil { message } else { nil } }
  }

  private mutating func deliver(_ messages: [Message]) -> [Action] {
    messages.flatMap { worker.handle(.received($0, from: .server(0)), at: .seconds(step)) }
  }

  private mutating func ask(_ request: Message, after seconds: Double = 0.5) -> [String] {
    sent(server.handle(.received(request, from: .worker(0)), at: .seconds(Double(step) + seconds))).map(\.traits.name)
  }

  /// Returns the server's reply to the worker's momentum.
  private mutating func takeStep() -> [Message] {
    let gradient = Event.gradient(step: step, draw: 0, Vector([124, 8.01, 1.001]), loss: 0)
    step += 1
    let momentums = sent(worker.handle(gradient, at: .seconds(step)))
    return sent(momentums.flatMap { server.handle(.received($0, from: .worker(0)), at: .seconds(step)) })
  }

  private mutating func run(until last: Int) { for _ in step..<last { _ = deliver(takeStep()) } }

  private func models(in actions: [Action]) -> [Vector] {
    actions.compactMap { if case .computeGradient(_, _, _, _, let model) = $0 { model } else { nil } }
  }

  @Test(arguments: [false, true]) mutating func onlyChangesAreRounded(isHashFirst: Bool) {
    let reply = takeStep()
    let actions = deliver(isHashFirst ? reply.reversed() : reply)
    #expect(reply.map(\.traits.name) == ["increment", "hash"])
    // The scale is 1, and the integers are 127 and 64.
    #expect(server.model == Vector([0.001 - 16129 * 16129 / 0x1p21, 0.001 - 8, 1.001]))
    #expect(models(in: actions) == [server.model])
    #expect(sent(actions) == [])
  }

  @Test mutating func aFalseIncrementCostsARequestForTheModel() {
    let hash = takeStep()[1]
    let actions = deliver([.increment(step: 0, Self.start.quantized(as: configuration.quantization(at: 0))), hash])
    #expect(models(in: actions) == [])
    #expect(sent(actions) == [.request(.model, step: 1)])
    #expect(actions.contains { if case .reject(.server(0), .wrongIncrements) = $0 { true } else { false } })
  }

  @Test mutating func theFinalModelIsAnIncrement() {
    run(until: 98)
    let reply = takeStep()
    #expect(reply.map(\.traits.name) == ["increment", "hash"])
    let final = deliver(reply).compactMap { if case .notify(.finalModel(let model, _)) = $0 { model } else { nil } }
    #expect(final == [server.model])
  }

  @Test mutating func aLateWorkerGetsWhatIsSmaller() {
    run(until: 5)
    let near = ask(.incrementRequest(step: 5, base: 2))
    let far = ask(.incrementRequest(step: 5, base: 1))
    #expect(near == ["increment", "increment", "increment", "hash"])
    #expect(far == ["model"])
  }

  @Test mutating func modelsAreRationedUntilTheStepIsLate() {
    run(until: 5)
    let prompt = (3...5).flatMap { ask(.request(.model, step: $0)) }
    #expect(prompt == ["model", "model", "hash"])
    run(until: 6)
    let next = ask(.request(.model, step: 6))
    let late = ask(.request(.model, step: 6), after: 2)
    #expect(next == ["hash"])
    #expect(late == ["model"])
  }

  @Test mutating func aPeerThatHasOverdrawnWaitsLonger() {
    run(until: 5)
    for wanted in 3...5 { _ = ask(.request(.model, step: wanted), after: 2) }
    run(until: 6)
    let replies = [3, 4].flatMap { ask(.request(.model, step: 6), after: $0) }
    #expect(replies == ["hash", "model"])
  }

  @Test mutating func anOverdraftIsForgiven() {
    run(until: 5)
    for wanted in 3...5 { _ = ask(.request(.model, step: wanted), after: 2) }
    run(until: 21)
    let replies = (19...21).flatMap { ask(.request(.model, step: $0), after: 2) }
    #expect(replies == ["model", "model", "model"])
  }

  @Test mutating func rationsAreRenewed() {
    run(until: 5)
    for wanted in 3...5 { _ = ask(.request(.model, step: wanted)) }
    run(until: 13)
    let reply = ask(.request(.model, step: 13))
    #expect(reply == ["model"])
  }
}

/// Which elements of a model are rounded.
@Suite struct RoundedTensorTests {
  /// Neither large tensor fills its last block.
  private static let tensors = [
    ParameterShape("small", [4]), ParameterShape("trained", [1100]), ParameterShape("frozen", [33, 33]),
    ParameterShape("bias", [1023]),
  ]
  private static let frozen = 1104..<2193
  private static let dimension = 3216

  private func configuration(_ precision: Precision) -> ProtocolConfiguration {
    var training = TrainingParameters()
    training.precision = precision
    return ProtocolConfiguration(
      quorums: Quorums(servers: (1, 0), workers: (1, 0)), training: training, settings: ProtocolSettings(kind: .agreed),
      rule: Average(), dimension: Self.dimension, tensors: Self.tensors)
  }

  private func numbers(seed: UInt64) -> [Float] {
    var generator = SeededGenerator(seed: seed)
    return (0..<Self.dimension).map { _ in generator.normal() }
  }

  @Test(arguments: [Precision.int8, .int4, .int2]) func onlyLargeTensorsAreRounded(precision: Precision) {
    let momentum = Vector(numbers(seed: 1))
    let sent = configuration(precision).encoding(momentum, weight: 1, at: 0).decoded
    #expect(sent.part(0..<4) == momentum.part(0..<4))
    #expect(sent.part(4..<1104) != momentum.part(4..<1104))
    #expect(sent.suffix(1023) == momentum.suffix(1023))
  }

  @Test(arguments: [Precision.int8, .int4, .int2]) func anUnchangedTensorKeepsItsBits(precision: Precision) {
    let configuration = configuration(precision)
    var change = numbers(seed: 1)
    change.replaceSubrange(Self.frozen, with: Self.frozen.map { _ in 0 })
    var elements = numbers(seed: 2)
    elements[Self.frozen.lowerBound] = -0.0
    let model = Vector(elements)
    let increment = Vector(change).quantized(as: configuration.quantization(at: 3))
    #expect(configuration.applying(increment, to: model).part(Self.frozen) == model.part(Self.frozen))
  }
}
