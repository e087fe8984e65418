import ByzNumerics
import CZeroMQ
import Foundation
import Synchronization
import Testing

@testable import ByzTransport

/// Processes can get signals at any moment, for example when a child exits.
@Suite(.serialized, .timeLimit(.minutes(10))) struct SignalTests {
  private final class Flag: Sendable {
    let isUp = Atomic(false)
  }

  /// Runs `body` under constant signals.
  private func inAStorm(_ body: () throws -> Void) rethrows {
    signal(SIGUSR1) { _ in }
    // Test threads block signals by default.
    var signals = sigset_t()
    var previous = sigset_t()
    sigemptyset(&signals)
    sigaddset(&signals, SIGUSR1)
    pthread_sigmask(SIG_UNBLOCK, &signals, &previous)
    let thread = pthread_self()
    let isOver = Flag()
    let storm = Thread { while !isOver.isUp.load(ordering: .relaxed) { pthread_kill(thread, SIGUSR1) } }
    storm.start()
    defer {
      isOver.isUp.store(true, ordering: .relaxed)
      while !storm.isFinished { sched_yield() }
      pthread_sigmask(SIG_SETMASK, &previous, nil)
    }
    try body()
  }

  @Test func messagesComeAndGo() throws {
    let network = try TestNetwork(.ipc)
    let server = try network.node(.server(0))
    let worker = try network.node(.worker(0))
    try inAStorm {
      for step in 0..<200 {
        try worker.send(.vector(.momentum, step: step, vector(1)), to: server.id)
        try #require(try run(server, worker) { server.received.count == step + 1 }, "step \(step)")
        try server.send(.vector(.model, step: step, vector(1)), to: worker.id)
        try #require(try run(server, worker) { worker.received.count == step + 1 }, "step \(step)")
      }
    }
    #expect(server.transport.counters.dropped.isEmpty && worker.transport.counters.dropped.isEmpty)
  }

  /// libzmq checks for signals at every hundredth frame, also within messages.
  @Test func messagesStayWhole() throws {
    let context = try ZeroMQContext()
    let sender = try ZeroMQSocket(ZMQ_DEALER, in: context)
    let receiver = try ZeroMQSocket(ZMQ_DEALER, in: context)
    for socket in [sender, receiver] {
      for option in [ZMQ_SNDHWM, ZMQ_RCVHWM, ZMQ_LINGER] { try socket.set(option, to: Int32(0)) }
    }
    try receiver.bind(to: "inproc://storm")
    try sender.connect(to: "inproc://storm")
    let message = try OutgoingMessage(header: [1, 2, 3], payload: SharedBytes([4, 5]))
    var lengths: [[Int]] = []
    try inAStorm {
      for _ in 0..<5_000 {
        #expect(try sender.send(message) == .sent)
      }
      while let frames = try receiver.receive(atMost: 3) { lengths.append(frames.map(\.bytes.count)) }
    }
    #expect(lengths.count == 5_000 && Set(lengths) == [[3, 2]])
  }
}
