import ByzAdversary
import ByzAggregation
import ByzNumerics
import ByzProtocol
import ByzText

/// Computes the vector that Byzantine workers send.
///
/// - Parameters:
///   - honest: a pointer to each honest worker's vector. The elements must not change during the call.
///   - count: the number of these vectors.
///   - dimension: the number of elements of each.
///   - attack: such as `little-is-enough:z=1.5`.
///   - n: the number of workers.
///   - f: how many of them are Byzantine.
///   - rule: the rule that the attack is to harm, as for `byzsgd_aggregate`.
///   - seed: for attacks that draw numbers.
///   - result: where to write the vector.
///   - text: where to write the reason of a failure.
///   - capacity: the number of bytes there.
/// - Returns: 0, or 1 after a failure.
@_cdecl("byzsgd_attack")
public func attack(
  honest: UnsafePointer<UnsafePointer<Float>?>?, count: Int, dimension: Int, attack: UnsafePointer<CChar>?, n: Int,
  f: Int, rule: UnsafePointer<CChar>?, seed: UInt64, result: UnsafeMutablePointer<Float>?,
  text: UnsafeMutablePointer<CChar>?, capacity: Int
) -> Int32 {
  answer(in: text, of: capacity) {
    let attack = try Specification(
      spelled: string(attack, "attack"), as: "attack", example: "little-is-enough", "z")
    if let violation = Attack.violation(of: attack) { throw CallFailure(violation) }
    let rule = try AggregationRules.rule(spelled: string(rule, "rule"))
    let inputs = try vectorsOfCaller(honest, count: count, dimension: dimension)
    guard (2...maxVectors).contains(n), (1..<n).contains(f), count <= n - f else {
      throw CallFailure("\(count) honest vectors need n >= \(count) + f and f >= 1, but n = \(n) and f = \(f)")
    }
    // The search compares what the rule makes of different vectors.
    if FaultSpecification([attack]).callsRule, let violation = rule.violation(inputs: count + f, tolerating: f) {
      throw CallFailure(violation)
    }
    let workers = Group(count: n, byzantine: f, quorum: count + f)
    let configuration = ProtocolConfiguration(
      quorums: Quorums(servers: Group(count: 1, byzantine: 0), workers: workers), training: TrainingParameters(),
      settings: ProtocolSettings(), rule: rule, dimension: dimension, seed: seed)
    guard let vector = Attack.vector(of: attack, from: inputs, in: configuration) else {
      throw CallFailure("\(attack) sends nothing")
    }
    try vector.copy(to: result)
    return ""
  }
}
