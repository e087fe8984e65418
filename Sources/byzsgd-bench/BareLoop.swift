import ByzSystem
import CZeroMQ
import Foundation

/// Measures libzmq on this host: one socket sends and one receives, each with its own context and thread.
struct BareLoop {
  let address: String
  /// Bytes per frame.
  let frame: Int

  /// Enough frames of `bytes` for a measurement that takes a moment.
  static func count(ofFrames bytes: Int) -> Int { min(max(64_000_000 / bytes, 16), 2_000) }

  /// Seconds per frame, without the first frames, which wait for the connection.
  func secondsPerFrame(_ count: Int) throws -> Double {
    let sending = try Socket(ZMQ_PUSH)
    let receiving = try Socket(ZMQ_PULL)
    // Frames take microseconds. The timeout turns a hang into an error.
    zmq_setsockopt(receiving.raw, ZMQ_RCVTIMEO, [10_000 as Int32], MemoryLayout<Int32>.size)
    guard zmq_bind(sending.raw, address) == 0 else { throw libzmqFailure("listen on \(address)") }
    guard zmq_connect(receiving.raw, address) == 0 else { throw libzmqFailure("connect to \(address)") }
    let warmUp = 8
    // Without a copy, as in `Transport`.
    let memory = UnsafeMutableRawPointer.allocate(byteCount: frame, alignment: 64)
    defer { memory.deallocate() }
    memory.initializeMemory(as: UInt8.self, repeating: 1, count: frame)
    nonisolated(unsafe) let bytes = memory
    let isSent = DispatchSemaphore(value: 0)
    Thread.detachNewThread { [frame] in
      for _ in 0..<warmUp + count {
        var message = zmq_msg_t()
        zmq_msg_init_data(&message, bytes, frame, { _, _ in }, nil)
        zmq_msg_send(&message, sending.raw, 0)
      }
      isSent.signal()
    }
    var start = Timing.now
    for index in 0..<warmUp + count {
      if index == warmUp { start = Timing.now }
      var message = zmq_msg_t()
      zmq_msg_init(&message)
      defer { zmq_msg_close(&message) }
      guard zmq_msg_recv(&message, receiving.raw, 0) == Int32(frame) else { throw libzmqFailure("receive a frame") }
    }
    let seconds = Timing.now - start
    isSent.wait()
    return seconds / Double(count)
  }

  /// A socket with its own context, and so its own I/O thread.
  private final class Socket: @unchecked Sendable {  // Safe: only one thread uses it after the other has made it.
    private let context: UnsafeMutableRawPointer
    let raw: UnsafeMutableRawPointer

    init(_ type: Int32) throws {
      guard let context = zmq_ctx_new() else { throw libzmqFailure("create a context") }
      guard let raw = zmq_socket(context, type) else {
        zmq_ctx_term(context)
        throw libzmqFailure("create a socket")
      }
      self.context = context
      self.raw = raw
    }

    deinit {
      zmq_close(raw)
      zmq_ctx_term(context)
    }
  }
}

private func libzmqFailure(_ action: String) -> Failure {
  Failure(description: "libzmq cannot \(action): \(String(cString: zmq_strerror(zmq_errno())))")
}
