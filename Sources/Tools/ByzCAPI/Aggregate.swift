// ByzCAPI offers the aggregation rules and attacks as C functions, in libbyzsgd-rules.so. The Python package loads that
// with ctypes, and so runs the same code as nodes do. `byzsgd_aggregate` applies a rule, `byzsgd_attack` computes the
// vector that attackers send, and `byzsgd_catalogue` lists rules and attacks as JSON.
//
// The caller owns all buffers, including what a rule remembers between steps. A function returns 0 on success, and
// writes the reason of a failure to the caller's `text`. The library has to load in any Python, so it contains Swift's
// runtime, and exports only names that begin with `byzsgd_`.

import ByzAggregation
import ByzNumerics

/// Aggregates vectors.
///
/// - Parameters:
///   - vectors: a pointer to each vector. The elements must not change during the call.
///   - count: n, the number of vectors.
///   - dimension: d, the number of elements of each.
///   - rule: the rule, and then its pre-aggregations in their order, one a line: `multi-krum:keep=3`.
///   - f: how many of the vectors may be Byzantine.
///   - seed: for pre-aggregations that draw numbers.
///   - previous: the previous aggregate, for rules that use it; may be null.
///   - memory: what the rule has kept of earlier rounds; may be null.
///   - tensorSizes: the number of elements of each tensor of a vector.
///   - tensorCount: the number of tensors.
///   - threads: the maximum number of threads.
///   - result: where to write the aggregate.
///   - text: where to write the reason of a failure.
///   - capacity: the number of bytes there.
/// - Returns: 0, or 1 after a failure.
@_cdecl("byzsgd_aggregate")
public func aggregate(
  vectors: UnsafePointer<UnsafePointer<Float>?>?, count: Int, dimension: Int, rule: UnsafePointer<CChar>?, f: Int,
  seed: UInt64, previous: UnsafePointer<Float>?, memory: UnsafeRawPointer?,
  tensorSizes: UnsafePointer<Int>?, tensorCount: Int, threads: Int, result: UnsafeMutablePointer<Float>?,
  text: UnsafeMutablePointer<CChar>?, capacity: Int
) -> Int32 {
  answer(in: text, of: capacity) {
    let rule = try AggregationRules.rule(spelled: string(rule, "rule"))
    let inputs = try vectorsOfCaller(vectors, count: count, dimension: dimension)
    if let violation = rule.violation(inputs: count, tolerating: f) { throw CallFailure(violation) }
    guard (0..<count).contains(f) else { throw CallFailure("f must be from 0 to n - 1, but n = \(count) and f = \(f)") }
    guard (1...1000).contains(threads) else { throw CallFailure("threads must be from 1 to 1000, not \(threads)") }
    let saved = try previous.map { try vectorOfCaller($0, dimension, "previous") }
    let kept = memory?.load(as: CallerMemory.self)
    var memory = RuleMemory(saved: saved)
    memory.restore(try kept?.checkedRecords() ?? [:])
    let senders = kept.map { Array(UnsafeBufferPointer(start: $0.senders, count: count)) }
    var context = AggregationContext(seed: seed, senders: senders, threads: Forks.isChild ? 1 : threads)
    context.tensorSizes = Array(UnsafeBufferPointer(start: tensorSizes, count: tensorCount))
    context.momentum = kept?.momentum ?? 0
    try rule.aggregate(inputs, tolerating: f, in: context, updating: &memory).vector.copy(to: result)
    for (sender, record) in kept == nil ? [:] : memory.records(withVectors: true) {
      record.withUnsafeBufferPointer { kept?.keep(sender, $0.baseAddress, $0.count) }
    }
    return ""
  }
}

/// What a caller keeps for a rule between rounds: for each sender, a *record* of floats that only the rule can read.
/// Its layout is that of a C structure with these members, each of 8 bytes.
private struct CallerMemory {
  /// The number of the sender of each vector, from 0 to 2^24.
  let senders: UnsafePointer<Int>
  /// `AggregationContext.momentum`.
  let momentum: Double
  /// The number of records, and the sender, the elements and the length of each.
  let count: Int
  let owners: UnsafePointer<Int>
  let records: UnsafePointer<UnsafePointer<Float>?>
  let lengths: UnsafePointer<Int>
  /// Gets the sender, the elements and the length of each new record. It must copy the elements.
  let keep: @convention(c) (Int, UnsafePointer<Float>?, Int) -> Void

  func checkedRecords() throws(CallFailure) -> [Int: Vector] {
    guard 0..<1 ~= momentum else { throw CallFailure("momentum must be from 0 to below 1, not \(momentum)") }
    var checked: [Int: Vector] = [:]
    for index in 0..<count { checked[owners[index]] = try vectorOfCaller(records[index], lengths[index], "memory") }
    return checked
  }
}

/// As many vectors as a rule can aggregate with a few hundred megabytes of its own.
let maxVectors = 5_000

/// The vectors at these addresses, without a copy.
///
/// - Throws: a ``CallFailure`` if there are none or too many, or if one is null, empty or not finite.
func vectorsOfCaller(
  _ addresses: UnsafePointer<UnsafePointer<Float>?>?, count: Int, dimension: Int
) throws(CallFailure) -> [Vector] {
  guard (1...maxVectors).contains(count) else {
    throw CallFailure("there must be from 1 to \(maxVectors) vectors, not \(count)")
  }
  guard (1...1 << 40).contains(dimension) else { throw CallFailure("a vector cannot have \(dimension) elements") }
  guard let addresses else { throw CallFailure("vectors is null") }
  var vectors: [Vector] = []
  for index in 0..<count { vectors.append(try vectorOfCaller(addresses[index], dimension, "vector \(index)")) }
  return vectors
}

private func vectorOfCaller(_ base: UnsafePointer<Float>?, _ count: Int, _ name: String) throws(CallFailure) -> Vector {
  guard let base else { throw CallFailure("\(name) is null") }
  let vector = Vector(borrowing: base, count: count, owner: caller)
  if vector.isFinite { return vector }
  let index = (0..<count).first { !vector[$0].isFinite } ?? 0
  throw CallFailure("\(name) must be finite, but its element \(index) is \(vector[index])")
}

extension Vector {
  func copy(to result: UnsafeMutablePointer<Float>?) throws(CallFailure) {
    guard let result else { throw CallFailure("result is null") }
    withUnsafeBufferPointer { elements in
      if let base = elements.baseAddress { result.update(from: base, count: elements.count) }
    }
  }
}

/// Stands for the caller, who keeps the vectors.
private final class Caller: Sendable {}
private let caller = Caller()
