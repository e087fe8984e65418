import ByzCrypto
import ByzProtocol
import ByzTransport
import Testing

/// Peers that misuse connections, with and without protected links. Honest nodes are not affected, and memory stays
/// bounded.
@Suite(.timeLimit(.minutes(10))) struct HostileConnectionTests {
  private func exchange(_ server: TestNode, _ worker: TestNode, step: Int) throws {
    let momentum = Message.vector(.momentum, step: step, vector(1))
    try worker.send(momentum, to: server.id)
    #expect(try run(server, worker) { server.has(momentum, from: worker.id) })
    try server.send(.vector(.model, step: step, vector(2)), to: worker.id)
    #expect(
      try run(server, worker) { worker.has(.vector(.model, step: step, vector(2)), from: server.id) })
  }

  private func port(of server: Int, in network: TestNetwork) throws -> UInt16 {
    try #require(network.address(of: server).split(separator: ":").last.flatMap { UInt16($0) })
  }

  @Test func randomBytesOnAProtectedPort() throws {
    let network = try TestNetwork(.tcp, hasKeys: true)
    let server = try network.node(.server(0))
    let worker = try network.node(.worker(0))
    let sockets = try (0..<30).map { round in
      let socket = try TCPSocket(connectingTo: port(of: 0, in: network))
      socket.send((0..<300).map { UInt8(truncatingIfNeeded: $0 &* 31 &+ round &* 17) })
      return socket
    }
    try exchange(server, worker, step: 0)
    #expect(
      try run(server, worker) {
        sockets.allSatisfy { $0.hasEnded() } && server.refused("nothingValid") == 30
      })
    try exchange(server, worker, step: 1)
  }

  @Test(arguments: [false, true]) func halfOpenConnectionsByTheHundred(hasKeys: Bool) throws {
    let network = try TestNetwork(.tcp, hasKeys: hasKeys)
    let server = try network.node(.server(0))
    let worker = try network.node(.worker(0))
    try exchange(server, worker, step: 0)
    let port = try port(of: 0, in: network)
    var silent: [TCPSocket] = []
    for step in 1...8 {
      for _ in 0..<50 { silent.append(try TCPSocket(connectingTo: port)) }
      try exchange(server, worker, step: step)
    }
    // Only 256 stay, and peers still find room.
    #expect(try run(server, worker) { silent.count { $0.hasEnded() } >= 400 - 256 })
    #expect(server.refused("tooManyUnknown") >= 400 - 256)
    let late = try network.node(.worker(1))
    try exchange(server, late, step: 20)
    #expect(worker.transport.counters.dropped.isEmpty)
  }

  /// A relay delays the hello of a worker that has shown its key, while outsiders connect from the same address.
  @Test func aFloodDoesNotCloseAnAuthenticatedConnection() throws {
    let entrance = try TCPSocket(listeningOn: 0)
    let network = try TestNetwork(.tcp, hasKeys: true, relay: entrance.port())
    let server = try network.node(.server(0))
    let worker = try network.node(.worker(0))
    let bind = try #require(network.endpoints[.server(0)]?.bind?.split(separator: ":").last.flatMap { UInt16($0) })
    var pair: (near: TCPSocket, far: TCPSocket)?
    var answers: [UInt8] = []
    #expect(
      try run(server, worker) {
        if let near = try entrance.accepted() { pair = (near, try TCPSocket(connectingTo: bind)) }
        guard let (near, far) = pair else { return false }
        far.send(near.takeAll())
        let answer = far.takeAll()
        near.send(answer)
        answers += answer
        return answers.contains(Array("\u{5}READY".utf8))
      })
    let far = try #require(pair).far
    var flood: [TCPSocket] = []
    // Only on a very busy host does the worker's time for a hello pass first.
    var isLate: Bool { server.refused("silent") > 0 }
    while server.refused("tooManyUnknown") < 1_000, !isLate {
      flood.removeAll { $0.hasEnded() }
      for _ in flood.count..<400 {
        flood.append(try TCPSocket(connectingTo: bind))
        flood.last?.send([0xFF])
      }
      try server.poll()
    }
    #expect(!far.hasEnded() || isLate)
  }

  /// libzmq does not bound the frames of a message.
  @Test func aMessageThatNeverEndsIsCutOff() throws {
    let network = try TestNetwork(.tcp)
    let server = try network.node(.server(0))
    let worker = try network.node(.worker(0))
    let endless = try TCPSocket(connectingTo: port(of: 0, in: network))
    try endless.shakeHands(with: server)
    // Frames of one byte, each with the flag for more.
    let frames = [UInt8]((0..<5_000).flatMap { _ in [1, 1, 65] as [UInt8] })
    var sent = 0
    #expect(
      try run(server, worker) {
        endless.send(frames)
        sent += frames.count
        return endless.hasEnded()
      })
    #expect(server.refused("endlessMessage") == 1)
    #expect(sent > 65_536 && sent < 512 << 20)
    try exchange(server, worker, step: 0)
  }

  /// A Byzantine server attacks the nodes that connect to it.
  @Test func aServerThatNeverEndsItsMessageIsCutOff() throws {
    let network = try TestNetwork(.tcp)
    let worker = try network.node(.worker(0))
    let listener = try TCPSocket(listeningOn: port(of: 0, in: network))
    var accepted: TCPSocket?
    #expect(
      try run(worker) {
        accepted = try listener.accepted()
        return accepted != nil
      })
    let endless = try #require(accepted)
    try endless.shakeHands(with: worker)
    let frames = [UInt8]((0..<5_000).flatMap { _ in [1, 1, 65] as [UInt8] })
    #expect(
      try run(worker) {
        endless.send(frames)
        return endless.hasEnded()
      })
    #expect(worker.dropped("server-0", "endlessMessage") == 1)
  }

  /// Complete messages are not cut off, however many and large they are.
  @Test func manyWholeMessagesPass() throws {
    let network = try TestNetwork(.tcp, dimension: 100_000, hasKeys: true)
    let server = try network.node(.server(0))
    let worker = try network.node(.worker(0))
    for step in 0..<60 {
      let momentum = Message.vector(.momentum, step: step, vector(Float(step), count: 100_000))
      try worker.send(momentum, to: server.id)
      #expect(try run(server, worker) { server.has(momentum, from: worker.id) })
    }
    #expect(server.transport.counters.dropped.isEmpty)
  }

  /// Also for peers with a valid key.
  @Test func hugeFramesOfAPeer() throws {
    let network = try TestNetwork(.tcp, hasKeys: true)
    let server = try network.node(.server(0))
    let worker = try network.node(.worker(0))
    let key = try #require(network.secrets[.server(0)]).publicKey
    let huge = try RawPeer(connectingTo: network.address(of: 0), as: network.secrets[.worker(1)], to: key)
    huge.send(network.codec(.worker(1)).header(of: .request(.model, step: 0)))
    #expect(try run(server, worker) { server.has(.request(.model, step: 0), from: .worker(1)) })
    huge.send([UInt8](repeating: 7, count: 1 << 20))
    try exchange(server, worker, step: 0)
    // A frame of 2 GB during the handshake.
    let greeting =
      [0xFF, 0, 0, 0, 0, 0, 0, 0, 1, 0x7F, 3, 0] + Array("CURVE".utf8) + [UInt8](repeating: 0, count: 47)
    let stranger = try TCPSocket(connectingTo: port(of: 0, in: network))
    stranger.send(greeting)
    stranger.send(frameStart(2 << 30).enumerated().map { $0 == 0 ? 6 : $1 })
    stranger.send([UInt8](repeating: 7, count: 1000))
    #expect(try run(server, worker) { stranger.hasEnded() })
    try exchange(server, worker, step: 1)
    #expect(server.received.count == 3)
  }

  /// Handshakes have a time limit, even if bytes keep arriving.
  @Test func slowHandshakesAreCutOff() throws {
    let network = try TestNetwork(.tcp, hasKeys: true)
    let server = try network.node(.server(0))
    let worker = try network.node(.worker(0))
    let slow = try TCPSocket(connectingTo: port(of: 0, in: network))
    // A valid greeting, byte by byte.
    var greeting = [0xFF, 0, 0, 0, 0, 0, 0, 0, 1, 0x7F, 3, 0] + Array("CURVE".utf8) + [UInt8](repeating: 0, count: 47)
    let start = ContinuousClock.now
    #expect(
      try run(server, worker) {
        if ContinuousClock.now - start > .milliseconds(200 * (65 - greeting.count)) {
          slow.send([greeting.removeFirst()])
        }
        return slow.hasEnded() && server.refused("nothingValid") == 1
      })
    #expect(greeting.count > 20)
    try exchange(server, worker, step: 0)
  }

  /// A relay sends everything twice. The nonces of CURVE frames must grow.
  @Test func replayedFramesEndTheConnection() throws {
    let entrance = try TCPSocket(listeningOn: 0)
    let network = try TestNetwork(.tcp, hasKeys: true, relay: entrance.port())
    let server = try network.node(.server(0))
    let worker = try network.node(.worker(0))
    let bind = try #require(network.endpoints[.server(0)]?.bind?.split(separator: ":").last.flatMap { UInt16($0) })
    var pairs: [(near: TCPSocket, far: TCPSocket)] = []
    var isReplaying = false
    func relay() throws {
      if let near = try entrance.accepted() { pairs.append((near, try TCPSocket(connectingTo: bind))) }
      for (near, far) in pairs {
        let bytes = near.takeAll()
        if !bytes.isEmpty { far.send(isReplaying ? bytes + bytes : bytes) }
        let answer = far.takeAll()
        if !answer.isEmpty { near.send(answer) }
      }
    }
    try worker.send(.request(.model, step: 0), to: server.id)
    #expect(
      try run(server, worker) {
        try relay()
        return server.has(.request(.model, step: 0), from: .worker(0))
      })
    isReplaying = true
    try worker.send(.request(.model, step: 1), to: server.id)
    #expect(
      try run(server, worker) {
        try relay()
        return pairs[0].far.hasEnded()
      })
    #expect(server.received.count { $0.message == .request(.model, step: 1) } <= 1)
    // A new connection works.
    isReplaying = false
    pairs.removeAll()
    #expect(
      try run(server, worker) {
        try relay()
        try worker.send(.request(.model, step: 2), to: server.id)
        return server.has(.request(.model, step: 2), from: .worker(0))
      })
  }
}
