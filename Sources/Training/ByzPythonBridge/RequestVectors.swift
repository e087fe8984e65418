import ByzNumerics
import ByzSystem
import ByzVectorStore
import Glibc

/// Where a program finds the model of one request, and writes its result.
///
/// A node with a `VectorStore` attaches files to the request. Otherwise both vectors are copied through the memory
/// file of the process.
///
/// A sandboxed program can keep whatever it gets, and open a read-only file again for writing. So it gets only copies,
/// in files that the node uses for nothing else, and the node copies the result before it uses it.
struct RequestVectors {
  /// Nil if the request has no model.
  let parameters: PythonRequest.Location?
  let result: PythonRequest.Location
  /// The files to attach: that of any model, and then that of the result.
  private(set) var files: [VectorFile] = []
  private let count: Int
  private let process: PythonProcess

  /// - Parameter model: `count` floats.
  init(_ model: Vector?, count: Int, for process: PythonProcess) throws {
    self.count = count
    self.process = process
    let size = 4 * count
    guard VectorStore.takes(size), let store = VectorStore.current, !process.isSandboxed || store.settings.spillsVectors
    else {
      // The program maps each vector, so each begins at a page.
      let page = Int(getpagesize())
      let offset = (size + page - 1) / page * page
      process.growMemory(to: offset + size)
      if let model { try process.write(model, at: offset) }
      parameters = model.map { _ in .offset(offset) }
      result = .offset(0)
      return
    }
    func makeFile(copying vector: Vector? = nil) throws -> VectorFile {
      let file = process.isSandboxed ? store.makeFileOnDisk(byteCount: size) : store.makeFile(byteCount: size)
      guard let file else { throw process.error(store.failure ?? "no room for another vector of \(size) bytes") }
      if let vector { file.bytes.copyMemory(from: vector.storedBytes) }
      return file
    }
    parameters = model.map { _ in .attached }
    result = .attached
    if let model { files.append(try (process.isSandboxed ? nil : model.file) ?? makeFile(copying: model)) }
    files.append(try makeFile())
  }

  func readResult() throws -> Vector {
    guard let file = files.last else { return try process.readVector(count: count, in: process.memory) }
    guard process.isSandboxed else { return Vector(at: file.base, count: count, owner: file) }
    return try process.readVector(count: count, in: OwnedDescriptor(file.path))
  }
}

extension PythonProcess {
  /// The memory file is sealed, so it never shrinks.
  func growMemory(to byteCount: Int) { ftruncate(memory.rawValue, byteCount) }

  /// Copies the elements of `vector` into the memory file, `offset` bytes from its start.
  func write(_ vector: Vector, at offset: Int) throws {
    do {
      _ = try vector.decoded.withUnsafeBufferPointer {
        try memory.borrowed.writeAll(toAbsoluteOffset: Int64(offset), UnsafeRawBufferPointer($0))
      }
    } catch {
      throw self.error("cannot pass it a vector of \(vector.count) elements: \(error)")
    }
  }

  /// Copies a result out of `file`. Reading a mapping would kill the node if the program has truncated the file.
  func readVector(count: Int, in file: OwnedDescriptor, at offset: Int = 0) throws -> Vector {
    try Vector(uninitialized: count) { elements in
      guard try file.fill(UnsafeMutableRawBufferPointer(elements), from: offset) == 4 * count else {
        throw error("it has truncated the file of its result")
      }
    }
  }
}
