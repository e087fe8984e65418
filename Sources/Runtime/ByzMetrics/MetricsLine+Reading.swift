import ByzModels
import ByzProtocol
import Foundation

extension MetricsLine {
  // swift-format-ignore: AlwaysUseLowerCamelCase
  /// The names are the keys, since converting them would take a third more time.
  private struct Fields: Decodable {
    let seconds, started, continued, loss, value, bound, accuracy, best_accuracy, epsilon, proven_bound: Double?
    let omitted, steps, spent: Int?
    let nonfinite_steps, unusable_examples, resets: Int?
    let generation, at_step, repeated_steps, highest_step: Int?
    let arrived, demoted_steps: [Int]?
    let used: [Double]?
    let resumed, rejected, nonfinite, forged, overheard, estimated, counted, evaluated, few_inputs: Int?
    let claimed_by: [String]?
    let server, reason: String?
    let ready: Bool?
    let metrics: [String: Double]?
    let sample: ValidationSample?
    let sent: [String: TrafficCounters.Sent]?
    let momentums: [String: [String: Double]]?
  }

  // swift-format-ignore: AlwaysUseLowerCamelCase
  /// Those of the most common line, which reports a step. A decoder takes time for each absent key, too.
  private struct StepFields: Decodable {
    let step: Int
    let seconds, loss: Double?
    let few_inputs: Int?
    let workers, selected, demoted, adopted, servers: [String]?
    let source: String?
    let projection: [Float]?
    let distances, noise, weights: [Double]?
  }

  private static let decoder = JSONDecoder()

  /// What a line reports about a step. The raw value is the key that follows the time.
  package enum Topic: String, CaseIterable {
    case step, omitted, counted, evaluated, rejected, forged
    case nonFinite = "nonfinite"
  }

  private static let topicKeys = Topic.allCases.map { (topic: $0, key: Array(#""\#($0.rawValue)":"#.utf8)) }

  /// The step and the topic of a line as nodes write it; nil if it has none. Readers skip most lines of a long run by
  /// these, without parsing them.
  package static func step(of line: some Collection<UInt8>) -> (step: Int, topic: Topic)? {
    let comma = UInt8(ascii: ",")
    let brace = UInt8(ascii: "}")
    let afterTime = line.drop { $0 != comma }.dropFirst()
    guard let (topic, key) = topicKeys.first(where: { afterTime.starts(with: $0.key) }) else { return nil }
    let value = afterTime.dropFirst(key.count)
    // A number at the end of a line is cut off.
    guard let end = value.firstIndex(where: { $0 == comma || $0 == brace }),
      let step = Int(String(decoding: value[..<end], as: UTF8.self))
    else { return nil }
    return (step, topic)
  }

  /// Parses a line, with or without its line feed; nil for anything else. Its numbers may be impossible, since any host
  /// may have written it.
  package init?(_ text: Data) {
    if let fields = try? Self.decoder.decode(StepFields.self, from: text), let event = Self.event(fields) {
      self.init(seconds: fields.seconds ?? 0, event: event)
    } else if let fields = try? Self.decoder.decode(Fields.self, from: text), let event = Self.event(fields) {
      self.init(seconds: fields.seconds ?? 0, event: event)
    } else {
      return nil
    }
  }

  private static func nodes(_ names: [String]?) -> [NodeID] { (names ?? []).compactMap { NodeID($0) } }

  private static func event(_ fields: StepFields) -> MetricsEvent? {
    let step = fields.step
    if let servers = fields.adopted { return .adopted(step: step, servers: nodes(servers)) }
    if let servers = fields.servers {
      let source = fields.source.map { ModelSource(rawValue: $0) } ?? .median
      let distances = fields.distances ?? []
      return source.map {
        .estimated(step: step, loss: fields.loss, servers: nodes(servers), source: $0, distances: distances)
      }
    }
    return .updated(
      step: step, workers: nodes(fields.workers),
      selected: Selection(nodes(fields.selected), weights: fields.weights ?? [], demoted: nodes(fields.demoted)),
      projection: fields.projection ?? [], noise: fields.noise ?? [], hasFewInputs: fields.few_inputs == 1)
  }

  private static func event(_ fields: Fields) -> MetricsEvent? {
    if let step = fields.resumed { return .resumed(step: step) }
    if let step = fields.evaluated {
      return .evaluated(
        step: step, accuracy: fields.accuracy, loss: fields.loss, metrics: fields.metrics ?? [:], sample: fields.sample)
    }
    if let step = fields.rejected, let server = fields.server.flatMap({ NodeID($0) }), let reason = fields.reason {
      return .rejected(step: step, server: server, reason: reason, value: fields.value, bound: fields.bound)
    }
    if let step = fields.forged {
      return .forged(
        step: step, samples: fields.overheard ?? fields.estimated ?? 0, areOverheard: fields.overheard != nil)
    }
    if let step = fields.spent { return .spent(step: step, epsilon: fields.epsilon) }
    if let step = fields.nonfinite { return .nonFinite(step: step) }
    if let step = fields.counted, let momentums = fields.momentums {
      var workers: [NodeID: MomentumCounts] = [:]
      for (name, numbers) in momentums {
        var counts = MomentumCounts()
        for field in MomentumCounts.fields {
          guard let number = numbers[field.name].flatMap({ Int(exactly: $0) }) else { return nil }
          counts[keyPath: field.path] = number
        }
        for sum in MomentumCounts.sums {
          guard let number = numbers[sum.name] else { return nil }
          counts[keyPath: sum.path] = number
        }
        if let worker = NodeID(name) { workers[worker] = counts }
      }
      return .counted(step: step, workers)
    }
    if let step = fields.omitted, let steps = fields.steps {
      let tally = Tally(
        steps: steps, arrived: fields.arrived ?? [], used: fields.used ?? [], demoted: fields.demoted_steps,
        fewInputs: fields.few_inputs ?? 0)
      return .omitted(step: step, tally, bestAccuracy: fields.best_accuracy)
    }
    if let steps = fields.nonfinite_steps, let examples = fields.unusable_examples, let resets = fields.resets {
      return .fellBack(Fallbacks(nonfinite: steps, unusableExamples: examples, resets: resets))
    }
    if let generation = fields.generation, let step = fields.at_step {
      return .entered(generation: generation, step: step, claimants: nodes(fields.claimed_by))
    }
    if let count = fields.repeated_steps, let step = fields.highest_step {
      return .repeated(RepeatedSteps(count: count, highestStep: step))
    }
    if let sent = fields.sent { return .sent(sent) }
    if let bound = fields.proven_bound { return .proven(bound: bound) }
    if fields.ready == true { return .ready }
    return fields.started.map { .started(at: $0) } ?? fields.continued.map { .continued(at: $0) }
  }
}
