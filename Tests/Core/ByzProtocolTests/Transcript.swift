import ByzAggregation
import ByzNumerics
import ByzProtocol

/// A test scenario as text: events of one node, and its actions. `Cluster` has those of several nodes.
///
/// The first line that is neither empty nor a comment describes the node. Each line `> EVENT` is an event for the
/// machine. The lines `< ACTION` below it are the expected actions. A line `+ 20 ms` lets time pass. Vectors have one
/// element. The machine's invariants are checked after each event.
struct Transcript {
  struct Malformed: Error, CustomStringConvertible {
    let line: String
    let reason: String
    var description: String { "\(reason): \(line)" }
  }

  /// The text with the actions that the machine really takes.
  static func replay(_ text: String) throws -> String {
    var lines: [String] = []
    var machine: (any Machine)?
    var time = Duration.zero
    for line in text.split(separator: "\n", omittingEmptySubsequences: false).map(String.init) {
      if line.hasPrefix("<") { continue }
      lines.append(line)
      if line.isEmpty || line.hasPrefix("#") { continue }
      if line.hasPrefix(">") {
        var event = try parse(event: Words(line))
        // Each vector has its author's signature.
        if machine is SigningMachine, case .received(let message, let sender, nil) = event,
          let subject = message.subject
        {
          let signed = SignedStatement(by: sender, of: subject, UInt64(message.vector?[0] ?? 0))
          event = .received(message, from: sender, signed: signed)
        }
        guard let actions = machine?.handle(event, at: time) else { throw Malformed(line: line, reason: "no node yet") }
        if let flaw = machine?.checkInvariants() { throw Malformed(line: line, reason: "the node \(flaw)") }
        lines += actions.map { "< \(describe($0))" }
      } else if line.hasPrefix("+") {
        time += try parse(pause: line)
      } else {
        machine = try parse(node: line)
      }
    }
    return lines.joined(separator: "\n")
  }
}

// MARK: - Reading

struct Words {
  let line: String
  private var rest: [String]

  init(_ line: String) {
    self.line = line
    rest = line.split(separator: " ").map(String.init).filter { $0 != ">" }
  }

  var isEmpty: Bool { rest.isEmpty }

  /// Whether `word` comes next. It is then skipped.
  mutating func skip(_ word: String) -> Bool {
    guard rest.first == word else { return false }
    rest.removeFirst()
    return true
  }

  /// The words before the next of `keywords`, or all.
  mutating func next(before keywords: String...) -> [String] {
    let words = Array(rest.prefix { !keywords.contains($0) })
    rest.removeFirst(words.count)
    return words
  }

  mutating func next() throws -> String {
    guard !rest.isEmpty else { throw Transcript.Malformed(line: line, reason: "something is missing") }
    return rest.removeFirst()
  }

  mutating func next<Value>(_ read: (String) -> Value?) throws -> Value {
    let word = try next()
    guard let value = read(word) else { throw Transcript.Malformed(line: line, reason: "cannot read '\(word)'") }
    return value
  }

  /// All words before the next `from`.
  mutating func statements() throws -> [SignedStatement] {
    var statements: [SignedStatement] = []
    while rest.first != "from" { statements.append(try next { SignedStatement($0) }) }
    return statements
  }

  mutating func sender() throws -> NodeID {
    guard try next() == "from" else { throw Transcript.Malformed(line: line, reason: "expected 'from'") }
    return try next { NodeID($0) }
  }
}

