import ByzNumerics
import ByzProtocol
import ByzText

/// A server that tries to make honest servers decide on different inputs, or late.
///
/// In each agreement, it chooses at random for each receiver what it votes, relays and decides, and when. A vote has a
/// slot for the hash of each sender's vector. A lie can only change the outcome of a slot on which honest servers
/// differ, so it builds lies from the hashes that they have announced.
struct FalseVotes: Fault {
  private enum Timing: CaseIterable {
    case atOnce, beforeDeadline, atDeadline, afterDeadline, never
  }

  let share: Float
  let configuration: ProtocolConfiguration
  let seed: UInt64
  /// The newest hash vectors of the other servers, in the instances of the last steps.
  private(set) var heard: [InstanceID: [NodeID: HashVector]] = [:]
  private(set) var held = HeldMessages()

  mutating func enterGeneration() { heard = [:] }

  mutating func intercept(_ event: Event) -> Interception {
    if case .received(.agreement(let message), let sender, _) = event, let hashes = message.vote ?? message.announced {
      heard[message.instance, default: [:]][sender] = hashes
      heard = heard.filter { $0.key.step >= message.instance.step - configuration.settings.retainedSteps }
    }
    return held.intercept(event)
  }

  mutating func rewrite(_ action: Action) -> [Action] {
    switch action {
    case .send(.agreement(let message), let receivers):
      return receivers.flatMap { mislead($0, with: message) }
    case .send(.input(let instance, let vector, let author), let receivers):
      let wrong = Message.input(instance, vector.scaled(by: -1), of: author)
      return instance.step.isMultiple(of: 2) ? [.send(wrong, to: receivers)] : []
    default:
      return [action]
    }
  }

  private mutating func mislead(_ receiver: NodeID, with honest: AgreementMessage) -> [Action] {
    let instance = honest.instance
    var generator = SeededGenerator(
      seed: seed,
      path: [RandomPurpose.equivocation, UInt64(receiver.index), UInt64(instance.kind.rawValue), UInt64(instance.step)])
    guard generator.uniform() < share else { return [.send(.agreement(honest), to: [receiver])] }
    // Half of the lies are in time, so that the others keep waiting for this server.
    let timing = generator.uniform() < 0.5 ? .atOnce : Timing.allCases[generator.index(below: Timing.allCases.count)]
    let hashVectors = heard[instance, default: [:]].sorted { $0.key < $1.key }.map(\.value)
    var message = honest.falsified(from: hashVectors, using: &generator)
    if generator.uniform() < 0.2, let position = configuration.quorums.position(of: receiver) {
      let senders = configuration.quorums.group(of: instance.kind.sender).count
      message.requests = (0..<senders).map { AgreementMessage.Request(slot: $0, holder: position) }
    }
    let sending = Action.send(.agreement(message), to: [receiver])
    let delta = Double(configuration.agreementDeltaMilliseconds)
    // The deadline of the second round is three times that of the votes.
    let deadline = message.rounds.count > 1 && configuration.quorums.servers.byzantine > 1 ? 3 * delta : delta
    switch timing {
    case _ where message.vote == nil, .atOnce: return [sending]
    case .beforeDeadline: return [held.hold(sending, afterMilliseconds: Int(deadline - delta / 4))]
    case .atDeadline: return [held.hold(sending, afterMilliseconds: Int(deadline))]
    case .afterDeadline: return [held.hold(sending, afterMilliseconds: Int(deadline + delta / 4))]
    case .never: return []
    }
  }
}

extension AgreementMessage {
  /// The same agreement message with lies in all its parts.
  ///
  /// - Parameter known: hash vectors that other servers have announced.
  func falsified(from known: [HashVector] = [], using generator: inout SeededGenerator) -> AgreementMessage {
    func falsified(_ hashes: HashVector) -> HashVector {
      let others = known.filter { $0.count == hashes.count } + [hashes]
      let invented = SlotEntry.hash(Statement.Hash(SIMD4(repeating: generator.next())))
      return switch generator.index(below: 4) {
      case 0: hashes.map { _ in .empty }
      case 1: hashes.map { [$0, $0, .empty, .convicted, invented][generator.index(below: 5)] }
      case 2: hashes.indices.map { others[generator.index(below: others.count)][$0] }
      default: others[generator.index(below: others.count)]
      }
    }
    var message = self
    message.announced = announced.map(falsified)
    message.rounds = rounds.map { table in table.map { $0.map(falsified) } }
    message.decision = (decision ?? vote).map(falsified)
    message.report = report.map(falsified)
    message.memory = memory.map { _ in Statement.Hash(SIMD4(repeating: UInt64(generator.index(below: 2)))) }
    return message
  }
}

