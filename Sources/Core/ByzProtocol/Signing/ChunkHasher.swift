import CCrypto
import Glibc
import Synchronization

#if canImport(CIPSecMB)
  import CIPSecMB
#endif

/// A library that computes the SHA-256 hashes of a vector's chunks. Both give the same hashes, so the hosts of a run
/// need not use the same one.
package enum ChunkHasher: String, Sendable {
  /// Hashes one chunk after the other, with the CPU's SHA instructions if it has them.
  case openSSL = "openssl"
  /// Intel's multi-buffer library, which hashes a chunk in each lane of the vector registers of x86-64.
  case multiBuffer = "ipsec-mb"

  /// The environment variable that chooses one of `available`.
  package static let variable = "BYZSGD_HASH_LIBRARY"

  /// The libraries that this build has and this CPU can run, the fastest first.
  package static var available: [ChunkHasher] {
    #if canImport(CIPSecMB)
      if let manager = JobManager() { return manager.isFastest ? [.multiBuffer, .openSSL] : [.openSSL, .multiBuffer] }
    #endif
    return [.openSSL]
  }

  package static let current: ChunkHasher = {
    let name = getenv(variable).map { String(cString: $0) }
    let all = available
    return all.first { $0.rawValue == name } ?? all[0]
  }()

  static let chunkBytes = 4096
  /// A chunk for each of the 16 lanes of AVX-512.
  static let batchBytes = 16 * chunkBytes
  /// Idle lanes take as long as busy ones, so OpenSSL is faster for fewer chunks.
  private static let minChunksForLanes = 4

  /// The hashes of the chunks in `bytes`, one after the other.
  func hashes(ofChunksIn bytes: UnsafeRawBufferPointer) -> [UInt8] {
    let chunks = stride(from: 0, to: bytes.count, by: Self.chunkBytes).map {
      UnsafeRawBufferPointer(rebasing: bytes[$0...].prefix(Self.chunkBytes))
    }
    var hashes = [UInt8](repeating: 0, count: chunks.count * Statement.Hash.length)
    hash(chunks, into: &hashes)
    return hashes
  }

  private func hash(_ chunks: [UnsafeRawBufferPointer], into hashes: UnsafeMutablePointer<UInt8>) {
    #if canImport(CIPSecMB)
      if self == .multiBuffer, chunks.count >= Self.minChunksForLanes, JobManager.hash(chunks, into: hashes) { return }
    #endif
    for (index, chunk) in chunks.enumerated() {
      var state = SHA256_CTX()
      SHA256_Init(&state)
      SHA256_Update(&state, chunk.baseAddress, chunk.count)
      SHA256_Final(hashes + index * Statement.Hash.length, &state)
    }
  }
}

#if canImport(CIPSecMB)
  /// The state of the multi-buffer library, which collects jobs until it has one for each lane.
  final class JobManager: @unchecked Sendable {  // Safe: a thread takes a manager out of `idle` while it uses it.
    private static let idle = Mutex<[JobManager]>([])

    private let state: UnsafeMutablePointer<IMB_MGR>
    private var instructions = IMB_ARCH_NONE

    /// Nil if the library rejects this CPU, or is not that of the build: its structures differ between versions.
    init?() {
      guard imb_get_version() == IMB_VERSION_NUM, let state = alloc_mb_mgr(IMB_FLAG_SHANI_OFF) else { return nil }
      self.state = state
      init_mb_mgr_auto(state, &instructions)
      guard instructions != IMB_ARCH_NONE, imb_get_errno(state) == 0 else { return nil }
    }

    deinit { free_mb_mgr(state) }

    /// SHA instructions are faster than the eight lanes of AVX2.
    var isFastest: Bool { instructions == IMB_ARCH_AVX512 || imb_get_feature_flags() & IMB_FEATURE_SHANI == 0 }

    /// Returns whether the library has hashed all `chunks`.
    static func hash(_ chunks: [UnsafeRawBufferPointer], into hashes: UnsafeMutablePointer<UInt8>) -> Bool {
      guard let manager = idle.withLock({ $0.popLast() }) ?? JobManager() else { return false }
      defer { idle.withLock { $0.append(manager) } }
      let state = manager.state
      var job = IMB_JOB()
      job.cipher_mode = IMB_CIPHER_NULL
      job.cipher_direction = IMB_DIR_ENCRYPT
      job.chain_order = IMB_ORDER_HASH_CIPHER
      job.hash_alg = IMB_AUTH_SHA_256
      job.auth_tag_output_len_in_bytes = UInt64(Statement.Hash.length)
      var completed = 0
      for (index, chunk) in chunks.enumerated() {
        job.src = chunk.baseAddress?.assumingMemoryBound(to: UInt8.self)
        job.msg_len_to_hash_in_bytes = UInt64(chunk.count)
        job.auth_tag_output = hashes + index * Statement.Hash.length
        state.pointee.get_next_job(state)?.pointee = job
        if state.pointee.submit_job(state)?.pointee.status == IMB_STATUS_COMPLETED { completed += 1 }
      }
      while let finished = state.pointee.flush_job(state) {
        if finished.pointee.status == IMB_STATUS_COMPLETED { completed += 1 }
      }
      return completed == chunks.count
    }
  }
#endif