extension Transcript {
  /// Parses a line such as `node worker-0: servers=5/1 workers=7/2 steps=4`. Other settings:
  ///
  /// - `gather`, `retained`, `grace`, `quorums`, `momentum`, `clip`, `decay`, `rate`, `theta`
  /// - `protocol=synchronous` for a synchronous run, with `delta=80`
  /// - `protocol=agreed` if servers agree on inputs, with `delta=100` for their deadlines and `compare=2` for the steps
  ///   after which they compare their rules' memories
  /// - `loops=own` if workers have training loops of their own
  /// - `linger=3000` for an `Ending` around the machine, with this `linger_ms`
  /// - `every=5` to save checkpoints; `saved=0/1,5/7` for a restarted node with checkpoints of steps 0 and 5, whose
  ///   models (of a worker: momentums) are [1] and [7]
  /// - `beginning=1` for a `SigningMachine` around a `StubMachine`, whose messages have their sender's signature.
  ///   `reserved=8` and `memory=server-1:beginning:1` are its persisted records.
  /// - `generations=first` or `generations=1/2` for a `GenerationMachine` around a `StubMachine`, which is new, or was
  ///   restarted in generation 1 while it was ready for 2
  private static func parse(node line: String) throws -> any Machine {
    let parts = line.split(separator: ":", maxSplits: 1).map(String.init)
    guard parts.count == 2, parts[0].hasPrefix("node "), let id = NodeID(parts[0].dropFirst(5)) else {
      throw Malformed(line: line, reason: "expected 'node ID: settings'")
    }
    let settings = try parse(settings: parts[1], line: line)
    let configuration = try configuration(settings, line: line)
    var stub: any Machine = StubMachine(id: id)
    if let numbers = settings["generations"]?.split(separator: "/").compactMap({ Int($0) }) {
      let start: GenerationMachine.Start =
        numbers.isEmpty
        ? .first : .restart(.init(generations: GenerationRecord(entered: numbers[0], ready: numbers[1])))
      stub = GenerationMachine(StubMachine(id: id), configuration, start: start) { _, _ in StubMachine(id: id) }
      if settings["beginning"] == nil { return stub }
    }
    if let beginning = settings["beginning"].flatMap({ UInt64($0) }) {
      let memory = (settings["memory"] ?? "").split(separator: ",").compactMap { SignedStatement(String($0)) }
      let signing = Signing(
        by: StubSigner(), reserved: settings["reserved"].flatMap { Int($0) }.map { SigningPosition(step: $0) },
        incarnation: Statement.Hash(beginning), persistedStatements: memory)
      return SigningMachine(stub, configuration, signing)
    }
    let theta = Float(settings["theta"] ?? "0") ?? 0
    let saved: [Checkpoint]? = try settings["saved"]?.split(separator: ",").map { text in
      let numbers = text.split(separator: "/").compactMap { Float($0) }
      guard numbers.count == 2 else { throw Malformed(line: line, reason: "'saved' needs pairs such as 5/7") }
      let vector = Vector([numbers[1]])
      return id.role == .server
        ? Checkpoint(step: Int(numbers[0]), model: vector) : Checkpoint(step: Int(numbers[0]), momentum: vector)
    }
    let machine: any Machine =
      id.role == .server
      ? ServerMachine(id.index, configuration, model: Vector([theta]), resuming: saved)
      : WorkerMachine(id.index, configuration, resuming: saved ?? [])
    return settings["linger"] == nil ? machine : Ending(machine, configuration, nil, after: nil, newest: saved?.last)
  }

  /// `servers=5/1 workers=7/2`.
  static func parse(settings text: String, line: String) throws -> [String: String] {
    var settings: [String: String] = [:]
    for setting in text.split(separator: " ") {
      let pair = setting.split(separator: "=").map(String.init)
      guard pair.count == 2 else { throw Malformed(line: line, reason: "cannot read '\(setting)'") }
      settings[pair[0]] = pair[1]
    }
    return settings
  }