/// The worker's side of `FalseVotes`. Its momentum reaches only as many honest servers as a decision needs, or one
/// fewer, so that the lying server casts the deciding vote. The other honest servers get it after a random delay of up
/// to two grace periods, or never.
struct DisputedMomentums: Fault {
  let share: Float
  let setting: FaultSetting
  private(set) var held = HeldMessages()
  private(set) var clock = StepClock()

  mutating func advance(to time: Duration) { clock.now = time }

  mutating func intercept(_ event: Event) -> Interception { held.intercept(event) }

  mutating func rewrite(_ action: Action) -> [Action] {
    guard case .send(.vector(.momentum, let step, _), _) = action else { return [action] }
    clock.reach(step)
    var generator = SeededGenerator(
      seed: setting.seed, path: [RandomPurpose.favour, 1, UInt64(setting.node.index), UInt64(step)])
    guard generator.uniform() < share else { return [action] }
    let honest = setting.honestServers
    let servers = setting.configuration.quorums.servers
    // It usually reaches enough servers: a worker that is often left out does no harm, and servers stop waiting for it.
    let needed = min(servers.count - 2 * servers.byzantine, (servers.count + 1) / 2)
    let reached = generator.uniform() < 0.2 ? needed - 1 : needed
    let others = generator.permutation(of: honest.count).dropFirst(reached).map { honest[$0] }
    let delay = Int(
      2 * generator.uniform() * Float(setting.configuration.settings.graceShare) * Float(clock.milliseconds))
    let late = generator.uniform() < 0.5 ? action.restricted(to: others.contains) : []
    return action.restricted { !others.contains($0) } + late.map { held.hold($0, afterMilliseconds: delay) }
  }
}

/// Delays or withholds messages so that f honest workers, the victims, are too late for every step.
///
/// The attackers make one honest server late. The attacking server withholds its model from the victims, which must
/// then wait for the late server's model. Without agreement on inputs, the late server in turn waits for the victims,
/// and so stays late. With agreement, it stays late because it must fetch the attackers' momentums, and gets the
/// attacking server's votes only just before the deadline.
struct ShutOut: Fault {
  private let setting: FaultSetting
  private let lateServers: [NodeID]
  private let victims: [NodeID]
  private var held = HeldMessages()
  private var clock = StepClock()
  /// On a worker: when the first model of the newest step arrived, and the lag of a late server's model in
  /// milliseconds.
  private var models = (step: 0, firstAt: Duration.zero, lag: 0.0)
  /// On a server: the gather model for each late server, held back until that server has sent its own.
  private var gatherModels: [NodeID: Action] = [:]

  /// The share of a grace period that the attackers let pass.
  private static let delayShare = 0.9
  /// The maximum delay of a momentum, as a share of a step. A server that lags more skips steps, and so catches up.
  private static let maxLag = 0.7

  init(_ setting: FaultSetting) {
    self.setting = setting
    let quorums = setting.configuration.quorums
    lateServers = Array(setting.honestServers.prefix(setting.integer("servers")))
    victims = Array(setting.faultPlan.honestWorkers(in: quorums).suffix(quorums.workers.byzantine))
  }

  mutating func advance(to time: Duration) { clock.now = time }

  mutating func enterGeneration() { models.step = 0 }

  mutating func intercept(_ event: Event) -> Interception {
    var interception = held.intercept(event)
    switch event {
    case .received(.vector(.model, let step, _), let sender, _) where step >= models.step:
      if step > models.step { models = (step, clock.now, 0) }
      if lateServers.contains(sender) { models.lag = (clock.now - models.firstAt) / .milliseconds(1) }
    case .received(.vector(.gatherModel, _, _), let sender, _):
      guard let sending = gatherModels.removeValue(forKey: sender) else { break }
      // A server waits an eighth of its step for the last model.
      interception.actions.append(held.hold(sending, afterMilliseconds: Int(Double(clock.milliseconds) / 10)))
    default: break
    }
    return interception
  }

