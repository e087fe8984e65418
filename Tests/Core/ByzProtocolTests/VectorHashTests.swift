import ByzNumerics
import ByzText
import CCrypto
import Testing

@testable import ByzProtocol

@Suite struct VectorHashTests {
  private func sha256(_ bytes: some Collection<UInt8>) -> [UInt8] {
    var hash = [UInt8](repeating: 0, count: Statement.Hash.length)
    SHA256(Array(bytes), bytes.count, &hash)
    return hash
  }

  private func naiveHash(of vector: Vector) -> [UInt8] {
    let bytes = Array(vector.storedBytes)
    let chunks = stride(from: 0, to: bytes.count, by: 4096).flatMap { sha256(bytes[$0...].prefix(4096)) }
    return sha256(withUnsafeBytes(of: UInt64(bytes.count), Array.init) + chunks)
  }

  /// Python's hashlib has computed the expected value.
  @Test(arguments: ChunkHasher.available) func aKnownHash(hasher: ChunkHasher) {
    let hash = Statement.Hash(of: [Vector((0..<20_000).map(Float.init))], by: hasher)
    #expect(hash.bytes.hexadecimal == "f673427239fa0e93018f485f6a193f7f86704dd9a9526a9ce87764379033b3c5")
  }

  /// The lengths surround the ends of SHA-256's padding, of a chunk, and of a batch of chunks.
  @Test(arguments: ChunkHasher.available) func anyLengthAlignmentAndFormat(hasher: ChunkHasher) {
    var generator = SeededGenerator(seed: 1)
    let all = Vector((0..<90_000).map { _ in Float(generator.normal()) })
    for chunks in [0, 1, 3, 4, 8, 15, 16, 21, 80] {
      for rest in Array(0...33) + [1023] {
        let floats = all.part(rest..<rest + 1024 * chunks + rest)
        let format = Quantization(bits: 8, step: 1, rounding: [0..<floats.count])
        for vector in [floats, floats.quantized(as: format)] {
          #expect(Statement.Hash(of: [vector], by: hasher).bytes == naiveHash(of: vector), "\(vector)")
        }
      }
    }
  }

  @Test func theBoundariesOfVectorsCount() {
    let whole = Vector(repeating: 1, count: 2048)
    #expect(Statement.Hash(of: [whole.dropLast(1024), whole.suffix(1024)]) != whole.hash)
  }

  #if canImport(CIPSecMB)
    /// OpenSSL would take over, and the other tests would not notice.
    @Test(.enabled(if: ChunkHasher.available.contains(.multiBuffer)), arguments: [5, 16])
    func theMultiBufferLibraryAcceptsItsJobs(count: Int) {
      let chunk = [UInt8](repeating: 7, count: 4096)
      var hashes = [UInt8](repeating: 0, count: count * Statement.Hash.length)
      let isComplete = chunk.withUnsafeBytes { JobManager.hash(Array(repeating: $0, count: count), into: &hashes) }
      #expect(isComplete)
      #expect(hashes == (0..<count).flatMap { _ in sha256(chunk) })
    }
  #endif
}
