import ByzProtocol

/// Transcripts of a whole cluster: a text says what the network does, and shows what each node does.
///
/// A line such as `cluster: servers=5/1 workers=4/1` describes the run, with the settings of `Transcript`. Each line
/// `> COMMAND` is followed by the lines `< …` that it causes. A line `+ 20 ms` lets time pass, and fires timers.
///
/// | command                              | what happens                                                        |
/// | ------------------------------------ | ------------------------------------------------------------------- |
/// | `start NODES`                        | new nodes start                                                     |
/// | `crash NODES`, `restart NODES`       | nodes are killed, or start again from their disks                   |
/// | `reconnect NODES`                    | their peers get new links to them                                   |
/// | `gradient [1] at NODES`              | workers have computed the gradient that they wait for               |
/// | `deliver MESSAGES`                   | these messages arrive, but not those that they cause                |
/// | `drop MESSAGES`                      | they are lost                                                       |
/// | `delay MESSAGES`, `release`          | `stabilize` leaves such messages in flight, until `release`         |
/// | `stabilize`                          | messages arrive until none is in flight                             |
/// | `forge MESSAGE from NODE to NODES`   | a Byzantine node sends this message, such as `gatherModel 1 [1000]` |
/// | `status`                             | shows each node's generation and last report                        |
///
/// `NODES` are names, `servers`, `workers` or `all`. `MESSAGES` are chosen by their first words, senders and receivers,
/// each of which may be left out: `momentum 1 from worker-0 to servers`. A line that ends with `quietly` shows nothing.
/// A choice that matches no message is an error, so that a scenario cannot silently become another one.
extension Cluster {
  /// The text with what the nodes really do.
  static func replay(_ text: String) throws -> String {
    var lines: [String] = []
    var cluster: Cluster?
    for line in text.split(separator: "\n", omittingEmptySubsequences: false).map(String.init) {
      if line.hasPrefix("<") { continue }
      lines.append(line)
      if line.isEmpty || line.hasPrefix("#") { continue }
      if line.hasPrefix(heading) {
        let settings = try Transcript.parse(settings: String(line.dropFirst(heading.count)), line: line)
        guard settings["signed"] == nil else { throw Transcript.Malformed(line: line, reason: "clusters do not sign") }
        cluster = Cluster(try Transcript.configuration(settings, line: line))
        continue
      }
      do {
        guard let output = try cluster?.run(line) else { throw Failure(description: "no cluster yet") }
        lines += output.map { "< \($0)" }
      } catch let failure as Failure {
        throw Transcript.Malformed(line: line, reason: failure.description)
      }
    }
    return lines.joined(separator: "\n")
  }

  private static let heading = "cluster:"
  private static let quietly = " quietly"

  /// Returns what the line shows.
  private mutating func run(_ line: String) throws -> [String] {
    if line.hasSuffix(Self.quietly) {
      _ = try run(String(line.dropLast(Self.quietly.count)))
      return []
    }
    output = []
    if line.hasPrefix("+") { try wait(Transcript.parse(pause: line)) } else { try run(Words(line)) }
    return output
  }

  private mutating func run(_ words: Words) throws {
    var words = words
    switch try words.next() {
    case "start": for id in try nodes(in: &words) { try start(id) }
    case "crash": for id in try nodes(in: &words) { crash(id) }
    case "restart": for id in try nodes(in: &words) { try restart(id) }
    case "reconnect": for id in try nodes(in: &words) { try reconnect(id) }
    case "gradient":
      let gradient = try words.next(Transcript.vector)
      guard words.skip("at") else { throw Failure(description: "expected 'at'") }
      for id in try nodes(in: &words) { try finishGradient(gradient, at: id) }
    case "deliver":
      let arriving = try takeMessages(in: &words)
      try deliver(arriving)
    case "drop":
      let lost = try takeMessages(in: &words)
      output = ["\(lost.count) lost"]
    case "delay": delayed.append(try filter(in: &words))
    case "release": delayed = []
    case "stabilize": try stabilize()
    case "forge":
      let received = try Transcript.parse(event: Words(words.next(before: "to").joined(separator: " ")))
      guard case .received(let message, let sender, _) = received, words.skip("to") else {
        throw Failure(description: "expected 'forge MESSAGE from NODE to NODES'")
      }
      forge(message, from: sender, to: try nodes(in: &words))
    case "status":
      output = nodes.sorted { $0.key < $1.key }.map { "\($0) in generation \($1.session.generation): \($1.status)" }
    case let name: throw Failure(description: "no command '\(name)'")
    }
    guard words.isEmpty else { throw Failure(description: "too many words") }
  }

  private func nodes(in words: inout Words) throws -> [NodeID] {
    let quorums = configuration.quorums
    let groups = ["all": quorums.nodeIDs, "servers": quorums.serverIDs, "workers": quorums.workerIDs]
    let names = words.next(before: "to")
    guard !names.isEmpty else { throw Failure(description: "expected nodes") }
    return try names.flatMap { name -> [NodeID] in
      if let group = groups[name] { return group }
      guard let id = NodeID(name), nodes[id] != nil else { throw Failure(description: "no node '\(name)'") }
      return [id]
    }
  }

  private func filter(in words: inout Words) throws -> Filter {
    let all = configuration.quorums.nodeIDs
    var filter = Filter(words: words.next(before: "from", "to"), senders: all, receivers: all)
    if words.skip("from") { filter.senders = try nodes(in: &words) }
    if words.skip("to") { filter.receivers = try nodes(in: &words) }
    return filter
  }

  private mutating func takeMessages(in words: inout Words) throws -> [Packet] {
    let filter = try filter(in: &words)
    let chosen = take(where: filter.matches)
    guard !chosen.isEmpty else { throw Failure(description: "no such message is in flight") }
    return chosen
  }
}
