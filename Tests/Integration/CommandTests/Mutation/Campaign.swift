import ByzCrypto
import ByzProtocol
import ByzTransport
import Foundation
import Synchronization
import TestSupport

@testable import CommandSupport

/// Peers that run plans against the nodes of a run, several in parallel.
final class Campaign: Sendable {
  /// Settings from the environment.
  struct Settings {
    let seed: UInt64
    let seconds: Int
    /// The file that records all connections.
    let journal: String
    /// The connections to repeat; nil to continue with new ones.
    let connections: [Int]?

    /// - Parameter name: distinguishes journals with the same seed.
    init(_ name: String) {
      let environment = ProcessInfo.processInfo.environment
      seed = testSeed
      seconds = environment["BYZSGD_MUTATION_SECONDS"].flatMap { Int($0) } ?? 6
      journal = "\(NSTemporaryDirectory())byzsgd-mutation-\(seed)-\(name).txt"
      connections = environment["BYZSGD_MUTATION_CONNECTIONS"].map { $0.split(separator: ",").compactMap { Int($0) } }
    }
  }

  private struct State {
    var next = 0
    var isOver = false
    var journal: [String] = []
    /// Connections that stay open, the oldest first.
    var open: [TCPConnection] = []
  }

  private static let threadCount = 16
  /// A dialing node does not reconnect while its connection stays open.
  private let maxOpen: Int

  private let settings: Settings
  private let codec: Codec
  /// The nodes that the test plays, and their keys if there are any.
  private let played: [(node: NodeID, key: SecretKey?)]
  private let targets: [(port: Int, key: PublicKey?)]
  private let journal: FileHandle?
  private let state = Mutex(State())
  private let done = DispatchGroup()

  /// - Parameter first: the number of the first connection.
  init(_ settings: Settings, against victims: Victims, from first: Int, maxOpen: Int) throws {
    self.settings = settings
    self.maxOpen = maxOpen
    state.withLock { $0.next = first }
    codec = victims.codec
    let hasKeys = victims.topology.security == .curve
    played = try Victims.played.map { ($0, hasKeys ? try victims.secretKey(of: $0) : nil) }
    targets = try (1..<5).map {
      (victims.port(of: $0), hasKeys ? try victims.secretKey(of: .server($0)).publicKey : nil)
    }
    if first == 0 { try Data().write(to: URL(filePath: settings.journal)) }
    journal = FileHandle(forWritingAtPath: settings.journal)
    _ = try journal?.seekToEnd()
  }

  /// Dials servers, with the keys of workers.
  func dial() {
    let workers = played.filter { $0.node.role == .worker }
    perform { [self] number in
      let plan = Plan(seed: settings.seed, connection: number, identities: workers.count, targets: targets.count)
      let (port, publicKey) = targets[plan.target]
      // Nodes need a moment to start.
      guard let connection = retried({ TCPConnection(to: port) }) else { return }
      let (node, key) = workers[plan.identity ?? 0]
      let keys = key.map { (own: plan.identity == nil ? SecretKey() : $0, other: publicKey) }
      run(plan, number, as: node, ZMTPPeer(.dialing, over: connection, keys: keys), connection)
    }
  }

  /// Accepts connections in place of a server.
  func listen(at port: Int) {
    guard let listener = TCPConnection(listeningAt: port) else { return }
    perform { [self] number in
      guard let connection = retried({ listener.accepted() }) else { return }
      let plan = Plan(seed: settings.seed, connection: number, identities: 1, targets: 1)
      let (node, key) = played[0]
      let keys = key.map { (own: plan.identity == nil ? SecretKey() : $0, other: nil as PublicKey?) }
      run(plan, number, as: node, ZMTPPeer(.listening, over: connection, keys: keys), connection)
    }
  }

  private func perform(_ act: @escaping @Sendable (Int) -> Void) {
    for _ in 0..<Self.threadCount {
      done.enter()
      Thread.detachNewThread { [self] in
        // Applies to this thread.
        setpriority(__priority_which_t(PRIO_PROCESS.rawValue), 0, 19)
        while let number = next() { act(number) }
        done.leave()
      }
    }
  }

  /// Repeats `attempt` until it succeeds; nil if the campaign ends before.
  private func retried(_ attempt: () -> TCPConnection?) -> TCPConnection? {
    while !state.withLock(\.isOver) {
      if let connection = attempt() { return connection }
      poll(nil, 0, 20)
    }
    return nil
  }

  private func next() -> Int? {
    state.withLock { state in
      guard !state.isOver else { return nil }
      state.next += 1
      return settings.connections.map { $0[state.next % $0.count] } ?? state.next
    }
  }

  private func run(_ plan: Plan, _ number: Int, as node: NodeID, _ peer: ZMTPPeer, _ connection: TCPConnection) {
    note("\(number) begins: \(plan)")
    var runner = PlanRunner(plan, as: codec.with(node: node), peer, seed: settings.seed, connection: number)
    let result = runner.run()
    note("\(number) ends: \(result)")
    guard plan.end == .stay else { return }
    state.withLock { state in
      state.open.append(connection)
      if state.open.count > maxOpen { state.open.removeFirst() }
    }
  }

  private func note(_ line: String) {
    state.withLock { state in
      state.journal = state.journal.suffix(60) + [line]
      try? journal?.write(contentsOf: Data((line + "\n").utf8))
    }
  }

  /// Ends all peers. Returns the number of the next connection, and the last actions.
  func stop() -> (next: Int, actions: String) {
    state.withLock { $0.isOver = true }
    done.wait()
    return state.withLock { state in
      state.open = []
      return (state.next, state.journal.joined(separator: "\n"))
    }
  }
}