  static func configuration(_ settings: [String: String], line: String) throws -> ProtocolConfiguration {
    func pair(_ name: String, _ text: String?) throws -> (Int, Int)? {
      guard let text else { return nil }
      let numbers = text.split(separator: "/").compactMap { Int($0) }
      guard numbers.count == 2 else { throw Malformed(line: line, reason: "'\(name)' needs two numbers") }
      return (numbers[0], numbers[1])
    }
    guard let servers = try pair("servers", settings["servers"]), let workers = try pair("workers", settings["workers"])
    else { throw Malformed(line: line, reason: "'servers' and 'workers' are needed") }
    let quorums = try pair("quorums", settings["quorums"])
    let grace = Int(settings["grace"] ?? "0") ?? 0
    guard let mode = ProtocolKind(rawValue: settings["protocol"] ?? "paper") else {
      throw Malformed(line: line, reason: "there is no such protocol")
    }
    let coefficient = Double(settings["momentum"] ?? "0") ?? 0
    var protocolSettings = ProtocolSettings(
      kind: mode, graceMilliseconds: grace, startGraceMilliseconds: grace,
      deltaMilliseconds: Int(settings["delta"] ?? "0") ?? 0,
      retainedSteps: Int(settings["retained"] ?? "3") ?? 3,
      checkpointEvery: Int(settings["every"] ?? "0") ?? 0)
    protocolSettings.graceShare = 0.25
    protocolSettings.lingerMilliseconds = Int(settings["linger"] ?? "") ?? 0
    protocolSettings.memoryCheckEvery = Int(settings["compare"] ?? "") ?? 100
    return ProtocolConfiguration(
      quorums: Quorums(
        servers: (servers.0, servers.1), workers: (workers.0, workers.1), serverQuorum: quorums?.0,
        workerQuorum: quorums?.1, in: mode),
      training: TrainingParameters(
        steps: Int(settings["steps"] ?? "10") ?? 10, gatherEvery: Int(settings["gather"] ?? "100") ?? 100,
        learningRate: LearningRate(initial: Double(settings["rate"] ?? "1") ?? 1),
        momentum: coefficient == 0 ? .none : Momentum(coefficient: coefficient, form: .dampened),
        gradientClip: settings["clip"].flatMap(Double.init), weightDecay: Double(settings["decay"] ?? "0") ?? 0),
      settings: protocolSettings,
      rule: settings["guarded"] == "yes" ? GuardedMinimumDiameterAveraging() : MinimumDiameterAveraging(), dimension: 1,
      loop: settings["loops"] == "own" ? .script : .node)
  }

  static func parse(event words: Words) throws -> Event {
    var words = words
    switch try words.next() {
    case "start": return .start
    case "gradient": return .gradient(step: try words.next { Int($0) }, draw: 0, try words.next(vector), loss: 0)
    case "convicted": return .convicted(try words.next { NodeID($0) })
    case "reconnected": return .reconnected(try words.next { NodeID($0) })
    case "timer": return .timer(try timer(&words))
    case "leaves": return .left(step: try words.next { Int($0) })
    case "left": return .received(.left(step: try words.next { Int($0) }), from: try words.sender())
    case "done": return .received(.done([]), from: try words.sender())
    case "hash":
      let message = Message.hash(.model, step: try words.next { Int($0) }, try words.next(hash))
      return .received(message, from: try words.sender())
    case "saved": return .saved(Checkpoint(step: try words.next { Int($0) }, model: try words.next(vector)))
    case "listed": return .listed(try words.next(steps))
    case "listing":
      let listing = ResumeVote(saved: try words.next(steps), isListing: true)
      return .received(.resumption(listing), from: try words.sender())
    case "restored": return .restored([])
    case "generation":
      let record = GenerationRecord(entered: try words.next { Int($0) }, ready: try words.next { Int($0) })
      let flags = try words.next()
      let vote = GenerationVote(
        record, isRestarted: flags.contains("restarted"), isComplaining: flags.contains("complaining"),
        isWaiting: flags.contains("waiting"))
      return .received(.generation(vote), from: try words.sender())
    case "vote":
      let saved = try words.next(steps)
      let ready = try words.next(steps)
      let isWaiting = try words.next() == "waiting"
      return .received(
        .resumption(ResumeVote(saved: saved, ready: ready, isWaiting: isWaiting)), from: try words.sender())
    case "request":
      let message = Message.request(try words.next(kind), step: try words.next { Int($0) })
      return .received(message, from: try words.sender())
    case let name:
      if let topic = StatementTopic.allCases.first(where: { "\($0)" == name }) {
        return .received(.statements(topic, try words.statements()), from: try words.sender())
      }
      guard let kind = kind(name) else { throw Malformed(line: words.line, reason: "no event '\(name)'") }
      let message = Message.vector(kind, step: try words.next { Int($0) }, try words.next(vector))
      return .received(message, from: try words.sender())
    }
  }

