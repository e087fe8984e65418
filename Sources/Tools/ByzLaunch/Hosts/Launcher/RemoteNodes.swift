import ByzCrypto
import ByzProtocol
import ByzRunStore
import ByzSystem
import ByzText
import ByzTopology
import Foundation

/// Nodes on other hosts. Their files are copied to the local run directory.
///
/// It performs the actions of a `LaunchMachine`. Every command is a goal for that machine, and a call of `settle`.
package final class RemoteNodes {
  /// What hosts need for a new launch.
  package struct Orders {
    let upload: Upload
    let keys: [NodeID: SecretKey]
    let preflight: PreflightResults?

    /// - Parameter preflight: hosts without a result in it have their preflight first.
    package init(_ upload: Upload, keys: [NodeID: SecretKey] = [:], after preflight: PreflightResults? = nil) {
      self.upload = upload
      self.keys = keys
      self.preflight = preflight
    }

    func hasPassed(_ host: RemoteHost) -> Bool { preflight?.unreachable.contains { $0.host == host } == false }
  }

  let topology: Topology
  let directory: RunDirectory
  var record: LaunchRecord
  let display: Display
  private(set) var machine: LaunchMachine
  /// In the order of `machine.hosts`.
  let contacts: [HostContact]
  /// Nil unless the nodes are watched.
  var log: OutageLog?
  private let program: HostProgram
  private let orders: Orders?

  /// - Parameter orders: nil if an earlier launcher has started the nodes.
  /// - Throws: if another process follows the run.
  package init(
    _ topology: Topology, in directory: RunDirectory, _ record: LaunchRecord, program: HostProgram,
    orders: Orders? = nil, display: Display
  ) throws {
    self.topology = topology
    self.directory = directory
    self.record = record
    self.program = program
    self.orders = orders
    self.display = display
    contacts = (record.hosts + record.previousHosts.map(\.host)).map(HostContact.init)
    let members = record.hosts.map { host in
      var view = HostView(nodes: host.nodes, mayRun: orders == nil, hasLaunch: orders == nil)
      view.wasFetched = record.fetchedHosts.contains(host.label)
      view.hasPassed = orders?.hasPassed(host) == true
      // It has had its attempts in the preflight.
      if orders?.preflight != nil && !view.hasPassed { view.failures = LaunchMachine.attempts - 1 }
      return view
    }
    machine = LaunchMachine(
      hosts: members + record.previousHosts.map { HostView(nodes: [], mayRun: $0.mayRun, hasLaunch: true) },
      launchedAt: record.launchedAt, of: topology, isDetached: record.isDetached)
    try directory.lockForFollowing()
    // A closed connection must not end the launcher.
    signal(SIGPIPE, SIG_IGN)
  }

  var now: Int { MonotonicTime.now.milliseconds }

  var hosts: [(contact: HostContact, view: HostView)] { Array(zip(contacts, machine.hosts)) }

  /// The names of these hosts, for a message.
  func names(where isIncluded: (HostView) -> Bool) -> String {
    hosts.filter { isIncluded($0.view) }.map(\.contact.host.name).joined(separator: ", ")
  }

  func pursue(_ goal: LaunchGoal) {
    let sent = orders.map { record.hosts.count * ($0.upload.bytes + (program.bundle?.archive.count ?? 0)) / 1_250 }
    let transfer =
      switch goal {
      case .checked, .running: sent ?? 0
      case .stopped: topology.fetchMilliseconds
      case .known, .removed: 0
      }
    machine.pursue(goal, transfer: transfer, at: now)
  }

  /// Works until all hosts have reached the goal, or have had their time. Returns false if `isCancelled` before.
  ///
  /// - Parameter activity: what the progress line calls it.
  func settle(_ activity: String, unless isCancelled: () -> Bool) -> Bool {
    var isShown = false
    while !machine.isSettled(at: now) && !isCancelled() {
      if now - machine.since > 1_000 {
        isShown = true
        display.show(progress: "\(activity): waiting for \(names { machine.awaits($0, at: now) })")
      }
      wait()
    }
    if isShown {
      display.show(progress: "\(activity): \(isCancelled() ? "interrupted" : "done")", isMilestone: true)
      display.finish()
    }
    return !isCancelled()
  }

  package func wait(milliseconds: Int = Display.refreshMilliseconds) {
    let deadline = now + milliseconds
    let known = exits.count
    let reached = machine.hosts.map(\.reachedAt)
    // What has arrived meanwhile is read first. Otherwise a busy launcher would take hosts for silent.
    var timeout = 0
    repeat {
      exchange(waiting: timeout)
      report()
      while case let actions = machine.actions(at: now), !actions.isEmpty {
        for (index, action) in actions { perform(action, on: index) }
      }
      timeout = deadline - now
    } while timeout > 0 && exits.count == known && machine.hosts.map(\.reachedAt) == reached
  }

  private func exchange(waiting milliseconds: Int) {
    var interests = contacts.flatMap { $0.connection?.pollDescriptors ?? [] }
    _ = poll(&interests, nfds_t(interests.count), Int32(milliseconds))
    for (index, contact) in contacts.enumerated() {
      for event in contact.work() {
        machine.note(event, of: index, at: now)
        if case .active = event, machine.hosts[index].isSeen { contact.seenAt = Date().timeIntervalSince1970 }
      }
    }
  }

  private func perform(_ action: LaunchMachine.Action, on index: Int) {
    let contact = contacts[index]
    switch action {
    case .connect(let withOrder):
      machine.note(.opened, of: index, at: now)
      contact.connection?.reap()
      do {
        contact.connection = try connect(to: contact.host, withOrder: withOrder)
        contact.failure = nil
      } catch {
        contact.failure = "\(error)"
        machine.note(.lost, of: index, at: now)
      }
    case .apply(let desired):
      contact.connection?.apply(desired)
      machine.note(.applied, of: index, at: now)
    case .close(let reason):
      contact.connection?.disconnect()
      contact.failure = "\(reason) (\(program.command(for: contact.host, of: record).shown))"
      machine.note(.lost, of: index, at: now)
    }
  }

  private func connect(to host: RemoteHost, withOrder: Bool) throws -> HostConnection {
    var requests: [Data] = []
    if withOrder, let orders {
      let keys = orders.keys.filter { host.nodes.contains($0.key) }.map { ("\($0)", $1.text) }
      requests = try orders.upload.requests(for: host, of: record, withPreflight: !orders.hasPassed(host))
      requests.append(Data(try HostFrame.encode(HostRequest.keys(Dictionary(uniqueKeysWithValues: keys)))))
    }
    return try HostConnection(
      host, command: program.command(for: host, of: record), sending: requests, archive: program.bundle?.archive,
      files: HostFiles(of: host.nodes, in: directory, topology), log: directory.log(of: host))
  }

  private func report() {
    guard var log else { return }
    for (contact, view) in hosts where !view.hasLeft {
      for message in contact.news(view, in: machine, log: &log, at: now) { display.show(message) }
    }
    log.save(now: Date().timeIntervalSince1970)
    self.log = log
  }

  /// - Parameter isOnPurpose: whether the time until the next `follow` is not an outage.
  func disconnect(isOnPurpose: Bool = true) {
    log?.save(now: Date().timeIntervalSince1970, isLeaving: isOnPurpose)
    let connections = contacts.compactMap(\.connection)
    for connection in connections { connection.disconnect() }
    // Slurm records a step that is ended by a signal as cancelled.
    for (contact, view) in hosts where view.hasEnded && !record.isDetached {
      contact.connection?.process.wait(atMostMilliseconds: 500)
    }
    ChildProcess.end(connections.map(\.process), signal: SIGTERM, timeout: 2_000, wake: DispatchSemaphore(value: 0))
  }
}