  mutating func rewrite(_ action: Action) -> [Action] {
    guard let message = action.transmission?.message, let step = message.step else { return [action] }
    let configuration = setting.configuration
    let late = action.restricted(to: lateServers.contains)
    let onTime = action.restricted { !lateServers.contains($0) }
    switch message {
    case .vector(.model, _, _):
      clock.reach(step)
      return action.restricted { !victims.contains($0) && !lateServers.contains($0) }
    // Step 0 is spared, since the late servers would wait for the whole grace period of the start.
    case _ where step == 0:
      return [action]
    case .agreement:
      let delay = Int(Self.delayShare * Double(configuration.agreementDeltaMilliseconds))
      return onTime + late.map { held.hold($0, afterMilliseconds: delay) }
    case .vector where configuration.agreesOnInputs, .input:
      return onTime
    case .vector(.gatherModel, _, _):
      for server in lateServers { gatherModels[server] = action.restricted { $0 == server }.first }
      return onTime
    case .vector(.momentum, _, _):
      let work = (clock.now - models.firstAt) / .milliseconds(1)
      let delay = min(models.lag + Self.delayShare * configuration.settings.graceShare * work, Self.maxLag * work)
      return onTime + late.map { held.hold($0, afterMilliseconds: Int(delay)) }
    default:
      return [action]
    }
  }
}

/// A server that sends only the hash of its model, even when it should send the model itself. It also withholds its
/// signature of the final model, and says that it is done without showing the certificate.
struct WithheldModels: Fault {
  /// The probability that the hash is false.
  let falseShare: Float
  /// The only node that gets the certificate, if any.
  let confidant: NodeID?
  let seed: UInt64

  func rewrite(_ action: Action) -> [Action] {
    switch action {
    case .send(.vector(let kind, let step, let model), let receivers):
      var generator = SeededGenerator(seed: seed, path: [RandomPurpose.equivocation, UInt64(step)])
      let hash = generator.uniform() < falseShare ? model.hash.complement : model.hash
      let naming = Action.send(.hash(kind, step: step, hash), to: receivers)
      return naming.restricted { kind == ($0.role == .worker ? .model : .gatherModel) }
    case .send(.done, let receivers):
      let bare = Action.send(.done([]), to: receivers)
      return action.restricted { $0 == confidant } + bare.restricted { $0 != confidant }
    case .send(.input, _), .send(.statements(.finalModel, _), _), .persistStatement, .persistResult:
      return []
    default:
      return [action]
    }
  }
}

extension FaultSetting {
  var honestServers: [NodeID] { configuration.quorums.serverIDs.filter { faultPlan.faults[$0] == nil } }
}

extension FaultCatalogue {
  static let agreements: [FaultDescription] = [
    FaultDescription(
      "false-votes",
      [Parameter(name: "share", defaultValue: 0.7, explanation: "how often it deviates", range: 0...1)],
      traits: [.sendsHonestVectors],
      summary: "tries to make servers decide on different inputs",
      details: "Give this fault to a server and to workers. The server lies in its votes, relays and decisions, "
        + "differently to each server, and sends them around their deadlines or never. It also requests all vectors, "
        + "answers requests with wrong ones, and names false memories. A worker reaches only as many servers in time "
        + "as a decision needs, or one fewer."
    ) { setting in
      let share = setting.float("share")
      return setting.node.role == .server
        ? FalseVotes(share: share, configuration: setting.configuration, seed: setting.seed)
        : DisputedMomentums(share: share, setting: setting)
    },
    FaultDescription(
      "shut-out",
      [.integer("servers", 1, in: 0...1000, "how many honest servers it keeps late; 0 relies on a distant one")],
      traits: [.sendsHonestVectors],
      summary: "tries to keep honest workers out of the steps by timing",
      details:
        "Give this fault to a server and to workers. They keep the first honest server late. The server withholds "
        + "its model from the last f_w honest workers, which then have to wait for the late one."
    ) { ShutOut($0) },
    FaultDescription(
      "withheld-models", of: [.server],
      [
        Parameter(name: "share", defaultValue: 0.5, explanation: "how often the hash is false", range: 0...1),
        .integer("shows", 0, in: 0...1000, "k > 0 shows the certificate to its k-th peer alone, servers first"),
      ],
      traits: [.sendsHonestVectors],
      summary: "sends hashes, but never the models behind them",
      details: "Where servers agree on inputs, most of them send a worker only the hash of their model. This one does "
        + "so also in its turn and on request, and in gathers. It does not hand out its signature of the final model."
    ) { setting in
      let peers = [nil] + setting.configuration.quorums.peers(of: setting.node)
      let confidant = peers.dropFirst(setting.integer("shows")).first ?? nil
      return WithheldModels(falseShare: setting.float("share"), confidant: confidant, seed: setting.seed)
    },
  ]
}
