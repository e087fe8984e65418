import ByzAggregation
import ByzNumerics
import Foundation

/// Calls a user's Python functions: aggregation rules and attacks. One process runs all of them.
///
/// State machines cannot handle errors, so a function that fails returns a vector of NaNs. The caller of the machine
/// must check `failure`.
package final class CustomFunctions: @unchecked Sendable {  // Safe: everything that changes is behind the lock.
  /// The functions of this process.
  package static let shared = CustomFunctions()

  init() {}

  private let lock = NSLock()
  private var process: PythonProcess?
  private var firstFailure: (any Error)?
  /// Results of earlier checks, since many runs may name the same functions.
  private var problems: [Set<CustomFunction>: String?] = [:]
  private var classes: Set<CustomFunction> = []

  /// Which object of a class a call goes to. A copy of it serves a call that must not change its state.
  package struct Object: Encodable {
    let number: Int
    let isCopy: Bool
  }

  private struct Answer: Decodable { let stateful: Bool }

  /// Whether a call has shown that `function` is a class, whose objects may keep state.
  func isClass(_ function: CustomFunction) -> Bool { lock.withLock { classes.contains(function) } }

  /// The first error; nil if there was none.
  package var failure: (any Error)? { lock.withLock { firstFailure } }

  private struct Request: Encodable {
    let location, name: String
    let parameters: [String: Double]
    let withheld: Set<String>
    let facts: Facts
    /// The number of vectors in the first argument, and the number of elements of each.
    let count, length: Int
    /// The arguments whose vectors follow these in the shared memory.
    let further: [Rows]
    var object: Object?

    /// - Throws: if the function's file may not run.
    init(_ function: CustomFunction, _ facts: CustomFunction.Facts, count: Int, length: Int, further: [Rows] = [])
      throws
    {
      if function.isInFile { try PermittedCode.check(.file(function.location)) }
      location = Confinement.location(of: function.location)
      name = function.name
      parameters = function.parameters
      withheld = function.withheld
      self.facts = Facts(facts)
      self.count = count
      self.length = length
      self.further = further
    }

    struct Rows: Encodable {
      let name: String
      let count: Int
    }
  }

  /// The facts that are not vectors.
  private struct Facts: Encodable {
    let n, f: Int
    let seed: UInt64
    let step, steps: Int?
    let rate: Double?
    let rule, receiver: String?
    let workers: [Int]?
    let names: [String]?
    let shapes: [[Int]]?

    init(_ facts: CustomFunction.Facts) {
      n = facts.n
      f = facts.f
      seed = facts.seed
      step = facts.step?.number
      steps = facts.step?.steps
      rate = facts.step?.rate
      rule = facts.attack?.rule
      receiver = facts.attack?.receiver
      workers = facts.workers
      names = facts.step?.tensors.map(\.name)
      shapes = facts.step?.tensors.map(\.shape)
    }
  }

  /// The result of `function` for `vectors`; NaNs if any function has failed.
  package func call(
    _ function: CustomFunction, on object: Object? = nil, of vectors: [Vector], knowing facts: CustomFunction.Facts
  ) -> Vector {
    lock.withLock {
      if firstFailure == nil {
        do { return try result(of: function, on: object, vectors, facts) } catch { firstFailure = error }
      }
      return Vector(repeating: .nan, count: vectors[0].count)
    }
  }

  /// Checks that these `functions` exist and have the given parameters. Returns the first problem, or nil.
  package func problem(with functions: Set<CustomFunction>) -> String? {
    lock.withLock {
      if functions.isEmpty { return nil }
      if let known = problems[functions] { return known }
      let problem = check(functions)
      problems[functions] = .some(problem)
      return problem
    }
  }

  private func check(_ functions: Set<CustomFunction>) -> String? {
    do {
      let process = try started()
      for function in functions {
        let _: PythonAcknowledgement = try process.ask(
          Request(function, CustomFunction.Facts(n: 0, f: 0, seed: 0), count: 0, length: 0))
      }
      return nil
    } catch {
      // The Python process ends after an error.
      end()
      return "\(error)"
    }
  }

  /// Ends the process. The next call starts a new one.
  package func release() { lock.withLock { end() } }

  private func end() {
    process = nil
  }

  private func started() throws -> PythonProcess {
    let process = try process ?? PythonProcess.startForFunctions()
    self.process = process
    return process
  }

  private func result(of function: CustomFunction, on object: Object?, _ first: [Vector], _ facts: CustomFunction.Facts)
    throws -> Vector
  {
    let process = try started()
    let count = first.count
    let length = first[0].count
    let further: [(name: String, rows: [Vector])] = [
      ("model", [facts.step?.model].compactMap(\.self)), ("own", [facts.attack?.own].compactMap(\.self)),
      ("deviations", facts.attack?.deviations ?? []),
    ]
    let vectors = first + further.flatMap(\.rows)
    // The memory file has a row for each vector, and then one for the result.
    let rowBytes = 4 * length
    process.growMemory(to: (vectors.count + 1) * rowBytes)
    for (index, vector) in vectors.enumerated() {
      try process.write(vector.part(0..<min(length, vector.count)), at: index * rowBytes)
    }
    var request = try Request(
      function, facts, count: count, length: length,
      further: further.map { Request.Rows(name: $0.name, count: $0.rows.count) })
    request.object = object
    let answer: Answer = try process.ask(request)
    if answer.stateful { classes.insert(function) }
    return try process.readVector(count: length, in: process.memory, at: vectors.count * rowBytes)
  }
}
