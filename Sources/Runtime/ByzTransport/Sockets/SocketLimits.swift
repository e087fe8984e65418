import CZeroMQ

/// Bounds on the messages that libzmq holds for one peer.
struct SocketLimits {
  /// In bytes. libzmq disconnects a peer that announces a larger frame, before it allocates memory.
  let maxFrameBytes: Int
  /// The most messages in each direction. Others wait in the sender's `Outbox`, where newer ones replace older ones.
  let queuedMessages: Int
  let isProtected: Bool
  /// Whether libzmq queues any number of received messages. Only for sockets that are always read: `Connections` then
  /// closes connections that send too much.
  ///
  /// With a bound, libzmq stops reading when the queue is full. If the connection then fails while a heartbeat waits,
  /// libzmq 4.3.4 aborts the process.
  var hasUnboundedReceiveQueue = false
  /// The most messages with vectors that a peer sends before this node has read its hello.
  var firstVectors = 2

  static let connectMilliseconds: Int32 = 2_000
  static let lingerMilliseconds: Int32 = 1_000
  /// How long sent bytes may stay without an acknowledgement.
  static let unacknowledgedMilliseconds: Int32 = 5_000
  /// libzmq's limit includes CURVE's overhead and handshake.
  private static let boxOverhead = 64
  private static let maxCommandBytes = 2048

  func apply(to socket: ZeroMQSocket) throws {
    let largest = isProtected ? max(maxFrameBytes + Self.boxOverhead, Self.maxCommandBytes) : maxFrameBytes
    try socket.set(ZMQ_MAXMSGSIZE, to: Int64(largest))
    try socket.set(ZMQ_SNDHWM, to: Int32(queuedMessages))
    try socket.set(ZMQ_RCVHWM, to: Int32(hasUnboundedReceiveQueue ? 0 : queuedMessages))
    try socket.set(ZMQ_LINGER, to: Self.lingerMilliseconds)
    try socket.set(ZMQ_RECONNECT_IVL, to: Int32(50))
    try socket.set(ZMQ_RECONNECT_IVL_MAX, to: Int32(1_000))
    try socket.set(ZMQ_HANDSHAKE_IVL, to: Int32(5_000))
    // Connections to a lost host are closed and retried within seconds, not minutes. The kernel sends the heartbeats,
    // because libzmq 4.3.4 can abort the process with its own (ZMQ_HEARTBEAT_IVL) when a peer is slow (libzmq issues
    // 3937 and 4364).
    try socket.set(ZMQ_CONNECT_TIMEOUT, to: Self.connectMilliseconds)
    try socket.set(ZMQ_TCP_MAXRT, to: Self.unacknowledgedMilliseconds)
    try socket.set(ZMQ_TCP_KEEPALIVE, to: Int32(1))
    try socket.set(ZMQ_TCP_KEEPALIVE_IDLE, to: Int32(5))
    try socket.set(ZMQ_TCP_KEEPALIVE_INTVL, to: Int32(2))
    try socket.set(ZMQ_TCP_KEEPALIVE_CNT, to: Int32(3))
    // Leaves room for honest peers in a flood of connections.
    try socket.set(ZMQ_BACKLOG, to: Int32(1_024))
    try socket.set(ZMQ_IPV6, to: Int32(1))
  }
}