  private static func timer(_ words: inout Words) throws -> Timer {
    switch try words.next() {
    case "grace": .grace(try words.next(kind), step: try words.next { Int($0) })
    case "retry": .retry(try words.next(kind), step: try words.next { Int($0) })
    case "pull": .pull(step: try words.next { Int($0) }, attempt: try words.next { Int($0) })
    case "decision": .inputs(InstanceID(try words.next(kind), step: try words.next { Int($0) }), .decision)
    case "resume": .resume
    case "generation": .generation
    default: .ending
    }
  }

  static func parse(pause line: String) throws -> Duration {
    let words = line.split(separator: " ")
    guard words.count == 3, words[2] == "ms", let milliseconds = Int(words[1]) else {
      throw Malformed(line: line, reason: "expected '+ 20 ms'")
    }
    return .milliseconds(milliseconds)
  }

  private static func kind(_ name: String) -> VectorKind? { VectorKind.allCases.first { "\($0)" == name } }

  /// `saved=3,5` or `ready=`.
  private static func steps(_ text: String) -> Set<Int>? {
    text.split(separator: "=", omittingEmptySubsequences: false).dropFirst().first.map { list in
      Set(list.split(separator: ",").compactMap { Int($0) })
    }
  }

  /// `of:[1]`, the hash of that model.
  private static func hash(_ text: String) -> Statement.Hash? {
    text.hasPrefix("of:") ? vector(String(text.dropFirst(3)))?.hash : nil
  }

  /// `[1]` or `[1,2]`.
  static func vector(_ text: String) -> Vector? {
    let elements = text.dropFirst().dropLast().split(separator: ",").map { Float($0) }
    guard text.hasPrefix("["), text.hasSuffix("]"), !elements.contains(nil) else { return nil }
    return Vector(elements.compactMap { $0 })
  }
}

// MARK: - Writing

extension Transcript {
  static func describe(_ action: Action) -> String {
    switch action {
    case .send(let message, let receivers): "send \(describe(message)) to \(list(receivers))"
    case .computeGradient(let step, let draw, _, _, let parameters):
      "compute gradient \(step) draw \(draw) at \(parameters)"
    case .schedule(let timer, let milliseconds): "schedule \(describe(timer)) after \(milliseconds) ms"
    case .report(.updated(let step, let parameters, let contributors, let selected, _)):
      "reached \(step) with \(parameters), averaged \(list(selected.workers)) of \(list(contributors))"
    case .notify(.finalModel(let model, let contributors)): "final model \(model) from \(list(contributors))"
    case .notify(let notice): "notify \(notice)"
    case .report(.resumed(let step, let parameters)): "resumed \(step) with \(parameters)"
    case .save(let checkpoint):
      "save \(checkpoint.step)" + (checkpoint.model.map { " model \($0)" } ?? "")
        + (checkpoint.momentum.map { " momentum \($0)" } ?? "")
    case .report(.adopted(let step, let parameters, let contributors)):
      "adopted \(step) with \(parameters), the median of \(list(contributors))"
    case .report(.estimated(let step, _, let contributors, let source, _)):
      "estimated \(step) from \(list(contributors))" + (source == .median ? "" : ", \(source)")
    case .report(.rejected(let step, let server, let refusal)): "rejected model \(step) of \(server): \(refusal)"
    case .report(.inputs(let step, let report)): "agreement \(step): \(report)"
    case .report(.forged(let step, _, _)): "forged \(step)"
    case .report(.nonFinite(let step)): "non-finite gradient \(step)"
    case .report(.counted(let step, let counts)):
      "counted \(step): "
        + counts.sorted { $0.key < $1.key }.map { "\($0.key) \(describe($0.value))" }.joined(separator: ", ")
    case .report(.compared(let reports)): "compared \(reports.count) reports"
    case .keepCheckpoint(let step): "keep checkpoint \(step)"
    case .adjustLabels(let reference): "adjust labels to \(reference.values)"
    case .keepSharedCheckpoints(let steps): "keep shared checkpoints \(steps.sorted())"
    case .persistSigningLimit(let position):
      "reserve below \(position.step)" + (position.generation > 0 ? " in generation \(position.generation)" : "")
    case .warn(let warning): "warn \("\(warning)".prefix { $0 != "," && $0 != ":" })"
    case .persistGenerations(let state): "promise \(state.generations.entered) \(state.generations.ready)"
    case .enter(let generation, _, let claimants):
      "enter \(generation)" + (claimants.isEmpty ? "" : ", claimed by \(list(claimants))")
    case .forward(let message, _, let receivers): "forward \(describe(message)) to \(list(receivers))"
    case .persistResult(let certificate): "persist result" + certificate.map { " \($0.statement.author)" }.joined()
    case .persistStatement(let signed): "persist \(signed.text)"
    case .convict(let evidence): "convict \(evidence.author)"
    case .reject(let sender, let reason): "reject \(sender): \(reason)"
    case .diverge(let step): "diverge at \(step)"
    case .finish: "finish"
    case .leak(let message, let sender): "leak \(describe(message)) of \(sender)"
    case .garble(let message, let receivers, _): "garble \(describe(message)) to \(list(receivers))"
    }
  }

