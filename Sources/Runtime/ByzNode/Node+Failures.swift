import ByzAdversary
import ByzProtocol
import ByzRunStore
import ByzSystem
import ByzTransport
import Foundation

/// The failures that a topology plans for this node, or that `byzsgd inject` asks for.
extension Node {
  /// How long the links get to send what the node has said before it ends. If all nodes fail at one step, each needs
  /// the others' last messages to reach it.
  private static let flushSeconds = 0.05

  private var now: Duration { started.duration(to: .now) }

  /// Takes over the failures of earlier processes, so that none begins again. One of the links lasts for the rest of
  /// its time if the topology still has it. Those of `byzsgd inject` have ended with their process.
  func continueFailures() {
    guard topology.faults[id] != nil else { return }
    for begun in directory.readAccount(of: id, in: topology, last: .max).failures where failures.skip(begun.failure) {
      let age = Duration.seconds(max(0, Date().timeIntervalSince1970 - begun.time))
      let isOver = begun.failure.milliseconds.map { age >= .milliseconds($0) } ?? false
      if !isOver { failures.begin(begun.failure, at: now - age) }
    }
  }

  /// Posts `NodeEvent.injection` at each signal of `byzsgd inject`, until the result is cancelled.
  func watchInjections() -> any DispatchSourceSignal {
    let source = DispatchSource.makeSignalSource(signal: RunDirectory.injectionSignal, queue: .global())
    source.setEventHandler { [mailbox] in mailbox.post(.injection) }
    source.resume()
    return source
  }

  /// Begins the failure that `byzsgd inject` has left. Removing its file tells the command that the node has read it.
  func takeInjection() throws {
    let path = directory.injection(of: id)
    guard lifecycle.isActive, let data = directory.read(path, atMost: NodeFile.injection.limit(in: topology)) else {
      return
    }
    guard let failure = try? JSON.value(InjectedFailure.self, in: data), failure.isValid else {
      return log.throttled(.warning, "\(path) does not have a valid failure; ignored")
    }
    guard announce(failure) else { return }
    unlink(path)
    try begin(failure)
  }

  func beginDueFailures() throws {
    while lifecycle.isActive, let failure = failures.takeDue() {
      if announce(failure) { try begin(failure) }
    }
  }

  /// Returns false if the failure cannot be recorded. It must not begin then, since the next process would repeat it.
  private func announce(_ failure: InjectedFailure) -> Bool {
    guard directory.record(StatusEvent(.injected, failure: failure), of: id) else {
      log.throttled(.warning, "the failure \(failure) does not happen, since events.jsonl cannot be written")
      return false
    }
    logger.notice("the injected failure \(failure) begins at step \(record.step)")
    return true
  }

  private func begin(_ failure: InjectedFailure) throws {
    guard failure.endsProcess || failure.kind == .pause else { return failures.begin(failure, at: now) }
    try sendHeldMessages()
    guard failure.endsProcess else {
      do { try pauseProcess(forMilliseconds: failure.milliseconds ?? 1) } catch { logger.warning("\(error)") }
      directory.record(StatusEvent(.continued), of: id)
      return
    }
    Thread.sleep(forTimeInterval: Self.flushSeconds)
    guard failure.kind == .restart else { exitAsCrashed() }
    kill(getpid(), SIGKILL)
    // The first process of a container cannot kill itself.
    _exit(ExitStatus.temporary)
  }

  /// Sends a message, as far as the failures of the links permit.
  func transmit(_ sending: Action) throws {
    for action in failures.transmit(sending, at: now) { try send(action) }
  }

  func sendHeldMessages() throws { for action in failures.takeHeld() { try send(action) } }

  /// The time until a delayed message is due or a failure ends; nil if neither will happen.
  var millisecondsToNextFailureEvent: Int? {
    failures.nextTime.map { max(0, Int((($0 - now) / .milliseconds(1)).rounded(.up))) }
  }

  func advanceFailures() throws {
    let (due, reconnected) = failures.advance(to: now)
    for action in due { try send(action) }
    for peer in reconnected where lifecycle.isActive { try handle(LinkStatus.reconnected(peer)) }
  }

  private func send(_ action: Action) throws {
    switch action {
    case .send(let message, let receivers): try links.send(message, nil, to: receivers)
    case .forward(let message, let signed, let receivers): try links.send(message, signed, to: receivers)
    case .garble(let message, let receivers, let damages):
      try (links as? Transport)?.garble(message, to: receivers, damages)
    default: preconditionFailure("only messages pass through the links")
    }
  }
}