extension RemoteNodes: NodeGroup {
  /// Does nothing, since `wait` returns often enough.
  package var waker: @Sendable () -> Void { {} }

  package func start() {
    log = OutageLog(in: directory, now: Date().timeIntervalSince1970)
    pursue(.running)
  }

  package var exits: [NodeID: NodeExit] {
    var exits: [NodeID: NodeExit] = [:]
    for (contact, view) in hosts {
      let isLost = machine.isLost(view, at: now)
      for node in view.nodes {
        exits[node] = view.nodeExit(said: contact.connection?.files.exits[node], on: contact.host.name, isLost: isLost)
      }
    }
    return exits
  }

  package var transferring: Set<NodeID> {
    let sending = hosts.filter { contact, view in
      view.isTalking(at: now) && (contact.connection?.isSendingCheckpoints == true || view.hasLaunch && !view.isSeen)
    }
    return Set(sending.flatMap(\.view.nodes))
  }

  package var unreachable: Set<NodeID> {
    Set(machine.hosts.filter { $0.mayRun && $0.isUnreachable(at: now) && !$0.isTalking(at: now) }.flatMap(\.nodes))
  }

  package var outages: [Outage] { log?.outages(now: Date().timeIntervalSince1970) ?? [] }

  package func stop(immediately: Bool) {
    if machine.desired.goal != .stopped { stopAndFetch() }
    showWhatIsLeft()
    disconnect()
  }
}

extension HostView {
  /// How a node ended; nil while it runs or may run.
  ///
  /// - Parameter said: the exit in the node's files.
  func nodeExit(said: NodeExit?, on name: String, isLost: Bool) -> NodeExit? {
    // A host that shuts down stops its nodes, or makes them fail. They are started again when it is back.
    let isCurrent = isSeen && status?.phase != .down && status?.phase != .starting && said != .stopped
    if let said, said.isFinal, said.outlastsReboot || isCurrent || isLost || hasEnded { return said }
    if hasEnded { return .unknown("its host \(name) did not report how it ended") }
    if isLost { return .unknown("its host \(name) is lost") }
    return said?.isReturning == true ? said : nil
  }
}