  static func describe(_ message: Message) -> String {
    switch message {
    case .vector(let kind, let step, let vector): "\(kind) \(step) \(vector)"
    case .forwarded(let kind, let step, let vector, let server): "\(kind) \(step) \(vector) of \(server)"
    case .increment(let step, let increment): "increment \(step) \(increment)"
    case .incrementRequest(let step, let base) where base == step: "request hash \(step)"
    case .incrementRequest(let step, let base): "request increments \(base) to \(step)"
    case .request(let kind, let step): "request \(kind) \(step)"
    case .hash(let kind, let step, let hash): "\(kind == .model ? "hash" : "gatherModelHash") \(step) \(hash)"
    case .agreement(let message): "\(message)"
    case .input(let instance, let vector, let author): "input \(instance.kind) \(instance.step) \(vector) of \(author)"
    case .resumption(let vote) where vote.isListing: "listing saved=\(steps(vote.saved))"
    case .resumption(let vote):
      "vote saved=\(steps(vote.saved)) ready=\(steps(vote.ready)) \(vote.isWaiting ? "waiting" : "running")"
    case .generation(let vote): "generation \(vote.record.entered) \(vote.record.ready) \(flags(of: vote))"
    case .statements(let topic, let statements): "\(topic) \(statements.map(\.text).joined(separator: " "))"
    case .examples(let count): "\(count) examples"
    case .classShares(let shares): "class shares \(shares.values)"
    case .dataReports(let reports): "\(reports.count) data reports"
    case .counts(let counts): "counts \(describe(counts))"
    case .ping(let step): "ping \(step)"
    case .pong(let step): "pong \(step)"
    case .left(let step): "left \(step)"
    case .done: "done"
    }
  }

  private static func flags(of vote: GenerationVote) -> String {
    let flags = [(vote.isRestarted, "restarted"), (vote.isComplaining, "complaining"), (vote.isWaiting, "waiting")]
    return flags.contains(where: \.0) ? flags.filter(\.0).map(\.1).joined(separator: ",") : "-"
  }

  /// For example `9 early 1 late of 10`.
  private static func describe(_ counts: MomentumCounts) -> String {
    let fates = [(counts.early, "early"), (counts.grace, "in the grace"), (counts.late, "late")].filter { $0.0 > 0 }
    return (fates.map { "\($0.0) \($0.1)" } + ["of \(counts.steps)"]).joined(separator: " ")
  }

  static func describe(_ timer: Timer) -> String {
    switch timer {
    case .grace(let kind, let step): "grace \(kind) \(step)"
    case .retry(let kind, let step): "retry \(kind) \(step)"
    case .pull(let step, let attempt): "pull \(step) \(attempt)"
    case .inputs(let instance, let wait): "\(wait) of \(instance.kind) \(instance.step)"
    case .resume: "resume"
    case .generation: "generation"
    case .home(let step): "home \(step)"
    case .ending: "ending"
    case .fault(let number): "fault \(number)"
    }
  }

  private static func steps(_ steps: Set<Int>) -> String { steps.sorted().map { "\($0)" }.joined(separator: ",") }

  static func list(_ nodes: [NodeID]) -> String {
    nodes.isEmpty ? "none" : nodes.map(\.description).joined(separator: " ")
  }
}
